// Webhook triggers over HTTP, in memory.
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { prDeploymentContract } from '../../../../samples/src/workflows/pr-deployment.js';
import { agent, type Client, connect, workflow } from '../../../../src/index.js';
import type { TriggerSpec } from '../../../../src/modules/automation/triggers/contract.js';
import { type Caller, serving } from '../../../support/http.js';
import {
  fromGitHub,
  fromGitLab,
  fromSlack,
  fromStripe,
  GITHUB,
  post,
  SECRET,
  type Signed,
  STANDARD,
  standard,
  svix,
  useSecrets,
  withHeaders,
} from './deliveries.js';

useSecrets();
let client: Client;
let http: Caller;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_MAX_PAYLOAD: 50_000 } });
  http = await serving(client);
});
afterAll(async () => {
  await http.stop();
  await client.close();
});

let count = 0;
/** A new trigger, with a capability of its own unless `spec` names one. */
async function hook(spec: Partial<TriggerSpec> = {}) {
  const name = `hook-${++count}`;
  await client.triggers.set({ name, when: GITHUB, task: { capability: name }, ...spec });
  return {
    name,
    post: async (signed: Signed | Promise<Signed>) => post(http.api.url, name, await signed),
    tasks: () => client.tasks({ labels: { trigger: name } }),
    log: async () => (await client.triggers.get(name))!.deliveries!,
  };
}

const opened = { action: 'opened', number: 7, pull_request: { head: { sha: 'a1b2c3d' } } };

it('starts pr-deployment for an opened pull request, as untrusted work with a budget and labels', async () => {
  const deploy = workflow(prDeploymentContract, async ({ repo = '', head = '' }) => ({
    status: 'deployed' as const,
    reason: '',
    repo,
    commit: head,
    risk: 0,
    unchecked: [],
    site: null,
    url: null,
  }));
  const deployer = await agent('deployer', deploy).start(client);
  const pr = await hook({
    when: { ...GITHUB, types: ['pull_request'], match: { action: ['opened', 'reopened'] } },
    task: {
      capability: 'pr-deployment',
      parameters: { repo: '/srv/shop', head: '${event.pull_request.head.sha}' },
      labels: { pr: '${event.number}', via: '${delivery.type}' },
      budget: { usd: 2 },
    },
  });
  const { status, body } = await pr.post(fromGitHub(opened));
  expect([status, body.outcome]).toEqual([202, 'started']);
  expect(await client.result(body.task)).toMatchObject({ repo: '/srv/shop', commit: 'a1b2c3d' });
  expect(await pr.tasks()).toMatchObject([
    { labels: { pr: '7', via: 'pull_request' }, budgeted: true, untrusted: { source: `webhook:${pr.name}` } },
  ]);
  await pr.post(fromGitHub({ ...opened, action: 'closed' }));
  await pr.post(fromGitHub({ action: 'opened' }, { type: 'issues' }));
  expect((await pr.post(fromGitHub({ zen: 'Hello' }, { type: 'ping' }))).status).toBe(200);
  expect((await pr.log()).map(({ outcome, reason }) => `${outcome}: ${reason}`)).toEqual([
    "ignored: it is GitHub's ping",
    'ignored: its type is "issues", not pull_request',
    'ignored: action is not "opened" or "reopened"',
    'started: undefined',
  ]);
  expect(await client.triggers.get(pr.name)).toMatchObject({
    path: `/hooks/${pr.name}`,
    fired: 1,
    last_task: body.task,
  });
  await deployer.stop();
});

it('starts one task for each body, whatever the ids, repetitions and concurrency', async () => {
  const batches = fc.array(fc.array(fc.tuple(fc.nat(3), fc.nat(1)), { maxLength: 4 }), { maxLength: 3 });
  await fc.assert(
    fc.property(batches, async (sent) => {
      const { name, post, tasks } = await hook();
      const outcomes: string[] = [];
      for (const batch of sent) {
        const answers = await Promise.all(batch.map(([n, id]) => post(fromGitHub({ n }, { id: `${n}-${id}` }))));
        outcomes.push(...answers.map(({ body }) => body.outcome));
      }
      const bodies = new Set(sent.flat().map(([n]) => n)).size;
      expect(await tasks()).toHaveLength(bodies);
      expect(outcomes.filter((outcome) => outcome !== 'duplicate')).toEqual(Array(bodies).fill('started'));
      expect((await client.triggers.get(name))?.fired).toBe(bodies);
    }),
    { numRuns: 15 },
  );
});

it('starts the work of each trigger that receives the same delivery', async () => {
  const signed = await fromGitHub(opened);
  const task = { capability: 'shared' };
  const answers = [await (await hook({ task })).post(signed), await (await hook({ task })).post(signed)];
  expect(answers.map(({ status }) => status)).toEqual([202, 202]);
  expect(answers[0]?.body.task).not.toBe(answers[1]?.body.task);
});

it.each([
  ['github', GITHUB, (n: number) => fromGitHub({ n }, { id: 'same' })],
  ['standard', STANDARD, (n: number) => standard({ n }, { id: 'same' })],
])('takes a known %s id as a duplicate, also after the trigger has changed', async (_, when, signed) => {
  const { name, post } = await hook({ when });
  const { task } = (await post(signed(1))).body;
  await client.triggers.set({ name, when, task: { capability: 'other' } });
  expect((await post(signed(1))).body).toEqual({ outcome: 'duplicate', task });
});

it("reads GitHub's forms, and does not let the unsigned content type change what a body means", async () => {
  const { post, tasks } = await hook({ trusted: true });
  const form = { 'content-type': 'application/x-www-form-urlencoded' };
  const events = [{ title: 'a + b & ü' }, { title: '&payload=1&' }];
  await post(
    withHeaders(await fromGitHub(new URLSearchParams({ payload: JSON.stringify(events[0]) }).toString()), form),
  );
  await post(withHeaders(await fromGitHub(events[1]!), form));
  const started = await tasks();
  expect(started.map(({ parameters }) => parameters)).toEqual(expect.arrayContaining(events));
  expect(started.map(({ untrusted }) => untrusted)).toEqual([undefined, undefined]);
});

it('refuses what it cannot verify or read, with the reason', async () => {
  const [hub, shop] = [await hook(), await hook({ when: STANDARD })];
  const good = await fromGitHub(opened);
  const stale = (ms: number) => standard({}, { at: new Date(Date.now() + ms) });
  for (const [to, signed, status, reason] of [
    [hub, { body: '{}', headers: {} }, 401, 'no x-hub-signature-256 header'],
    [hub, fromGitHub(opened, { secret: 'another' }), 401, 'does not match'],
    [hub, { ...good, body: `${good.body} ` }, 401, 'does not match'],
    [hub, withHeaders(good, { 'x-hub-signature-256': 'sha256=ü' }), 401, 'does not match'],
    [hub, fromGitHub('{"a":'), 400, 'cannot be read'],
    [hub, fromGitHub('{"__proto__":{}}'), 400, 'cannot be read'],
    [shop, good, 401, 'no webhook-signature header'],
    [shop, withHeaders(standard({}), { 'webhook-id': 'other' }), 401, 'does not match'],
    [shop, stale(-400_000), 401, 'in the past'],
    [shop, stale(400_000), 401, 'in the future'],
  ] as const) {
    const { body } = await to.post(signed);
    expect(body).toMatchObject({ status, detail: expect.stringContaining(reason) });
    expect((await to.log())[0]).toMatchObject({ outcome: 'refused', reason: expect.stringContaining(reason) });
  }
  expect([await hub.tasks(), await shop.tasks()]).toEqual([[], []]);
});

it('refuses an oversized body without a length before its end', async () => {
  const upload = request(`${http.api.url}/hooks/${(await hook()).name}`, { method: 'POST' });
  upload.on('error', () => undefined).write(Buffer.alloc(25 * 2 ** 20 + 1));
  const [response] = (await once(upload, 'response')) as [IncomingMessage];
  expect(response.statusCode).toBe(413);
  upload.destroy();
});

it('reads a field of a body of 25 MB, also as a form', async () => {
  const { post, tasks } = await hook({ task: { capability: 'build', parameters: '${event.after}' } });
  const push = (after: string) => ({ after, message: 'x'.repeat(25_000_000) });
  for (const body of [push('a1'), `payload=${encodeURIComponent(JSON.stringify(push('b2')))}`])
    expect((await post(fromGitHub(body, { type: 'push' }))).body.outcome).toBe('started');
  expect((await tasks()).map(({ parameters }) => parameters).sort()).toEqual(['a1', 'b2']);
}, 30_000);

it.each<[string, object, object, string]>([
  ['repository_dispatch', {}, {}, 'duplicate'],
  ['check_run', { action: 'rerequested' }, {}, 'duplicate'],
  ['push', {}, {}, 'duplicate'],
  ['push', {}, { same_body: 'start' }, 'started'],
  ['repository_dispatch', {}, { same_body: 'start' }, 'started'],
])('takes a known %s body %j with a new id and the options %j as %s', async (type, event, options, outcome) => {
  const { post } = await hook({ when: { ...GITHUB, ...options } });
  const outcomes = [];
  for (const id of ['a', 'b', 'a']) outcomes.push((await post(fromGitHub(event, { type, id }))).body.outcome);
  expect(outcomes).toEqual(['started', outcome, 'duplicate']);
});

it('does not start a known body again under the type of a dispatch', async () => {
  const { post } = await hook();
  await post(fromGitHub(opened));
  expect((await post(fromGitHub(opened, { type: 'repository_dispatch' }))).body.outcome).toBe('duplicate');
});

it('starts a redelivery once more after the trigger was removed, or corrected because its task failed', async () => {
  const { name, post } = await hook();
  const signed = await fromGitHub(opened);
  const corrected = { name, when: GITHUB, task: { capability: 'other' } };
  const twice = async () => [(await post(signed)).body, (await post(signed)).body];
  await post(signed);
  await client.triggers.remove(name);
  await client.triggers.set(corrected);
  const [second, repeated] = await twice();
  expect([second.outcome, repeated]).toEqual(['started', { outcome: 'duplicate', task: second.task }]);
  await client.cancel(second.task);
  expect((await post(signed)).body.outcome).toBe('duplicate');
  await client.triggers.set(corrected);
  const [third, again] = await twice();
  expect([third.outcome, again]).toEqual(['started', { outcome: 'duplicate', task: third.task }]);
  expect(third.task).not.toBe(second.task);
});

it("keeps one tenant's unique key and order key from another's", async () => {
  const task = {
    capability: 'deploy',
    tenant: '${event.org}',
    unique: { key: 'pr-${event.pr}' },
    order_key: 'pr-${event.pr}',
  };
  const { post, tasks } = await hook({ task });
  const outcomes = [];
  for (const [i, org] of ['acme', 'bits', 'bits'].entries())
    outcomes.push((await post(fromGitHub({ org, pr: 7, i }))).body.outcome);
  expect(outcomes).toEqual(['started', 'started', 'duplicate']);
  expect((await tasks()).map(({ order_key }) => order_key).sort()).toEqual(['acme/pr-7', 'bits/pr-7']);
});

it('refuses a delivery that lacks a field of its order key, and names the nearest', async () => {
  const { name } = await hook({ task: { capability: 'deploy', order_key: 'supplier:${event.invoice.suplier}' } });
  const event = { invoice: { supplier: 'acme' } };
  await expect(client.triggers.test(name, { event })).rejects.toThrow("did you mean 'supplier'?");
});

it('passes on an integer that a number cannot hold as a string', async () => {
  const { post, tasks } = await hook({ task: { capability: 'deploy' } });
  await post(fromGitHub('{"ids":[8202522731445525542,-8202522731445525542,7],"text":"\\" 8202522731445525542"}'));
  const parameters = { ids: ['8202522731445525542', '-8202522731445525542', 7], text: '" 8202522731445525542' };
  expect(await tasks()).toMatchObject([{ parameters }]);
});

it('evaluates the tenant, locks, limits and unique key', async () => {
  const task = {
    capability: 'deploy',
    tenant: '${event.org}',
    locks: ['env:${event.env}', '${event.lock}'],
    limits: ['org:${event.org}=${event.cost}'],
    unique: { key: '${event.org} ${event.env}' },
  };
  const { name, post, tasks } = await hook({ task });
  const event = { org: 'acme', env: 'live', lock: 'env:live', cost: 3 };
  const { body } = await post(fromGitHub(event));
  const expected = { tenant: 'acme', locks: ['env:live'] };
  expect(await tasks()).toMatchObject([{ ...expected, weights: { 'org:acme': 3 } }]);
  expect(await client.triggers.test(name, { event })).toMatchObject({ task: expected });
  expect((await post(fromGitHub({ ...event, cost: 4 }))).body).toMatchObject({ outcome: 'duplicate', task: body.task });
  const lacking = { ...event, env: undefined };
  expect((await post(fromGitHub(lacking))).body).toMatchObject({ status: 422, code: 'DELIVERY_FAILED' });
  await expect(client.triggers.test(name, { event: lacking as never })).rejects.toThrow('no value for "${event.env}"');
});

it('debounces deliveries, and does not let a redelivery restore an earlier input', async () => {
  const { post, tasks } = await hook({ task: { capability: 'index', unique: { key: 'all', debounce_ms: 600_000 } } });
  const first = await fromGitHub({ n: 1 });
  for (const signed of [first, fromGitHub({ n: 2 }), first]) await post(signed);
  expect(await tasks()).toMatchObject([{ parameters: { n: 2 }, merged: 1 }]);
});

it.each([
  ['standard', STANDARD, svix, { type: 'order.paid' }],
  ['gitlab', GITHUB, fromGitLab, { object_kind: 'order.paid' }],
  ['gitlab', STANDARD, (event: object, secret?: string) => standard(event, { secret }), { object_kind: 'order.paid' }],
  ['stripe', STANDARD, fromStripe, { id: 'evt_1', type: 'order.paid' }],
  ['slack', GITHUB, fromSlack, { event_id: 'Ev1', type: 'event_callback', event: { type: 'order.paid' } }],
] as const)('verifies, filters and deduplicates a %s webhook', async (webhook, { secret_env }, sign, event) => {
  const { name, post } = await hook({ when: { webhook, secret_env, types: ['order.*'] } });
  const signed = sign(event);
  expect((await post(sign(event, 'whsec_b3RoZXI='))).status).toBe(401);
  expect([(await post(signed)).body.outcome, (await post(signed)).body.outcome]).toEqual(['started', 'duplicate']);
  expect((await client.triggers.test(name, { event })).action).toBe('start');
  expect((await post(sign({}))).body.outcome).toBe('ignored');
  expect((await client.triggers.test(name, { event: {} })).action).toBe('ignore');
});

it("answers Slack's check of the URL, and refuses old signatures of Slack and Stripe", async () => {
  const slack = await hook({ when: { ...GITHUB, webhook: 'slack' } });
  const stripe = await hook({ when: { ...STANDARD, webhook: 'stripe' } });
  const checked = await slack.post(fromSlack({ type: 'url_verification', challenge: 'c1' }));
  expect(checked).toMatchObject({ status: 200, body: { challenge: 'c1' } });
  const old = Date.now() - 400_000;
  for (const answer of [slack.post(fromSlack({}, undefined, old)), stripe.post(fromStripe({}, undefined, old))])
    expect((await answer).body.detail).toContain('in the past');
});

it('has no endpoint for other triggers', async () => {
  const watcher = await hook({ when: { capability: 'build' } });
  for (const name of [watcher.name, 'unknown'])
    expect((await post(http.api.url, name, await fromGitHub(opened))).status).toBe(404);
});

it('accepts any listed secret and any of several signatures, and names a missing variable only in its log', async () => {
  const rotated = await hook({ when: { ...STANDARD, secret_env: ['MUSTER_SECRET_UNSET', STANDARD.secret_env] } });
  const signed = standard({ type: 'order.paid' });
  const both = withHeaders(signed, { 'webhook-signature': `v1,b2xk ${signed.headers['webhook-signature']}` });
  expect((await rotated.post(both)).status).toBe(202);
  expect(await rotated.log()).toMatchObject([{ type: 'order.paid' }]);
  const unset = await hook({ when: { ...STANDARD, secret_env: 'MUSTER_SECRET_UNSET' } });
  const { status, text } = await unset.post(signed);
  expect([status, text.includes('MUSTER_SECRET_UNSET')]).toEqual([503, false]);
  expect((await unset.log())[0]?.reason).toContain('MUSTER_SECRET_UNSET is not set');
});

it('accepts deliveries above the rate limit for later', async () => {
  const { post } = await hook({ most_per_minute: 1 });
  // A new minute may begin between two of them.
  const answers = await Promise.all([1, 2, 3].map((n) => post(fromGitHub({ n }))));
  expect(answers.map(({ status }) => status)).toEqual([202, 202, 202]);
  expect(answers.map(({ body }) => body.outcome)).toContain('limited');
});

it('sends to a waiting workflow of its capability, found by label or id', async () => {
  const waits = workflow('waits', async (_, flow) => [await flow.event('closed'), await flow.event('built')]);
  const waiter = await agent('waiter', waits).start(client);
  const task = { capability: 'waits' };
  const closed = await hook({
    task,
    send: { labels: { pr: '${event.number}' }, event: 'closed', data: '${event.by}' },
  });
  const built = await hook({ task, send: { workflow: '${event.id}', event: 'built' } });
  const early = await fromGitHub({ number: 8, by: 'ann' });
  const { id } = await client.submit('waits', {}, { labels: { pr: '8' } });
  expect((await closed.post(early)).body).toEqual({ outcome: 'sent', task: id });
  expect((await closed.post(early)).body).toEqual({ outcome: 'duplicate', task: id });
  const second = (await closed.post(fromGitHub({ number: 8, by: 'ben' }))).body;
  expect(second).toMatchObject({ code: 'DELIVERY_FAILED', detail: expect.stringContaining('with other data') });
  for (const other of [(await client.submit('other', {})).id, 'not an id'])
    expect((await built.post(fromGitHub({ id: other }))).text).toMatch(/no unfinished workflow|is not a task id/);
  await built.post(fromGitHub({ id }));
  expect(await client.result(id)).toEqual(['ann', { id }]);
  await waiter.stop();
});

it('sends to the unfinished workflow, although a newer one with the same label has finished', async () => {
  const review = workflow('review', async (input, flow) =>
    (input as { waits: boolean }).waits ? flow.event('closed') : null,
  );
  const reviewer = await agent('reviewer', review).start(client);
  const labels = { pr: '9' };
  const closed = await hook({ task: { capability: 'review' }, send: { labels, event: 'closed' } });
  const waiting = await client.submit(review, { waits: true }, { labels });
  await client.result(await client.submit(review, { waits: false }, { labels }));
  await reviewer.stop();
  expect((await closed.post(fromGitHub({ by: 'ann' }))).body).toEqual({ outcome: 'sent', task: waiting.id });
});

it("runs a pattern, and evaluates neither the pattern's templates nor those in the event", async () => {
  const pattern = { pattern: 'echo', input: { text: 'str' }, steps: { say: { value: '${input.text}' } } };
  const { name, post, tasks } = await hook({ pattern, task: { parameters: { text: '${event.text}' } } });
  const event = { text: '${delivery.id}' };
  const task = { capability: 'run-pattern', parameters: { pattern, input: event } };
  expect(await client.triggers.test(name, { event })).toEqual({ action: 'start', task });
  expect(await tasks()).toEqual([]);
  await post(fromGitHub(event));
  expect(await tasks()).toMatchObject([task]);
});

it.each<[Partial<TriggerSpec>, string]>([
  [{ when: { ...GITHUB, secret_env: 'REDIS_URL' } }, 'REDIS_URL does not start with MUSTER_SECRET_'],
  [{ when: { ...GITHUB, secret_env: 'hunter2' } }, 'the name of an environment variable'],
  [{ when: { ...GITHUB, match: 'opened' } }, 'a condition needs a template'],
  [{ when: { ...GITHUB, match: "${event.action} == 'opened'" } }, 'no other text'],
  [{ when: { ...GITHUB, match: '${event.merged} && ${!event.draft}' } }, 'no other text'],
  [{ when: { ...GITHUB, match: { '${delivery.type}': 'push' } } }, 'use a string for a template'],
  [{ task: { capability: 'a', parameters: '${input.a}' } }, 'must read event'],
  [{ task: { capability: 'a', labels: { a: '${event.a +}' } } }, 'must read event'],
  [{ task: { capability: 'a', labels: { trigger: 'b' } } }, "sets the label 'trigger' itself"],
  [{ when: { ...GITHUB, match: "${event.ref == 'refs/tags/*'}" } }, "write event.ref.startsWith('refs/tags/')"],
  [{ when: { ...GITHUB, match: '${event.a && event.b === "x"}' } }, "event.action == 'opened'"],
  [{ when: { ...GITHUB, match: '${event.a && action}' } }, 'must read event'],
  [{ when: { ...GITHUB, match: "${delivery.type == 'issues.opened'}" } }, 'use the type "issues"'],
  [{ when: { ...GITHUB, match: { 'event.action': 'opened' } } }, 'write "action"'],
  [{ when: { ...GITHUB, match: { ref: '^refs/tags/.*' } } }, 'as in "refs/tags/*"'],
  [{ when: { ...GITHUB, types: ['pull_request.opened'] } }, 'type "pull_request" with the match {"action":"opened"}'],
  [{ when: { ...GITHUB, types: ['Pull-Request'] } }, 'use the type "pull_request"'],
  [{ when: { ...GITHUB, types: ['ping'] } }, 'always ignored'],
  [{ when: { ...GITHUB, webhook: 'gitlab', types: ['Push Hook'] } }, 'object_kind'],
  [{ when: { ...STANDARD, same_body: 'start' } }, 'only for GitHub'],
  [{ when: { topic: 'trigger.failed' } }, 'emits task.dead'],
  [{ task: { capability: 'a', assigned_to: '${event.by}' } }, 'task.assigned_to is not evaluated'],
  [{ task: { capability: 'a', retry: { retry_on: ['${event.code}'] } } }, 'task.retry.retry_on.0 is not evaluated'],
  [{ task: { capability: 'a', labels: { '${event.a}': 'b' } } }, 'only values may hold templates'],
  [{ task: { capability: 'a', labels: { a: '{{ event.a }}' } } }, 'write ${event.a}'],
  [{ task: { capability: 'a', parameters: { a: '${event.a' } } }, "closing '}'"],
  [{ task: { capability: 'a', tenant: 'a b ${event.a}' } }, 'task.tenant'],
  [{ task: { capability: 'a', locks: ['env-${event.a}'] } }, 'task.locks.0'],
  [{ task: { capability: 'a', unique: { key: '${event.a}', max_wait_ms: 5 } } }, 'no debounce time'],
  [{ when: { capability: 'a' }, task: { capability: 'a', parameters: '${event}' } }, 'has no event'],
  [{ task: {} }, 'task.capability is missing'],
  [{ most_per_hour: 3 }, 'use most_per_minute'],
  [{ send: { event: 'a' } }, 'either workflow or labels'],
  [{ send: { workflow: 'a', event: 'a' }, task: { capability: 'a', budget: { usd: 1 } } }, 'combined with budget'],
  [{ when: { topic: 'a' }, trusted: true }, 'only for webhooks'],
  [{ when: { capability: 'a' }, most_per_minute: 1 }, 'only for triggers on a webhook or a topic'],
])('rejects the definition %j', async (spec, problem) => {
  await expect(hook(spec)).rejects.toThrow(problem);
});

describe('a compressed webhook', () => {
  async function postCompressed(name: string, json: string): Promise<number> {
    const body = gzipSync(json);
    const signature = `sha256=${createHmac('sha256', SECRET).update(body).digest('hex')}`;
    const headers = { ...(await fromGitHub({})).headers, 'x-hub-signature-256': signature, 'content-encoding': 'gzip' };
    const response = await fetch(`${http.api.url}/hooks/${name}`, {
      method: 'POST',
      body: new Uint8Array(body),
      headers,
    });
    return response.status;
  }

  it('is verified as it was sent, and then read like a plain one', async () => {
    const { name, tasks } = await hook({ task: { capability: 'inflated', parameters: { order: '${event.order}' } } });
    expect(await postCompressed(name, '\ufeff{"order":1152921504606846977}')).toBe(202);
    const [task] = await tasks();
    expect(await client.task(task!.id)).toMatchObject({ parameters: { order: '1152921504606846977' } });
  });

  it('is refused if it decompresses beyond the limit', async () => {
    expect(await postCompressed((await hook()).name, `"${'a'.repeat(26 * 2 ** 20)}"`)).toBe(413);
  });
});

it('keeps another body under a known id as a dead letter, but not a retry of Stripe', async () => {
  const shop = await hook({ when: STANDARD });
  const statuses = [];
  for (const n of [1, 1, 2]) statuses.push((await shop.post(standard({ n }, { id: 'same' }))).status);
  expect(statuses.at(-1)).toBe(422);
  expect((await shop.log()).map(({ outcome }) => outcome)).toEqual(['failed', 'duplicate', 'started']);
  const stripe = await hook({ when: { ...STANDARD, webhook: 'stripe' } });
  for (const pending_webhooks of [2, 1]) await stripe.post(fromStripe({ id: 'evt', data: {}, pending_webhooks }));
  expect((await stripe.log()).map(({ outcome }) => outcome)).toEqual(['duplicate', 'started']);
});

it('starts work for each of two equal webhooks without an id', async () => {
  const { post: send, tasks } = await hook({ when: { ...GITHUB, webhook: 'gitlab' } });
  for (let n = 0; n < 2; n++) await send({ body: '{}', headers: { 'x-gitlab-token': SECRET } });
  expect(await tasks()).toHaveLength(2);
});
