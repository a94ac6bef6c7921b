// Server behavior that is common to all routes.

import { errorTable } from '../../../src/app/catalog.js';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

let fleet: World;
let http: Caller;
beforeAll(async () => {
  fleet = await world();
  http = await serving(fleet.client);
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
});

it('submits a task and shows it', async () => {
  const made = await http.ask('POST /api/v1/tasks', {
    body: { capability: 'mill', parameters: { of: 'oats' }, priority: 'high' },
  });
  expect(made.status).toBe(201);
  expect(made.body).toEqual({ id: expect.any(String), deduplicated: false });
  const shown = await http.ask(`GET ${made.headers.get('location')}`);
  expect(shown.status).toBe(200);
  expect(shown.body).toMatchObject({
    id: made.body.id,
    capability: 'mill',
    priority: 'P1',
    parameters: { of: 'oats' },
  });
});

it('is alive and ready', async () => {
  expect((await http.ask('GET /healthz')).body).toEqual({ status: 'ok', instance: fleet.client.instance.id });
  expect((await http.ask('GET /readyz')).body).toMatchObject({ status: 'ready', missing: [] });
});

it('reports every error as problem details', async () => {
  const { status, headers, body } = await http.ask('GET /api/v1/tasks/nobody', { headers: { 'x-request-id': 'r-1' } });
  expect(status).toBe(404);
  expect(headers.get('content-type')).toMatch(/^application\/problem\+json/);
  expect(headers.get('x-request-id')).toBe('r-1');
  expect(body).toEqual({
    type: 'https://muster.example/docs/errors#task_not_found',
    title: 'Task not found',
    status: 404,
    detail: expect.stringContaining("No task or run 'nobody'"),
    instance: 'urn:muster:request:r-1',
    code: 'TASK_NOT_FOUND',
    retryable: false,
    trace_id: expect.stringMatching(/^[0-9a-f]{32}$/),
  });
});

it.each([
  ['a path that is none', 'GET /nowhere', {}, 404, 'ROUTE_NOT_FOUND'],
  ['a path that cannot be decoded', 'GET /api/v1/tasks/%zz', {}, 400, 'UNREADABLE_REQUEST'],
  ['a method that is none there', 'DELETE /api/v1/tasks', {}, 405, 'METHOD_NOT_ALLOWED'],
  ['a name that is none', 'GET /api/v1/tasks/..%2f..', {}, 422, 'INVALID_INPUT'],
  [
    'a body of another type',
    'POST /api/v1/tasks',
    { body: 'a=1', headers: { 'content-type': 'text/plain' } },
    415,
    'UNSUPPORTED_MEDIA_TYPE',
  ],
  ['a body that is no JSON', 'POST /api/v1/tasks', { body: '{"capability": mill}' }, 400, 'UNREADABLE_REQUEST'],
  ['no body', 'POST /api/v1/tasks', {}, 422, 'INVALID_INPUT'],
  ['a typo', 'POST /api/v1/tasks', { body: { capability: 'mill', priorty: 1 } }, 422, 'INVALID_INPUT'],
  [
    'a prototype',
    'POST /api/v1/tasks',
    { body: '{"capability":"mill","parameters":{"__proto__":{"x":1}}}' },
    400,
    'UNREADABLE_REQUEST',
  ],
  [
    '200,000 levels',
    'POST /api/v1/tasks',
    { body: `{"capability":"mill","parameters":${'['.repeat(200_000)}${']'.repeat(200_000)}}` },
    400,
    'UNREADABLE_REQUEST',
  ],
  [
    'too many bytes',
    'POST /api/v1/tasks',
    { body: { capability: 'mill', parameters: 'x'.repeat(1_048_576) } },
    413,
    'PAYLOAD_TOO_LARGE',
  ],
] as const)('rejects %s', async (_, what, asking, status, code) => {
  const answer = await http.ask(what, asking);
  expect([answer.status, answer.body.code]).toEqual([status, code]);
  expect(errorTable.get(code)?.status).toBe(status);
});

it.each([
  ['tasks', { at: 'abc', run: 'r', offset: 0 }],
  ['journal', '99999999999999999999-1'],
])('rejects a forged cursor: %s', async (list, place) => {
  const cursor = Buffer.from(JSON.stringify([list, place])).toString('base64url');
  const { status, body } = await http.ask(`GET /api/v1/${list}?cursor=${cursor}`);
  expect([status, body.code]).toEqual([422, 'INVALID_INPUT']);
});

it('reports the position of a JSON syntax error in the body', async () => {
  const { body } = await http.ask('POST /api/v1/tasks', { body: '{"capability": mill}' });
  expect(body.detail).toContain('line 1, column 16: expected a value');
});

it('lists the allowed methods', async () => {
  expect((await http.ask('DELETE /api/v1/tasks')).headers.get('allow')).toContain('POST');
});

it('continues an incoming trace', async () => {
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
  const { body } = await http.ask('POST /api/v1/tasks', { body: { capability: 'mill' }, headers: { traceparent } });
  const task = await http.ask(`GET /api/v1/tasks/${body.id}`);
  expect(task.body.traceparent.split('-')[1]).toBe('0af7651916cd43dd8448eb211c80319c');
  const refused = await http.ask('GET /api/v1/tasks/nobody', { headers: { traceparent } });
  expect(refused.body.trace_id).toBe('0af7651916cd43dd8448eb211c80319c');
});

it('returns the same task for the same key and body, and rejects a different body', async () => {
  const headers = { 'idempotency-key': 'order-7' };
  const submit = (of: string) =>
    http.ask('POST /api/v1/tasks', { body: { capability: 'mill', parameters: { of } }, headers });
  const [first, again, other] = [await submit('rye'), await submit('rye'), await submit('oats')];
  expect(again.body).toEqual(first.body);
  expect([other.status, other.body.code]).toEqual([409, 'IDEMPOTENCY_CONFLICT']);
});

it('creates no second task for a schedule if the first could not be recorded', async () => {
  const spec = { name: 'nightly', every_ms: 3_600_000, task: { capability: 'mill' } };
  await http.ask('POST /api/v1/schedules', { body: spec });
  const append = jest.spyOn(fleet.client.instance.ports.journal, 'append');
  append.mockRejectedValueOnce(StoreUnavailable('a test'));
  const run = (key: string) => http.ask('POST /api/v1/schedules/nightly/run', { headers: { 'idempotency-key': key } });
  const answers = [await run('night-1'), await run('night-1'), await run('night-2')];
  append.mockRestore();
  expect(answers.map(({ status }) => status)).toEqual([503, 201, 201]);
  expect((await http.ask('GET /api/v1/schedules/nightly')).body).toMatchObject({
    fired: 2,
    last_task: answers[2]!.body.id,
  });
  expect((await run('night-1')).body).toEqual(answers[1]!.body);
});

it('rejects requests from foreign pages in a local browser', async () => {
  const { status, body } = await http.ask('GET /api/v1/tasks/x', { headers: { origin: 'https://evil.example' } });
  expect([status, body.code]).toEqual([401, 'UNAUTHENTICATED']);
});

it('emits an event for each request', async () => {
  await http.ask('GET /api/v1/tasks/nobody-2');
  await fleet.until('http.served', { operation: 'showTask', status: 404, code: 'TASK_NOT_FOUND', by: 'local' });
});
