// The next task of an order key starts after the compensation of the workflow before it.
import { type Context, capability, workflow } from 'muster';
import { delay, final, offer, outcome, replay, result, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const ORDER = { orderKey: 'room 7' };
let effects: string[];
beforeEach(() => {
  effects = [];
});

const booking = (undo: (n: number, context: Context) => Promise<unknown>, fails: (n: number) => boolean) =>
  workflow('booking', async (n: number, flow) => {
    await flow.step('book', () => void effects.push(`book ${n}`), { undo: (_, context) => undo(n, context) });
    await flow.sleep('think', 60_000);
    if (fails(n)) throw final('Sold out');
  });

async function slowUndo(n: number): Promise<void> {
  await delay(2000);
  effects.push(`undo ${n}`);
}

const submit = async (n: number) => (await world.client.submit('booking', n, ORDER)).id;

it.each(['fails', 'is cancelled'])('holds the key while a workflow that %s is undone', async (fate) => {
  await offer(booking(slowUndo, (n) => n === 1));
  const [first, second] = [await submit(1), await submit(2)];
  await world.advance(5000);
  if (fate === 'is cancelled') await world.until(world.client.cancel(first));
  await result(second);
  expect(effects).toEqual(['book 1', 'undo 1', 'book 2']);
});

it("undoes the occurrence that a schedule's cancel_previous has cancelled before it starts the next", async () => {
  await offer(booking(slowUndo, () => false));
  const task = { capability: 'booking', parameters: 1 };
  await world.until(world.client.schedules.add({ name: 'book', every_ms: 20_000, overlap: 'cancel_previous', task }));
  await world.advance(55_000);
  expect(effects.slice(0, 3)).toEqual(['book 1', 'undo 1', 'book 1']);
});

describe.each(['an occurrence', 'a task that was started by hand'])('cancel_previous cancels %s, and', (first) => {
  it.each(['its handler', 'the handler of its subtask'])('waits for %s to return', async (whose) => {
    const write = async (): Promise<void> => {
      effects.push('begin');
      await delay(45_000);
      effects.push('end');
    };
    await offer(
      capability('write').handle(write),
      capability('sync').handle((_, context) => (whose === 'its handler' ? write() : context.subtask('w', 'write'))),
    );
    const { schedules } = world.client;
    const task = { capability: 'sync' };
    await world.until(schedules.add({ name: 'sync', every_ms: 20_000, overlap: 'cancel_previous', task }));
    if (first === 'an occurrence') await world.advance(20_000);
    else await world.until(schedules.run('sync'));
    await world.advance(50_000);
    expect(effects).toEqual(['begin', 'end', 'begin']);
    // Of the two occurrences that have become due meanwhile, only the newer runs.
    expect(await schedules.get('sync')).toMatchObject({ fired: 2, skipped: 1 });
  });
});

it.each([
  ['misses its deadline while it sleeps', 0, () => ({ deadlineAt: new Date(world.clock.now() + 10_000) })],
  ['misses its deadline in a step', 20_000, () => ({ deadlineAt: new Date(world.clock.now() + 10_000) })],
  ['times out', 20_000, () => ({ timeoutMs: 10_000, retry: { max_attempts: 1 } })],
])('holds the key while a workflow that %s is undone', async (_, stepMs, options) => {
  await offer(
    workflow('booking', async (n: number, flow) => {
      await flow.step('book', () => void effects.push(`book ${n}`), { undo: () => slowUndo(n) });
      await flow.step('pay', () => delay(stepMs));
      await flow.sleep('think', 60_000);
    }),
  );
  await world.client.submit('booking', 1, { ...ORDER, ...options() });
  await result(await submit(2));
  expect(effects).toEqual(['book 1', 'undo 1', 'book 2']);
});

it('holds the key for the compensation of a workflow with more dependents than one call releases', async () => {
  await offer(booking(slowUndo, (n) => n === 1));
  const dependents = Array.from({ length: 300 }, (_, n) => ({ key: `mail-${n}`, capability: 'mail', after: ['book'] }));
  await world.until(
    world.client.run({
      tasks: [{ key: 'book', capability: 'booking', parameters: 1, order_key: ORDER.orderKey }, ...dependents],
    }),
  );
  await result(await submit(2));
  expect(effects).toEqual(['book 1', 'undo 1', 'book 2']);
});

it('holds the key until a compensation that keeps failing is dead', async () => {
  const failingUndo = async (n: number): Promise<void> => {
    await slowUndo(n);
    throw new Error('The hotel does not respond');
  };
  await offer(booking(failingUndo, (n) => n === 1));
  const [first, second] = [await submit(1), await submit(2)];
  await result(second);
  expect((await outcome(`${first}.undo-1`)).status).toBe('dead');
  expect(effects.join()).toMatch(/^book 1(,undo 1){2,},book 2$/);
});

it('continues a workflow that is replayed during its compensation before the next task', async () => {
  await offer(booking(slowUndo, () => !effects.includes('undo 1')));
  const [first, second] = [await submit(1), await submit(2)];
  await outcome(first);
  await replay(first);
  await result(second);
  expect(effects).toEqual(['book 1', 'undo 1', 'book 1', 'book 2']);
});

it.each<[string, (n: number, context: Context) => Promise<unknown>]>([
  ['a client', async () => world.client.result(await world.client.submit('refund', {}, ORDER))],
  ['a subtask', (_, context) => context.subtask('refund', 'refund', {}, ORDER)],
])('lets an undo wait for a task with the same key, through %s', async (_, undo) => {
  await offer(
    booking(undo, (n) => n === 1),
    capability('refund').handle(() => void effects.push('refund')),
  );
  const [first] = [await submit(1), await submit(2)];
  await outcome(first);
  await result(`${first}.undo-1`);
  expect(effects).toEqual(['book 1', 'book 2', 'refund']);
});

describe('an occurrence that cancel_previous holds', () => {
  async function waitsFor(): Promise<string | undefined> {
    const { schedules } = world.client;
    const task = { capability: 'booking', parameters: 1 };
    await world.until(schedules.add({ name: 'book', every_ms: 20_000, overlap: 'cancel_previous', task }));
    await world.advance(45_000);
    return (await schedules.get('book'))?.waits_for;
  }

  it('names the subtask whose handler has not returned', async () => {
    await offer(
      capability('write').handle(() => delay(38_000)),
      capability('booking').handle((_, context) => context.subtask('w', 'write')),
    );
    expect(await world.client.task((await waitsFor())!)).toMatchObject({ capability: 'write', status: 'cancelled' });
  });

  it('names the compensation that has not returned', async () => {
    await offer(
      booking(
        () => delay(15_000),
        () => false,
      ),
    );
    expect(await world.client.task((await waitsFor())!)).toMatchObject({ status: 'running' });
    await world.advance(13_000);
    expect(await world.client.schedules.get('book')).not.toHaveProperty('waits_for');
  });
});
