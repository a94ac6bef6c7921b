// Invariant: the handler of a task never starts after its own expiration, or that of its capability.

import { storeReader } from '../../../src/app/stores.js';
import { agent, capability, type SubmitOptions, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { explain } from '../../../src/modules/views/why/read.js';

let world: ManualWorld;
let ran: string[];
beforeEach(async () => {
  world = await ManualWorld.open();
  ran = [];
});
afterEach(() => world.close());

const EXPIRED = { status: 'dead', reason: 'deadline', attempt: 0, error: { code: 'EXPIRED' } };
const SHORT = { expirationMs: 2000 };
const sleep = (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve));
const sms = (options = {}) =>
  capability('sms', options).handle(async (input, { id, attempt }) => {
    ran.push(id);
    const { ms = 0, fails = false } = input as { ms?: number; fails?: boolean };
    await sleep(ms);
    if (fails && attempt === 1) throw new Error('no signal');
    return null;
  });
const join = (options = {}) => world.until(agent('ann', sms(options), { concurrency: 1 }).start(world.client));
const submit = (options: SubmitOptions = {}, input = {}) => world.until(world.client.submit('sms', input, options));
const outcome = (task: { toString(): string }) => world.until(world.client.outcome(String(task)));
const why = async (id: string) => (await explain(storeReader(world.client.instance), id)).sentence;

describe.each([
  ['its own expiration', SHORT, {}],
  ['the expiration of its capability', {}, SHORT],
])('a task with %s', (_, own: SubmitOptions, declared) => {
  it.each([{}, { route: 'least-connections' }, { assignedTo: 'ann' }] as const)(
    'expires behind a busy agent, routed by %j',
    async (routing) => {
      await join(declared);
      // Quick tasks make the agent prefetch.
      for (let n = 0; n < 20; n++) await outcome(await submit());
      await submit({}, { ms: 10_000 });
      const task = await submit({ ...own, ...routing });
      expect(await outcome(task)).toMatchObject(EXPIRED);
      await world.advance(20_000);
      expect(ran).not.toContain(task.id);
    },
  );

  it('does not start on the first agent that arrives too late', async () => {
    const task = await submit(own);
    await world.advance(5000);
    await join(declared);
    expect(await outcome(task)).toMatchObject(EXPIRED);
  });

  it('expires while its agent is stopped, and runs when it is replayed', async () => {
    await world.until((await join(declared)).stop());
    const task = await submit(own);
    expect(await why(task.id)).toMatch(/It expires unless it starts within/);
    expect(await outcome(task)).toMatchObject(EXPIRED);
    expect(await why(task.id)).toMatch(/it expired, because it did not start by \d{4}-/);
    await world.advance(5000);
    expect((await world.client.deadLetters.list()).items).toHaveLength(1);
    await world.until(world.client.deadLetters.replay({ ids: [task.id] }));
    await world.advance(5000);
    await join(declared);
    expect(await outcome(task)).toMatchObject({ status: 'completed' });
  });

  it('counts neither its delay nor its retries', async () => {
    await join(declared);
    const task = await submit({ ...own, delayMs: 5000 }, { ms: 5000, fails: true });
    expect(await outcome(task)).toMatchObject({ status: 'completed', attempt: 2 });
  });

  it('counts from the end of its debounce', async () => {
    await join(declared);
    const options = { ...own, unique: { key: 'k', debounceMs: 1500 } };
    const task = await submit(options);
    for (let n = 0; n < 5; n++) {
      await world.advance(1000);
      expect((await submit(options)).id).toBe(task.id);
    }
    expect(await outcome(task)).toMatchObject({ status: 'completed' });
  });

  it('counts from the end of its dependencies, also while it awaits approval', async () => {
    await join(declared);
    const first = await submit({}, { ms: 10_000 });
    const free = await submit({ ...own, after: [first] });
    const gated = await submit({ ...own, after: [first], requiresApproval: true });
    expect(await outcome(free)).toMatchObject({ status: 'completed' });
    expect(await outcome(gated)).toMatchObject(EXPIRED);
    expect(await outcome(await submit({ ...own, after: [first], requiresApproval: true }))).toMatchObject(EXPIRED);
  });
});

it("prefers a task's expiration to that of its capability", async () => {
  await join(SHORT);
  await submit({}, { ms: 5000 });
  expect(await outcome(await submit({ expirationMs: 10_000 }))).toMatchObject({ status: 'completed' });
});

it('ends the default of a capability when an agent joins without one', async () => {
  await world.until((await join(SHORT)).stop());
  await join();
  await submit({}, { ms: 5000 });
  expect(await outcome(await submit())).toMatchObject({ status: 'completed' });
});

it('keeps the expiration of a task that is moved', async () => {
  const task = await submit(SHORT);
  await world.until(world.client.backlog.move({ capability: 'sms' }, 'mail'));
  expect(await outcome(task)).toMatchObject(EXPIRED);
  expect(await world.client.task(task)).toMatchObject({ capability: 'mail' });
});

it('never expires the compensation of a workflow', async () => {
  const trip = workflow(capability('trip', SHORT), async (_, flow) => {
    await flow.step('book', () => 1, { undo: () => void ran.push('undo') });
    await flow.sleep('wait', 3_600_000);
    return null;
  });
  const ann = await world.until(agent('ann', trip).start(world.client));
  const task = await world.until(world.client.submit('trip'));
  await world.advance(3000);
  await world.until(ann.stop());
  await world.until(world.client.cancel(task));
  await world.advance(10_000);
  await world.until(agent('ann', trip).start(world.client));
  await world.advance(10_000);
  expect(ran).toEqual(['undo']);
});
