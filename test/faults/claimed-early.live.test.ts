// Queued tasks that reach an agent while all its slots are busy. The agent claims most of them in advance. In memory,
// on a manual clock.
import { RunningAgent } from '../../src/app/agent/agent.js';
import { Client } from '../../src/app/client/client.js';
import { Instance } from '../../src/app/instance.js';
import { type Manager, startManager } from '../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import { loadConfig } from '../../src/base/process/config.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import type { TaskStore } from '../../src/core/stores.js';
import { setPaused } from '../../src/core/tasks/views/queues.js';
import { capability } from '../../src/core/worker/capability.js';

const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'early', MUSTER_ASSIGN: 'off' }, '/');

let clock: ManualClock;
let world: MemoryWorld;
let manager: Manager;
let client: Client;
let agent: RunningAgent;
let runs: string[];
let claims: number;
let finish: () => void;

async function turns(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await new Promise<void>((resolve) => setImmediate(resolve));
}

/** Lets time pass until the promise has settled. */
async function pass<T>(promise: Promise<T>, mostMs = 60_000): Promise<T> {
  let settled = false;
  const done = () => {
    settled = true;
  };
  promise.then(done, done);
  for (let ms = 0; ms < mostMs; ms += 10) {
    await turns();
    if (settled) return promise;
    clock.advance(10);
  }
  throw new Error(`Not over after ${mostMs} ms.`);
}

const after = (ms: number): Promise<void> => pass(new Promise((resolve) => clock.after(ms, resolve)));

beforeEach(async () => {
  [runs, claims] = [[], 0];
  clock = new ManualClock();
  world = new MemoryWorld({ clock });
  manager = await pass(startManager(portsOf(world), config, 0, async () => undefined));
  client = new Client(await pass(Instance.open(portsOf(world), config, 'client')), async () => undefined);
  const work = capability('work').handle(async (input, { id }) => {
    runs.push(id);
    if ((input as { long?: true }).long)
      await new Promise<void>((resolve) => {
        finish = resolve;
      });
  });
  const other = capability('other').handle((_, { id }) => {
    runs.push(id);
  });
  const ports = portsOf(world);
  const tasks = new Proxy(ports.tasks, {
    get: (target, name: keyof TaskStore) => {
      const method = target[name] as (...args: unknown[]) => Promise<unknown>;
      if (name !== 'claim') return method.bind(target);
      return async (...args: unknown[]) => {
        claims += 1;
        return method.apply(target, args);
      };
    },
  });
  const instance = await pass(Instance.open({ ...ports, tasks }, config, 'ann'));
  const options = { concurrency: 1, fetchMode: 'push' } as const;
  agent = await pass(RunningAgent.start('ann', [work, other], options, instance, async () => undefined));
  for (let i = 0; i < 10; i++) await pass(client.result(await pass(client.submit('work'))));
  const long = await pass(client.submit('work', { long: true }));
  await after(50);
  expect(runs).toContain(long.id);
  [runs, claims] = [[], 0];
});

afterEach(async () => {
  finish();
  await pass(agent.stop());
  await pass(client.instance.close());
  await pass(manager.stop());
  world.broker.close();
});

it('a directly addressed task of a paused capability is not claimed repeatedly', async () => {
  await pass(setPaused(client.instance, 'other', true));
  const { id } = await pass(client.submit('other', {}, { assignedTo: 'ann' }));
  await after(500);
  expect(claims).toBeLessThan(3);
  finish();
  await pass(setPaused(client.instance, 'other', false));
  await pass(client.result(id));
});

it('holds its key until it starts', async () => {
  const unique = { key: 'one', for: 'until_started' } as const;
  const first = await pass(client.submit('work', {}, { unique }));
  await after(200);
  const second = await pass(client.submit('work', {}, { unique }));
  expect(second).toMatchObject({ id: first.id, deduplicated: true });
});
