// Two calls in one run never share a result.
import { type Context, capability, type Flow, NonRetryableError, workflow } from 'muster';
import { sleep } from '../../../src/base/time/clock.js';
import { offer, outcome, replay, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const HOUR = 3_600_000;
let count: number;
beforeEach(() => {
  count = 0;
});

const counter = capability('count').handle(() => ++count);
type Call = (context: Context, n: number) => Promise<unknown>;

async function twice(call: Call): Promise<string> {
  const job = capability('job').handle(async (_, context) => [await call(context, 1), await call(context, 2)]);
  await offer(job, counter);
  return start('job');
}

describe('a plain handler', () => {
  it.each<[string, Call]>([
    ['subtask', ({ subtask }, n) => subtask('a', 'count', { n })],
    ['subtasks', ({ subtasks }, n) => subtasks('a', 'count', [{ n }])],
    ['once', ({ once }) => once('a', () => ++count)],
    ['once', ({ once }) => Promise.all([1, 2].map(() => once('a', () => ++count)))],
  ])('is refused a key of %s() that its retry could confuse, also in a replay', async (method, call) => {
    const id = await twice(call);
    await expect(result(id)).rejects.toThrow(`such as context.${method}(`);
    await world.advance(5000);
    await replay(id);
    expect([(await outcome(id)).error?.code, count]).toEqual(['INVALID_INPUT', 1]);
  });

  it('is refused a second use of an approval that was granted', async () => {
    const id = await twice(({ approval }) => approval('a'));
    await world.client.approve(id);
    expect((await outcome(id)).error?.code).toBe('INVALID_INPUT');
  });

  it('is refused two concurrent approvals under one key', async () => {
    const id = await twice(({ approval }) => Promise.all([approval('a'), approval('a')]));
    expect((await outcome(id)).error?.code).toBe('INVALID_INPUT');
  });

  it.each<[string, (context: Context) => Promise<unknown>]>([
    ['is still open', ({ approval }) => approval('a')],
    ['is still open in an async function', async ({ approval }) => await approval('a')],
  ])('joins a question that has lost a race and %s', async (_, ask) => {
    const id = await twice(async (context, n) => {
      if (n === 2) await sleep(world.clock, 10_000);
      return Promise.race([ask(context), context.sleep('remind', 20_000).then(() => 'remind')]);
    });
    await world.advance(30_000);
    await world.client.approve(id, { key: 'a' });
    expect(await result(id)).toEqual(['remind', true]);
  });

  it('asks again after a refusal', async () => {
    const id = await twice(({ approval }) => approval('a'));
    await world.client.refuse(id, { reason: 'not yet' });
    await world.advance(5000);
    await world.client.approve(id, { key: 'a (2)' });
    expect(await result(id)).toEqual([false, true]);
  });

  it('polls with equal subtasks and sleeps', async () => {
    const began = world.clock.now();
    const id = await twice(({ sleep, subtask }) => sleep('a', 60_000).then(() => subtask('a', 'count')));
    expect(await result(id)).toEqual([1, 2]);
    expect(world.clock.now() - began).toBeGreaterThanOrEqual(120_000);
  });

  describe('in its retry', () => {
    const echo = (name: string) =>
      capability(name).handle((input) => {
        const { to } = input as { to?: string };
        count += 1;
        if (to === 'nobody') throw new NonRetryableError('There is no such account.');
        return `${name} ${to}`;
      });

    /** Each attempt makes the next call. */
    async function retried(...calls: ((context: Context) => Promise<unknown>)[]): Promise<unknown[]> {
      const seen: unknown[] = [];
      const job = capability('job').handle(async (_, context) => {
        seen.push(await calls[seen.length]!(context).catch(() => 'failed'));
        if (seen.length < calls.length) throw new Error('The database is down.');
      });
      await offer(job, echo('card'), echo('debit'));
      await result(await start('job'));
      return seen;
    }
    const pay = (by: string, to: string) => (context: Context) => context.subtask('pay', by, { to });
    const payAll =
      (...all: string[]) =>
      ({ subtasks }: Context) => {
        const inputs = all.map((to) => ({ to }));
        return subtasks('pay', 'card', inputs);
      };

    it.each([
      ['input', pay('card', 'bob'), 'card bob'],
      ['capability', pay('debit', 'ann'), 'debit ann'],
    ])('makes a subtask with another %s, and an equal one only once', async (_, other, made) => {
      expect(await retried(pay('card', 'ann'), other, pay('card', 'ann'))).toEqual(['card ann', made, 'card ann']);
      expect(count).toBe(2);
    });

    it('replaces a dead subtask by one with another input', async () => {
      expect(await retried(pay('card', 'nobody'), pay('card', 'ann'))).toEqual(['failed', 'card ann']);
    });

    it('finds equal subtasks in other positions', async () => {
      const seen = await retried(payAll('ann', 'bob'), payAll('bob', 'cid', 'bob'));
      expect([seen[1], count]).toEqual([['card bob', 'card cid', 'card bob'], 4]);
    });
  });

  it('joins a once() that is still running', async () => {
    const pay = () => sleep(world.clock, 5000).then(() => ++count);
    const id = await twice(({ once }, n) => Promise.race([once('a', pay), sleep(world.clock, n * 3000)]));
    expect(await result(id)).toEqual([null, 1]);
  });

  it('may have a long key', async () => {
    expect(await result(await twice(({ once }, n) => once('x'.repeat(200) + n, () => ++count)))).toEqual([1, 2]);
  });
});

it.each<[string, (flow: Flow, n: number) => Promise<unknown>]>([
  ['steps', (flow) => flow.step('a', () => ++count)],
  ['steps with a long name', (flow) => flow.step('a'.repeat(200), () => ++count)],
  ['steps beside a name that looks numbered', (flow, n) => flow.step(n === 1 ? 'a (2)' : 'a', () => ++count)],
  ['tasks', (flow) => flow.task('a', 'count')],
  ['subtasks', (flow, n) => flow.context.subtask('a', 'count', { n })],
  ['effects', (flow) => flow.context.once('a', () => ++count)],
])('a workflow numbers its %s alike in every replay', async (_, call) => {
  const job = workflow('job', async (_, flow) => {
    const seen = [];
    for (const n of [1, 2, 3]) {
      seen.push(await call(flow, n));
      await flow.sleep('pause', HOUR);
    }
    return seen;
  });
  await offer(job, counter);
  const id = await start('job');
  await world.advance(1.5 * HOUR);
  await stopAgents();
  await offer(job, counter);
  await world.advance(2 * HOUR);
  expect(await result(id)).toEqual([1, 2, 3]);
});
