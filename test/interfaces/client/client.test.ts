// `muster/client` against the HTTP API of a fleet in memory, also over a network that loses requests and responses.
import * as fc from 'fast-check';
import { z } from 'zod';
import { agent, type Client, capability, connect, NonRetryableError, topic, workflow } from '../../../src/index.js';
import {
  applyEntries,
  contract,
  createClient,
  type HttpClient,
  type HttpSubmitOptions,
  MusterError,
  type StreamEntry,
} from '../../../src/interfaces/client/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { authenticator } from '../api/role-keys.js';

const dated = contract('dated', { input: z.object({ at: z.date() }), output: z.object({ at: z.date() }) });
const speak = capability('speak', { input: z.array(z.string()), chunk: z.string() });
const collect = workflow('collect', async (_, flow) => [await flow.event('go'), await flow.inbox('notes').receive()]);

let sdk: Client;
let server: Caller;
let client: HttpClient;
let stopAgent: () => Promise<void>;
const clientWith = (options: object = {}) => createClient({ url: server.api.url, apiKey: 'operator.shop', ...options });
const failure = (call: Promise<unknown>) =>
  call.then(
    () => undefined,
    (error) => error,
  );

beforeAll(async () => {
  sdk = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'http-client' } });
  server = await serving(sdk, { authenticator });
  client = clientWith();
  const running = await agent('worker', [
    capability(dated.name, dated.options).handle(({ at }) => ({ at })),
    speak.handle(async (words, context) => {
      for (const word of words) await context.emit(word);
      return null;
    }),
    capability('broken').handle(() => Promise.reject(new NonRetryableError('out of stock'))),
    collect,
  ]).start(sdk);
  stopAgent = () => running.stop();
});
afterAll(async () => {
  await server.stop();
  await stopAgent();
  await sdk.close();
});

it('takes the types of input and result from a capability', async () => {
  const at = new Date('2030-01-02T03:04:05Z');
  const result: { at: Date } = await client.result(await client.submit(dated, { at }));
  expect(result).toEqual({ at });
  // @ts-expect-error: the input has another type.
  const wrong = await client.submit(dated, { at: 7 });
  expect(await client.outcome(wrong)).toMatchObject({ status: 'dead', reason: 'invalid_input' });
});

it('stores the same task as the SDK for any options', async () => {
  const options = fc.record(
    {
      priority: fc.constantFrom('P0', 'low', 7),
      timeoutMs: fc.integer({ min: 1, max: 99_999 }),
      deadlineAt: fc.constant(new Date('2099-01-01')),
      notBefore: fc.constant(new Date('2098-01-01')),
      requiresApproval: fc.boolean(),
      assignedTo: fc.constant('ann'),
      limits: fc.constant([{ key: 'gpu', weight: 2 }]),
      tenant: fc.constant('acme'),
      retry: fc.constant({ max_attempts: 7 }),
      labels: fc.constant({ order: '7' }),
      budget: fc.constant({ usd: 1 }),
      key: fc.constant('ignored'),
    },
    { requiredKeys: [] },
  ) as fc.Arbitrary<HttpSubmitOptions>;
  const stored = async (id: string) => {
    const { priority, constraints, deadline_at, due_at, assigned_to, weights, tenant, max_attempts, labels, budgeted } =
      (await sdk.task(id))!;
    return { priority, constraints, deadline_at, due_at, assigned_to, weights, tenant, max_attempts, labels, budgeted };
  };
  const property = fc.property(options, async (given) => {
    const [viaHttp, direct] = await Promise.all([client.submit('idle', {}, given), sdk.submit('idle', {}, given)]);
    expect(await stored(viaHttp.id)).toEqual(await stored(direct.id));
  });
  await fc.assert(property, { numRuns: 25 });
});

it.each<[string, (caller: Pick<HttpClient, 'submit' | 'result'>) => Promise<unknown>]>([
  ['TASK_DEAD', async (caller) => caller.result(await caller.submit('broken'))],
  ['TASK_NOT_FOUND', (caller) => caller.result('unknown')],
  ['WAIT_TIMEOUT', async (caller) => caller.result(await caller.submit('idle'), { timeoutMs: 20 })],
  ['INVALID_INPUT', (caller) => caller.submit('idle', {}, { prioritty: 1 } as never)],
  ['INVALID_INPUT', (caller) => caller.submit('idle', {}, { priority: 'P9' as never })],
  ['INVALID_INPUT', (caller) => caller.submit('idle', { tags: new Set([1]) })],
  [
    'IDEMPOTENCY_CONFLICT',
    (caller) =>
      caller
        .submit('idle', 1, { idempotencyKey: 'заказ 1' })
        .then(() => caller.submit('idle', 2, { idempotencyKey: 'заказ 1' })),
  ],
])('rejects with %s, as the SDK does', async (code, call) => {
  const { status, retryable } = await failure(call(sdk));
  const error = await failure(call(client));
  expect(error).toBeInstanceOf(MusterError);
  expect(error).toMatchObject({ code, status, retryable });
});

it('reads a finished task without time to wait, and finds no task for an invalid id', async () => {
  const task = await client.submit(speak, []);
  await client.result(task);
  expect([await client.result(task, { timeoutMs: 0 }), await client.task('a b')]).toEqual([null, undefined]);
});

it('ends a wait with the reason of its signal', async () => {
  const controller = new AbortController();
  const waiting = client.result(await client.submit('idle'), controller.signal);
  controller.abort('enough');
  await expect(waiting).rejects.toBe('enough');
});

it('skips and completes tasks, with the role operator', async () => {
  const gated = () => client.submit('unoffered', {}, { requiresApproval: true });
  const [skipped, completed] = [await gated(), await gated()];
  const reason = { reason: 'done by hand' };
  await expect(clientWith({ apiKey: 'viewer.a' }).skip(skipped, reason)).rejects.toMatchObject({ code: 'FORBIDDEN' });
  expect([await client.skip(skipped, reason), await client.skip(skipped, reason)]).toEqual([true, false]);
  expect(await client.outcome(skipped)).toMatchObject({ status: 'cancelled', reason: 'skipped_by_request' });
  await client.complete(completed, { n: 1 }, reason);
  expect(await client.result(completed)).toEqual({ n: 1 });
});

it('approves, refuses, reprioritizes and cancels', async () => {
  const gated = () => client.submit(speak, [], { requiresApproval: true, tenant: 'gated' });
  const [approved, refused, cancelled] = [await gated(), await gated(), await gated()];
  expect(await client.approvals({ tenant: 'gated' })).toEqual(await sdk.approvals({ tenant: 'gated' }));
  expect([await client.approve(approved, { note: 'fine' }), await client.approve(approved)]).toEqual([true, false]);
  expect(await client.result(approved)).toBeNull();
  expect(await client.refuse(refused, { reason: 'no' })).toBe(true);
  await expect(client.result(refused)).rejects.toMatchObject({ code: 'TASK_CANCELLED' });
  expect(await client.setPriority(cancelled, 'P0')).toBe('P2');
  await expect(clientWith({ apiKey: 'viewer.a' }).cancel(cancelled)).rejects.toMatchObject({ code: 'FORBIDDEN' });
  expect(await client.cancel(cancelled)).toEqual({ cancelled: true, state: 'cancelled', descendants: 0 });
  expect(await client.cancel(cancelled, { tree: true })).toEqual(await sdk.cancel(cancelled, { tree: true }));
});

it('submits, extends and cancels a run', async () => {
  const run = await client.run({ tasks: [{ key: 'first', capability: 'idle' }] });
  expect((await client.submit('idle', {}, { after: run.tasks, key: 'second' })).id).toBe(`${run.id}.second`);
  expect(await client.runState(run)).toMatchObject({ total: 2 });
  expect(await client.cancelRun(run)).toBeGreaterThan(0);
  expect(await client.runOutcome(run)).toEqual({ run: run.id, status: 'failed' });
  expect([await client.task('unknown'), await client.runState('unknown')]).toEqual([undefined, undefined]);
});

it('sends events and messages to a workflow', async () => {
  const task = await client.submit(collect, {});
  expect([await client.workflows.send(task, 'go', 1), await client.workflows.send(task, 'go', 2)]).toEqual([
    true,
    false,
  ]);
  expect(await client.workflows.post(task, 'notes', 'hello')).toBe(true);
  expect(JSON.stringify(await client.result(task))).toMatch(/1.*hello/);
});

it('creates a token that opens the stream of one task', async () => {
  const [own, other] = [await client.submit(speak, ['a']), await client.submit(speak, ['b'])];
  const browser = clientWith({ apiKey: await client.streamToken(own, { expiresMs: 60_000 }) });
  expect((await browser.stream(own).next()).value).toMatchObject({ data: 'a' });
  await expect(browser.stream(other).next()).rejects.toMatchObject({ retryable: false });
});

it.each(['', '..', undefined])('refuses the id %p without a request', async (id) => {
  const offline = clientWith({ fetch: () => Promise.reject(new Error('sent')), retryForMs: 0 });
  await expect(offline.cancel(id as string)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it.each([{ url: undefined }, { url: 'muster.example' }, { apiKey: 'a\nb' }])('refuses the options %p', (options) => {
  expect(() => clientWith(options)).toThrow(expect.objectContaining({ code: 'INVALID_CONFIG' }));
});

describe('over a faulty network', () => {
  type Fault = 'request lost' | 'response lost' | 'proxy error';
  const FAULTS: Fault[] = ['request lost', 'response lost', 'proxy error'];
  const withFaults = (...faults: Fault[]) =>
    clientWith({
      async fetch(url: string, init: RequestInit) {
        const fault = faults.shift();
        if (fault === undefined) return fetch(url, init);
        if (fault !== 'request lost') await (await fetch(url, init)).text();
        if (fault === 'proxy error') return new Response('Bad gateway', { status: 502 });
        throw new TypeError('fetch failed');
      },
    });

  it('stores each submission once', async () => {
    const pairs = FAULTS.flatMap((first) => FAULTS.map((second) => [first, second]));
    const tasks = await Promise.all(pairs.map((faults) => withFaults(...faults).submit('once')));
    expect(tasks.filter(({ deduplicated }) => deduplicated)).toEqual([]);
    await Promise.all(pairs.map((faults) => withFaults(...faults).run({ tasks: [{ capability: 'once' }] })));
    expect(await sdk.tasks({ capability: 'once' })).toHaveLength(2 * pairs.length);
  });

  it('does not publish an event again', async () => {
    const paid = topic('order.paid', { data: z.string() });
    const heard: string[] = [];
    const subscribed = await sdk.subscribe(paid, ({ data }) => void heard.push(data));
    await expect(withFaults('response lost').publish(paid, 'a')).rejects.toMatchObject({ code: 'API_UNAVAILABLE' });
    await client.publish(paid, 'last');
    expect(
      await eventually(
        () => heard,
        (all) => all.includes('last'),
      ),
    ).toEqual(['a', 'last']);
    await subscribed.cancel();
  });

  it.each([
    ['BROKER_UNAVAILABLE', true, 'API_UNAVAILABLE'],
    ['WORKFLOW_ENDED', false, 'API_UNAVAILABLE'],
    ['INVALID_INPUT', false, 'INVALID_INPUT'],
  ])('after a lost response, does not claim with %s that nothing was done', async (code, retryable, reported) => {
    const headers = { 'content-type': 'application/problem+json', 'retry-after': '60' };
    const fetch = jest
      .fn(async () => new Response(JSON.stringify({ code, retryable, detail: code }), { status: 400, headers }))
      .mockRejectedValueOnce(new TypeError('fetch failed'));
    await expect(clientWith({ fetch }).workflows.post('a', 'notes')).rejects.toMatchObject({ code: reported });
    expect(fetch).toHaveBeenCalledTimes(2);
  });

  it('counts the silence of the API against retryForMs', async () => {
    const fetch = jest.fn(
      (_: string, { signal }: RequestInit) => new Promise((_, reject) => signal!.addEventListener('abort', reject)),
    );
    const silent = clientWith({ fetch, requestTimeoutMs: 200, retryForMs: 200 });
    await expect(silent.submit('idle')).rejects.toThrow('silent for 200 ms');
    expect(fetch).toHaveBeenCalledTimes(1);
  });

  it('gives up after retryForMs', async () => {
    const offline = clientWith({ fetch: () => Promise.reject(new Error('refused')), retryForMs: 150 });
    await expect(offline.submit('idle')).rejects.toMatchObject({ code: 'API_UNAVAILABLE', retryable: true });
  });

  it('delivers each chunk once, wherever the stream is split or cut', async () => {
    const words = ['a\n\nb', '\u2028', '😀', 'data: x', 'last'];
    const task = await client.submit(speak, words);
    await client.result(task);
    const cuts = fc.array(fc.nat(500), { maxLength: 2 });
    const property = fc.property(cuts, fc.integer({ min: 1, max: 40 }), async (limits, size) => {
      const left = [...limits];
      const reader = clientWith({
        async fetch(url: string, init: RequestInit) {
          const bytes = new Uint8Array(await (await fetch(url, init)).arrayBuffer()).slice(0, left.shift());
          const start = (parts: ReadableStreamDefaultController) => {
            for (let at = 0; at < bytes.length; at += size) parts.enqueue(bytes.slice(at, at + size));
            parts.close();
          };
          return new Response(new ReadableStream({ start }));
        },
      });
      const entries: StreamEntry<string>[] = [];
      for await (const entry of reader.stream(task)) entries.push(entry);
      expect(applyEntries(entries).map(({ data }) => data)).toEqual(words);
      expect(entries.at(-1)).toMatchObject({ type: 'end', state: 'completed' });
    });
    await fc.assert(property, { numRuns: 10 });
  });
});

describe('behind a proxy that ends every long request', () => {
  /** The task ends after three cuts, whose pauses would exceed `retryForMs` in an outage. */
  async function proxied(cut: () => Response) {
    const task = await client.submit(speak, ['a'], { requiresApproval: true });
    let cuts = 0;
    const through = clientWith({
      retryForMs: 300,
      async fetch(url: string, init: RequestInit) {
        if (!/wait=|stream/.test(url) || cuts === 3) return fetch(url, init);
        if (++cuts === 3) await client.approve(task);
        return cut();
      },
    });
    return { task, through };
  }

  it('result() keeps waiting', async () => {
    const { task, through } = await proxied(() => new Response('', { status: 504 }));
    expect(await through.result(task)).toBeNull();
  });

  it('stream() keeps reading', async () => {
    const { task, through } = await proxied(() => new Response('retry: 1000\n\n'));
    const types: string[] = [];
    for await (const { type } of through.stream(task)) types.push(type);
    expect(types).toEqual(['chunk', 'end']);
  });
});

it('refuses invalid data for a declared topic', async () => {
  const published = client.publish(topic('order.paid', { data: z.int() }), 1.5);
  await expect(published).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});
