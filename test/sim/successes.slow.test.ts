// What counts as a success of a capability.

import type { EventRecord } from '../../src/app/catalog.js';
import { counts } from '../../src/core/queue/task/metrics.js';
import { agent, capability, workflow } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';
import { SIGNAL_READERS } from '../../src/modules/automation/autonomy/rules.js';
import { ThroughputCounter } from '../../src/modules/views/throughput/counter.js';

const order = workflow(capability('order', { breaker: { volume: 3, percent: 90 } }), async (_, flow) => {
  await flow.step('reserve', () => 1, { undo: () => undefined });
  throw new Error('always broken');
});
const ONCE = { retry: { max_attempts: 1 } };

let world: ManualWorld;
let worker: Awaited<ReturnType<ReturnType<typeof agent>['start']>>;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(async () => {
  await world.until(worker.stop());
  await world.close();
});

it('does not count the compensation of a workflow', async () => {
  worker = await agent('shop', [order, capability('echo').handle(() => 1)]).start(world.client);
  const completed: Extract<EventRecord, { event: 'task.completed' }>[] = [];
  worker.client.instance.emitter.on((record) => {
    if (record.event === 'task.completed' && record.capability === 'order') completed.push(record);
  });
  const task = await world.client.submit('order', {}, ONCE);
  await world.client.submit('echo');
  await world.advance(20_000);
  expect(completed).toMatchObject([{ undoes: task.id }]);

  const { ports, emitter } = world.client.instance;
  expect([...(await ports.letters.successes()).keys()]).toEqual(['echo']);
  const counter = new ThroughputCounter({ ...ports, emitter, store: ports.throughput });
  const { undoes: _, ...ordinary } = { ...completed[0]!, capability: 'echo' };
  for (const record of [completed[0]!, ordinary]) counter.count(record);
  await counter.stop();
  const minute = Math.floor(world.clock.now() / 60_000);
  const [counted] = await ports.throughput.read(minute, minute);
  expect(counted!.get('echo')).toMatchObject({ completed: 1 });
  expect(counted!.has('order')).toBe(false);
  expect(SIGNAL_READERS['task.completed']!({ ...completed[0] })).toBeUndefined();
  const metrics = { add: jest.fn(), observeMs: jest.fn() };
  counts['task.completed']!(completed[0]!, metrics as never);
  expect(metrics.add).not.toHaveBeenCalled();
});

it('opens the breaker of a workflow that always fails, although each compensation succeeds', async () => {
  worker = await agent('shop', order).start(world.client);
  for (let i = 0; i < 3; i++) {
    await world.client.submit('order', {}, ONCE);
    await world.advance(2000);
  }
  expect(await world.client.instance.ports.breakers.list()).toMatchObject([{ state: { state: 'open' } }]);
});

it('records the last of several successes in quick succession', async () => {
  worker = await agent(
    'ann',
    capability('echo').handle(() => 1),
  ).start(world.client);
  let last = '';
  for (let i = 0; i < 3; i++) {
    const task = await world.client.submit('echo');
    await world.advance(100);
    last = (await world.client.task(task.id))!.finished_at!;
  }
  await world.advance(1000);
  expect((await world.client.instance.ports.letters.successes()).get('echo')).toMatchObject({ at: last });
});
