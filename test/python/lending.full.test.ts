// A Python handler lends its limit slots to the tasks that it waits for.
import { EventEmitter, once } from 'node:events';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Caller, serving } from '../support/http.js';
import { HttpAgent } from '../support/http-agent.js';
import { type World, world } from '../support/world.js';
import { killPythons, startAgent } from './support.js';

let fleet: World;
let http: Caller;
let proxy: Server;
let manual: HttpAgent;
/** Emits each response to the Python agent's `lend` requests, under its body. */
const loans = new EventEmitter();
/** Emits the status of each `extend` request, under the id of its task. */
const extensions = new EventEmitter();
let refusesLoans = false;

const REFUSAL = JSON.stringify({ code: 'INVALID_INPUT', detail: 'The body is invalid.', retryable: false });

function openProxy(): Server {
  return createServer((incoming, outgoing) => {
    const isLoan = incoming.url!.endsWith('/lend');
    if (isLoan && refusesLoans) {
      outgoing.writeHead(422).end(REFUSAL);
      loans.emit(REFUSAL);
      return;
    }
    const { method, headers } = incoming;
    const forwarded = request(http.api.url + incoming.url, { method, headers }, (response) => {
      if (isLoan) response.on('data', (body) => loans.emit(JSON.stringify(JSON.parse(body))));
      if (incoming.url!.endsWith('/extend')) extensions.emit(incoming.url!.split('/').at(-2)!, response.statusCode);
      response.pipe(outgoing.writeHead(response.statusCode!, response.headers));
    });
    outgoing.on('close', () => forwarded.destroy());
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
  }).listen(0, '127.0.0.1');
}

const submit = async (capability: string, input: object = {}, limits?: string[]) =>
  (await fleet.client.submit(capability, input, { limits })).id;
const completion = (output: unknown) => ({ status: 'completed', attempt: 1, output });

beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_DRAIN_MS: 0 } });
  await fleet.manager();
  await fleet.client.limits.set('model', { concurrency: 1 });
  http = await serving(await fleet.connect('api'));
  proxy = openProxy();
  await once(proxy, 'listening');
  await startAgent('lender.py', { api: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` });
  manual = new HttpAgent(http.api.url, 'ann');
  await manual.register(['manual', 'unlimited']);
});
afterEach(() => {
  refusesLoans = false;
});
afterAll(async () => {
  await killPythons();
  proxy.closeAllConnections();
  proxy.close();
  await http.stop();
  await fleet.close();
});

test.each([
  ['gathers', undefined],
  ['streams', undefined],
  ['blocks', ['model']],
])('parents that share one slot with their subtasks complete: %s', async (capability, limits) => {
  for (const id of await Promise.all([1, 2].map(() => submit(capability, {}, limits))))
    expect(await fleet.client.outcome(id)).toMatchObject(completion(['page', 'page']));
});

test('a handler that waits for a task keeps showing that it is not hung', async () => {
  const task = await submit('unlimited');
  const id = await submit('awaits', { task });
  for (const _ of [1, 2]) expect((await once(extensions, id))[0]).toBeLessThan(300);
  await manual.one();
  for (const each of [id, task]) await fleet.client.cancel(each);
});

test('an awaited task that is not a subtask gets the slot', async () => {
  const gate = await submit('unlimited');
  const held = await manual.one();
  const { id: task } = await fleet.client.submit('page', {}, { after: [gate], limits: ['model'] });
  const lent = once(loans, '{"done":true}');
  const id = await submit('awaits', { task });
  await lent;
  await manual.say('complete', held);
  expect(await fleet.client.outcome(id)).toMatchObject(completion('page'));
});

test('the handler continues only when it has its slot again', async () => {
  const id = await submit('delegates');
  const borrower = await manual.one({ capabilities: ['manual'] });
  const refused = once(loans, '{"done":false}');
  await manual.say('complete', await manual.one(), { output: 7 });
  await refused;
  await once(loans, '{"done":false}');
  expect(await fleet.client.task(id)).toMatchObject({ status: 'running' });
  await manual.say('complete', borrower);
  expect(await fleet.client.outcome(id)).toMatchObject(completion(7));
});

test.each([
  ['timeout', 'WaitTimeout'],
  ['cancel', 'CancelledError'],
])('a wait that ends by %s returns while the subtask has the slot', async (how, error) => {
  const id = await submit('gives_up', { how });
  const borrower = await manual.one();
  expect(await fleet.client.outcome(id)).toMatchObject(completion(error));
  expect((await manual.say('complete', borrower)).status).toBe(204);
});

test('a wait completes if the API refuses to lend its slots', async () => {
  refusesLoans = true;
  const refused = once(loans, REFUSAL);
  const id = await submit('awaits', { task: await submit('unlimited') });
  await refused;
  await manual.say('complete', await manual.one(), { output: 7 });
  expect(await fleet.client.outcome(id)).toMatchObject(completion(7));
});

test('a subtask whose failure the handler has read is superseded', async () => {
  const { id } = await fleet.client.submit('delegates', {}, { retry: { max_attempts: 1 } });
  await manual.say('complete', await manual.one({ capabilities: ['manual'] }));
  const subtask = await manual.one();
  await manual.say('fail', subtask, { error: { code: 'DOWN', message: 'down' }, retryable: false });
  await fleet.client.outcome(id);
  const { body } = await http.ask(`GET /api/v1/dead-letters/${subtask.id}`);
  expect(body.superseded).toMatchObject({ by: id, cause: 'resubmits' });
});

test.each([false, true])(
  'a task that dies after its wait timed out is superseded (shared client: %s)',
  async (shared) => {
    const id = await submit('falls_back', { shared });
    await fleet.client.result(id);
    const late = await manual.one({ capabilities: ['manual'] });
    await manual.say('fail', late, { error: { code: 'DOWN', message: 'down' }, retryable: false });
    const { body } = await http.ask(`GET /api/v1/dead-letters/${late.id}`);
    expect(body.superseded).toMatchObject({ by: id, cause: 'continued' });
  },
);

test('a subtask whose failure only another caller has read is not superseded', async () => {
  const id = await submit('delegates');
  const unawaited = await manual.one({ capabilities: ['manual'] });
  await manual.say('fail', unawaited, { error: { code: 'DOWN', message: 'down' }, retryable: false });
  await http.ask(`GET /api/v1/tasks/${unawaited.id}/result`);
  await manual.say('complete', await manual.one());
  await fleet.client.result(id);
  const { body } = await http.ask(`GET /api/v1/dead-letters/${unawaited.id}`);
  expect([body.task, body.superseded]).toEqual([unawaited.id, undefined]);
});

test('a handler that is cancelled or times out keeps its lock until it returns', async () => {
  const python = await startAgent('stubborn.py', { api: http.api.url });
  const persist = (seconds: number) => fleet.client.submit('persists', { seconds }, { locks: ['db:orders'] });
  const submittedAt = Date.now();
  const first = await persist(2);
  await python.printed('persists for 2');
  await fleet.client.cancel(first);
  const startedAt = 1000 * Number(await fleet.client.result(await persist(0)));
  expect(startedAt - submittedAt).toBeGreaterThanOrEqual(2000);
  expect(startedAt - submittedAt).toBeLessThan(30_000);

  const lockedFrom = Date.now();
  await fleet.client.submit('locks', { seconds: 4 }, { timeoutMs: 3000, retry: { max_attempts: 1 } });
  await python.printed('locks for 4');
  const lockedAt = 1000 * Number(await fleet.client.result(await fleet.client.submit('locks', { seconds: 0 })));
  expect(lockedAt - lockedFrom).toBeGreaterThanOrEqual(4000);
});
