// Notifications as issues, against a stand-in for Linear's API on loopback.
import type { ServerResponse } from 'node:http';
import { loadConfig } from '../../../../src/base/process/config.js';
import { systemClock } from '../../../../src/base/time/clock.js';
import type { Notification } from '../../../../src/modules/automation/notifications/contract.js';
import { post } from '../../../../src/modules/automation/notifications/post.js';
import { openReceiver, type Receiver, storedRule } from './support.js';

const team = '9cfb482a-81e3-4154-b5b9-2c805e70a02d';
const rule = storedRule({ format: 'linear', team, secret_env: 'MUSTER_SECRET_TEST_KEY' });
const items = [{ title: '@ann', detail: '```\n[a](b)', count: 1, at: '', page: '/a', command: 'muster approvals' }];
const notification: Notification = { id: 'msg_1', rule: 'ops', event: 'approval.requested', at: '', count: 1, items };
const deliver = () => post(loadConfig(process.env, '/'), systemClock, rule, notification);
const error = (extensions: object) => JSON.stringify({ errors: [{ message: 'lin_api_key', extensions }] });

let receiver: Receiver;
beforeEach(async () => {
  process.env.MUSTER_SECRET_TEST_KEY = 'lin_api_key';
  receiver = await openReceiver();
});
afterEach(() => {
  receiver.close();
  delete process.env.MUSTER_SECRET_TEST_KEY;
});

it("creates one issue, with users' text as code, although a response is lost", async () => {
  const issues = new Map<string, object>();
  receiver.respond = (response: ServerResponse) => {
    const { input, id } = JSON.parse(receiver.posts.at(-1)!.raw).variables;
    if (input === undefined) return response.end(JSON.stringify({ data: { issue: issues.has(id) ? { id } : null } }));
    if (issues.has(input.id)) return response.end(error({ type: 'invalid input' }));
    issues.set(input.id, input);
    return response.destroy();
  };
  expect(await deliver()).toMatchObject({ retryable: true });
  expect(await deliver()).toBeUndefined();
  expect([...issues.values()]).toEqual([
    {
      id: expect.stringMatching(/^[\da-f]{8}-[\da-f]{4}-4/),
      teamId: team,
      title: 'Muster: 1 request is waiting for approval',
      description: '````\n@ann\n```\n[a](b)\n````\n\n```\nmuster approvals\n```\n\nMuster rule: ops',
    },
  ]);
  expect(receiver.posts[0]!.headers.authorization).toBe('lin_api_key');
});

it.each([
  [200, '{"data":{"issueCreate":{"success":true}}}', undefined],
  [200, '{"data":{"issueCreate":{"success":false}}}', { retryable: false }],
  [200, '<html>', { retryable: false }],
  [200, error({ type: 'invalid input' }), { retryable: false, problem: 'Linear responded with 200 (invalid input)' }],
  [200, error({ type: 'lock timeout' }), { retryable: true }],
  [401, error({ type: 'authentication error' }), { retryable: false }],
  [400, error({ code: 'RATELIMITED' }), { retryable: true, rateLimited: true, retryAfterMs: expect.any(Number) }],
  [503, 'down', { retryable: true }],
])('understands the response %d %s', async (status, body, outcome) => {
  const headers = { 'x-ratelimit-requests-reset': Date.now() + 600_000 };
  receiver.respond = (response) => response.writeHead(status, headers).end(body);
  expect(await deliver()).toEqual(outcome && expect.objectContaining(outcome));
});
