// Requests and broadcasts to agents that are full, failing, reconnecting or stopping.
import * as fc from 'fast-check';
import { keptBroadcastsQueue } from '../../../../src/base/bus/names.js';
import {
  type AgentOptions,
  agent,
  type Client,
  type Context,
  capability,
  NonRetryableError,
  type RequestOptions,
  RetryAfterError,
} from '../../../../src/index.js';
import { caseCount } from '../../../support/seeds.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

let fleet: VirtualFleet;
let client: Client;
const open = async (): Promise<void> => {
  fleet = new VirtualFleet();
  client = await fleet.connect();
};
beforeEach(open);

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const codeOf = (asked: Promise<unknown>) => asked.catch((error) => error.details?.code ?? error.code);
const ask = (input: unknown, options: RequestOptions = {}, target = 'ann') =>
  codeOf(client.request(target, 'work', input, options));

async function join(
  handler: (input: number, context: Context) => unknown,
  options: AgentOptions = {},
  { id = 'ann', settings = {}, skewMs = 0 } = {},
) {
  const connection = await fleet.connect(id, settings, skewMs);
  const offer = capability('work', { breaker: false }).handle(handler as never);
  return { connection, running: await fleet.until(agent(id, offer, options).start(connection)) };
}

describe('a broadcast', () => {
  const steps = fc.array(
    fc.oneof(
      fc.record({ broadcasts: fc.nat(30) }),
      fc.record({ outageMs: fc.integer({ min: 1, max: 3000 }), broadcasts: fc.nat(10) }),
    ),
    { minLength: 1, maxLength: 4 },
  );

  it('runs once on an agent that is busy or reconnects, within its limit', () =>
    fc.assert(
      fc.property(steps, fc.integer({ min: 1, max: 8 }), async (all, requests) => {
        await open();
        const ran: number[] = [];
        let [sent, running, peak] = [0, 0, 0];
        const handler = async (n: number): Promise<void> => {
          peak = Math.max(peak, ++running);
          await fleet.sleep(50);
          running -= 1;
          ran.push(n);
        };
        const ann = await join(handler, { requests });
        for (const step of all) {
          const outage = 'outageMs' in step ? fleet.outage(ann.connection, step.outageMs) : undefined;
          for (const _ of range(step.broadcasts)) await client.broadcast('work', sent++);
          await fleet.until(outage ?? fleet.sleep(50));
        }
        await fleet.pass(50);
        await fleet.until(ann.running.stop());
        expect(ran.sort((a, b) => a - b)).toEqual(range(sent));
        expect(peak).toBeLessThanOrEqual(requests);
      }),
      { numRuns: caseCount(100) },
    ));

  it.each([
    [5000, 0],
    [50_000, 1],
  ])('after an outage of %d ms is reported as possibly missed %d times', async (ms, times) => {
    const { connection } = await join(() => undefined);
    await fleet.until(fleet.outage(connection, ms));
    await fleet.pass(100);
    expect(fleet.dropped('disconnected')).toBe(times);
  });

  it('is reported as possibly missed if the node that kept it is lost during a short outage', async () => {
    const ran: number[] = [];
    const { connection, running } = await join((n) => void ran.push(n));
    const { config, id } = running.instance;
    for (const n of [1, 2]) {
      const outage = fleet.outage(connection, 1000);
      await client.broadcast('work', n);
      if (n === 1) fleet.broker.removeQueue(keptBroadcastsQueue(config.MUSTER_PREFIX, id));
      await fleet.until(outage);
      await fleet.pass(2000);
    }
    expect([ran, fleet.dropped('disconnected')]).toEqual([[2], 1]);
  });

  it.each([
    [9000, 0],
    [10_001, 1],
  ])('among %d of a short outage is reported as possibly missed %d times', async (count, times) => {
    const { connection } = await join(() => undefined);
    const outage = fleet.outage(connection, 1000);
    await Promise.all(range(count).map(() => client.broadcast('other')));
    await fleet.until(outage);
    await fleet.pass(2000);
    expect(fleet.dropped('disconnected')).toBe(times);
  });

  it('beyond the bound is reported', async () => {
    let ran = 0;
    await join(() => fleet.sleep(100).then(() => void ran++), { requests: 1 });
    for (const _ of range(20)) await client.broadcast('work', 'x'.repeat(1_000_000));
    await fleet.until(() => ran + fleet.dropped('overflow') === 20);
    expect([ran, fleet.seen('message.dropped')[0]]).toMatchObject([
      17,
      { kind: 'broadcast', name: 'work', agent: 'ann' },
    ]);
  });

  it('leaves slots for requests while many are waiting', async () => {
    await join((n) => (n === -1 ? 'served' : fleet.sleep(100).then(() => null)));
    for (const n of range(200)) await client.broadcast('work', n);
    await fleet.pass(250);
    expect(await fleet.until(ask(-1))).toBe('served');
  });

  it('whose handler fails is logged', async () => {
    await join(() => Promise.reject(new Error('no cache')));
    await client.broadcast('work');
    await fleet.pass(50);
    expect(fleet.seen('loop.failed')).toMatchObject([{ loop: 'broadcast work', error: 'no cache' }]);
  });
});

describe('a request that waits', () => {
  it('gets a slot by priority, and then in the order of arrival', async () => {
    const started: number[] = [];
    await join((n) => fleet.sleep(started.push(n) === 1 ? 2500 : 100).then(() => n), { requests: 1, concurrency: 1 });
    const asked: Promise<unknown>[] = [];
    for (const [n, priority] of (['P2', 'P3', 'P2', 'P0', 'P2'] as const).entries()) {
      asked.push(ask(n, { priority, wait: true }, 'work'));
      await fleet.pass(50);
    }
    expect(await fleet.until(Promise.all(asked))).toEqual(range(5));
    expect(started).toEqual([0, 3, 2, 4, 1]);
  });

  it('goes to whichever agent is free first', async () => {
    const answer = (n: number, { agent: id }: Context) => fleet.sleep(n).then(() => id);
    for (const id of ['ann', 'bob']) await join(answer, { requests: 1 }, { id });
    void [ask(60_000, {}, 'ann'), ask(2000, {}, 'bob')];
    await fleet.pass(50);
    expect(await fleet.until(ask(0, { wait: true }, 'work'), 4000)).toBe('bob');
  });

  it('reaches an agent that starts later', async () => {
    const asked = ask(0, { wait: true });
    await fleet.pass(3000);
    await join(() => 'served');
    expect(await fleet.until(asked)).toBe('served');
  });

  it('ends with NO_AGENT_AVAILABLE at its timeout, and never starts', async () => {
    const started: number[] = [];
    await join((n) => fleet.sleep(5000).then(() => started.push(n)), { requests: 1 });
    void ask(0);
    expect(await fleet.until(ask(1, { wait: true, timeoutMs: 3000 }), 3000)).toBe('NO_AGENT_AVAILABLE');
    await fleet.pass(10_000);
    expect(started).toEqual([0]);
  });

  it('is gathered from a full agent', async () => {
    await join((n) => fleet.sleep(1500).then(() => n), { requests: 1 });
    void ask(0);
    await fleet.pass(50);
    expect((await fleet.until(client.gather('all', 'work', 1, { wait: true }))).replies).toEqual({ ann: 1 });
  });
});

it('a P0 request gets a reserved slot of a full agent', async () => {
  await join((n) => fleet.sleep(1000).then(() => n), { reserveP0: 1, concurrency: 2 });
  for (const n of range(16)) void ask(n, { priority: 'low' });
  await fleet.pass(50);
  const asked = [ask(16, { priority: 'high' }), ask(17, { priority: 'critical' }, 'work')];
  expect(await fleet.until(Promise.all(asked))).toEqual(['NO_AGENT_AVAILABLE', 17]);
});

describe('a request with `retry`', () => {
  it('repeats a retryable failure with the same idempotency keys, after the wait that it asks for', async () => {
    const keys: string[] = [];
    await join(async (_, context) => {
      await context.once('pay', (key) => keys.push(key));
      if (context.attempt < 3) throw new RetryAfterError('busy', 5000);
      return context.attempt;
    });
    const began = fleet.clock.now();
    expect(await fleet.until(ask(0, { retry: true }))).toBe(3);
    expect([keys.length, new Set(keys).size, fleet.clock.now() - began >= 10_000]).toEqual([3, 1, true]);
  });

  it.each([
    ['a final error', new NonRetryableError('no'), true, 1],
    ['an error in never_retry', new RangeError('no'), { never_retry: ['RangeError'] }, 1],
    ['the last attempt', new Error('no'), { max_attempts: 4 }, 4],
    ['any failure without the option', new Error('no'), false, 1],
  ])('ends with %s', async (_, error, retry, calls) => {
    const handler = jest.fn(() => Promise.reject(error));
    await join(handler);
    await expect(fleet.until(client.request('ann', 'work', 0, { retry }))).rejects.toMatchObject({
      code: 'REQUEST_FAILED',
    });
    expect(handler).toHaveBeenCalledTimes(calls);
  });
});

describe('a response', () => {
  it.each(['responder', 'caller'])('survives the reconnection of the %s', async (who) => {
    const { connection } = await join(() => fleet.sleep(500).then(() => 'served'));
    const asked = ask(0);
    await fleet.pass(100);
    void fleet.outage(who === 'caller' ? client : connection, 12_000);
    expect(await fleet.until(asked)).toBe('served');
  });

  it('survives a long outage after which the caller returns last', async () => {
    const { connection } = await join(() => fleet.sleep(500).then(() => 'served'));
    const asked = ask(0, { timeoutMs: 60_000 });
    await fleet.pass(100);
    void fleet.outage(connection, 20_000);
    void fleet.outage(client, 26_000);
    expect(await fleet.until(asked)).toBe('served');
  });

  it('is sent by an agent that stops', async () => {
    const { running } = await join(() => fleet.sleep(4000).then(() => 'served'));
    const asked = ask(0);
    await fleet.pass(100);
    await fleet.until(running.stop());
    expect(await fleet.until(asked)).toBe('served');
  });

  it('says that the agent has stopped, after MUSTER_DRAIN_MS', async () => {
    let signal: AbortSignal | undefined;
    const handler = (_: number, context: Context) => new Promise(() => ({ signal } = context));
    const { running } = await join(handler, {}, { settings: { MUSTER_DRAIN_MS: '1000' } });
    const asked = ask(0);
    await fleet.pass(100);
    await fleet.until(running.stop(), 1500);
    expect([await fleet.until(asked, 100), signal?.aborted]).toEqual(['AGENT_LOST', true]);
  });

  it('does not delay a handler that stops its own agent', async () => {
    const { running } = await join(() => running.stop());
    void ask(0);
    await fleet.until(running.ended, 1000);
  });
});

describe('a request of another program', () => {
  const send = async (fields: object, more: object) => {
    const event = { event_type: 'agent_request', event_id: 'q', source_agent: 'x', target_agent: '*', action: 'work' };
    const body = Buffer.from(JSON.stringify({ ...event, created_at: '2020-01-01T00:00:00Z', ...fields }));
    await client.instance.ports.bus.publish({ exchange: 'muster.broadcast', routingKey: '', body, ...more });
    await fleet.pass(50);
  };

  it('does not start after its deadline', async () => {
    const ran: number[] = [];
    await join((n) => ran.push(n));
    for (const ms of [-1, 1000])
      await send({ parameters: ms }, { headers: { 'x-muster-deadline': fleet.clock.now() + ms } });
    expect(ran).toEqual([1000]);
  });

  it('has its callback_url refused', async () => {
    const ran: number[] = [];
    await join((n) => ran.push(n));
    const callback_url = 'https://example.com/done';
    await send({ parameters: 1, callback_url }, {});
    await send({ parameters: 2, callback_url }, { replyTo: 'reply.x' });
    await fleet.pass(1000);
    expect([ran, fleet.seen('message.dropped').map(({ kind }) => kind)]).toEqual([[2], ['request', 'callback']]);
  });
});

it.each([-3_600_000, 3_600_000])('a request runs once on an agent whose clock differs by %d ms', async (skewMs) => {
  const handler = jest.fn(() => 'served');
  await join(handler, {}, { skewMs });
  expect(await fleet.until(ask(0, { timeoutMs: 1000 }))).toBe('served');
  expect(handler).toHaveBeenCalledTimes(1);
});
