// How a process tracks the tasks that it assigned directly to agents, until they are safe.

import { Instance } from '../../../src/app/instance.js';
import { type MemoryPorts, MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import type { ReadyTask } from '../../../src/core/queue/task/store-types.js';
import { storesOf } from '../../support/embedded.js';

const TASK: ReadyTask = {
  id: 'release',
  root: 'release',
  capability: 'work',
  priority: 2,
  attempt: 1,
  hops: 0,
  traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
  body: JSON.stringify({ capability: 'work' }),
  assigned: {
    holder: 'gone-abcdef',
    grant: { id: 'release', attempt: 1, token: 1, failedAttempts: 0, maxAttempts: 1, waitedMs: 0 },
  },
};

let clock: ManualClock;
let world: MemoryWorld;
let ports: MemoryPorts;
beforeEach(() => {
  clock = new ManualClock();
  world = new MemoryWorld({ clock });
  ports = portsOf(world);
});
afterEach(() => world.broker.close());

const open = (settings: Record<string, string> = {}): Promise<Instance> =>
  Instance.open(ports, loadConfig({ MUSTER_LOG_LEVEL: 'silent', ...settings }, '/'), 'client');

/** Flushes pending work without advancing the clock. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
}

it.each([
  ['a task that is missing is stored again', '86400000', 'ready'],
  ['a task that may have ended and been deleted is not', '1000', undefined],
])('%s', async (_, MUSTER_RETENTION_MS, status) => {
  const { retention } = storesOf(world);
  const policy = { ...retention.known, tasksMs: Number(MUSTER_RETENTION_MS) };
  await retention.swap({}, { manager: { ...policy, renewals: 0 } });
  const instance = await open({});
  instance.dispatcher.dispatch([TASK]);
  await settle();
  clock.advance(3000);
  await settle();
  expect((await ports.tasks.find(TASK.id))?.status).toBe(status);
  await instance.close();
});

it('a closed instance tracks no task, so that no timer keeps the process alive', async () => {
  const instance = await open();
  await instance.close();
  instance.dispatcher.dispatch([TASK]);
  await settle();
  // The memory bus takes some time to deliver each message.
  clock.advance(1);
  expect([clock.waiting, instance.dispatcher.assigns]).toEqual([0, false]);
});
