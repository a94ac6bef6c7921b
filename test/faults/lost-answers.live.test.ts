// Store operations that take effect but whose response is lost, as when the connection breaks after a script has run.
// In memory, on a manual clock, so each test covers 30 seconds in milliseconds.

import { RunningAgent } from '../../src/app/agent/agent.js';
import { Client } from '../../src/app/client/client.js';
import { Instance } from '../../src/app/instance.js';
import { type Manager, startManager } from '../../src/app/manager/manager.js';
import { type MemoryPorts, MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import { StoreUnavailable } from '../../src/base/errors/errors.js';
import { loadConfig } from '../../src/base/process/config.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import type { AgentStore } from '../../src/core/registry/store.js';
import type { TaskStore } from '../../src/core/stores.js';
import { capability } from '../../src/core/worker/capability.js';
import { takeStoreDown } from '../support/embedded.js';

const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'lost' }, '/');

/** A view of the store whose responses can be lost after the operation took effect. */
class LossyStore {
  readonly store: TaskStore;
  readonly #losing = new Map<string, number>();
  lost = 0;

  constructor(store: TaskStore) {
    this.store = new Proxy(store, {
      get: (target, name: keyof TaskStore) => {
        const method = target[name] as (...args: unknown[]) => Promise<unknown>;
        return async (...args: unknown[]) => {
          const answer = await method.apply(target, args);
          const left = this.#losing.get(name) ?? 0;
          if (left === 0) return answer;
          this.#losing.set(name, left - 1);
          this.lost += 1;
          throw StoreUnavailable(`the answer to ${name} was lost`);
        };
      },
    });
  }

  lose(method: keyof TaskStore, times = 1): void {
    this.#losing.set(method, times);
  }
}

let clock: ManualClock;
let world: MemoryWorld;
let manager: Manager;
let client: Client;
let lossy: LossyStore;
let agent: RunningAgent;
const runs: string[] = [];

/** The registry store of these ports rejects calls while `away` is set. */
let away = false;
function unreliable(ports: MemoryPorts): MemoryPorts {
  const agents = new Proxy(ports.agents, {
    get: (target, name: keyof AgentStore) => {
      const method = target[name] as (...args: unknown[]) => Promise<unknown>;
      return async (...args: unknown[]) => {
        if (away) throw StoreUnavailable('it is away');
        return method.apply(target, args);
      };
    },
  });
  return { ...ports, agents };
}

/** Lets time pass until the promise has settled. */
async function pass<T>(promise: Promise<T>, mostMs = 60_000): Promise<T> {
  let settled = false;
  const done = () => {
    settled = true;
  };
  promise.then(done, done);
  for (let ms = 0; ms < mostMs; ms += 50) {
    for (let turn = 0; turn < 4; turn++) await new Promise<void>((resolve) => setImmediate(resolve));
    if (settled) return promise;
    clock.advance(50);
  }
  throw new Error(`Not over after ${mostMs} ms.`);
}

const work = capability('work').handle(async (_, context) => {
  runs.push(context.id);
  return 'done';
});

beforeEach(async () => {
  runs.length = 0;
  clock = new ManualClock();
  world = new MemoryWorld({ clock });
  manager = await pass(startManager(unreliable(portsOf(world)), config, 0, async () => undefined));
  const own = portsOf(world);
  client = new Client(await pass(Instance.open(own, config, 'client')), async () => undefined);
  const ports = portsOf(world);
  lossy = new LossyStore(ports.tasks);
  const instance = await pass(Instance.open({ ...ports, tasks: lossy.store }, config, 'worker'));
  agent = await pass(RunningAgent.start('worker', [work], { fetchMode: 'push' }, instance, async () => undefined));
});

afterEach(async () => {
  await pass(agent.stop());
  await pass(client.instance.close());
  await pass(manager.stop());
  world.broker.close();
});

it('a claim whose response was lost is found and run', async () => {
  lossy.lose('claim');
  const task = await pass(client.submit('work'));
  expect(await pass(client.outcome(task))).toMatchObject({ status: 'completed', output: 'done' });
  expect(await client.task(task.id)).toMatchObject({ failed_attempts: 0 });
});

it('a claim whose response was lost runs within two seconds when the claim is repeated', async () => {
  lossy.lose('claim');
  const began = clock.now();
  const task = await pass(client.submit('work'));
  expect(await pass(client.outcome(task))).toMatchObject({ status: 'completed', attempt: 1 });
  expect(clock.now() - began).toBeLessThan(2000);
  expect(await client.task(task.id)).toMatchObject({ failed_attempts: 0, lost_attempts: 0 });
  expect(runs).toEqual([task.id]);
});

it('an agent stops even while the store is unavailable, and makes no further calls', async () => {
  lossy.lose('settle', Number.POSITIVE_INFINITY);
  lossy.lose('release', Number.POSITIVE_INFINITY);
  const task = await pass(client.submit('work'));
  await pass(
    (async () => {
      while (lossy.lost === 0) await new Promise<void>((resolve) => clock.after(50, resolve));
    })(),
  );
  await pass(agent.stop());
  const asked = lossy.lost;
  await pass(new Promise<void>((resolve) => clock.after(10_000, resolve)));
  expect(lossy.lost).toBe(asked);
  expect(await client.task(task.id)).toMatchObject({ status: 'completed' });
});

it('a directly granted dependent runs although releasing the others failed', async () => {
  lossy.lose('release');
  const leaves = Array.from({ length: 400 }, (_, i) => ({ key: `y${i}`, capability: 'work', after: ['x'] }));
  const run = await pass(client.run({ tasks: [{ key: 'x', capability: 'work' }, ...leaves] }));
  await pass(client.runOutcome(run.id));
  expect(lossy.lost).toBe(1);
  expect([...runs].sort()).toEqual([...run.tasks].sort());
  // No task had to be recovered as a stray, which takes two scans.
  const handed = await Promise.all(run.tasks.map((id) => client.task(id)));
  expect(handed.filter((task) => task?.attempt !== 1)).toEqual([]);
});

it('a settlement whose response was lost is not applied twice', async () => {
  lossy.lose('settle');
  const task = await pass(client.submit('work'));
  expect(await pass(client.outcome(task))).toMatchObject({ status: 'completed', attempt: 1 });
  expect(runs).toEqual([task.id]);
});

it('a dependent granted in a lost settlement response is found and run', async () => {
  // In push mode, an agent with no waiting tasks takes a dependent directly, bypassing the broker.
  lossy.lose('settle');
  const run = await pass(
    client.run({
      tasks: [
        { key: 'x', capability: 'work' },
        { key: 'y', capability: 'work', after: ['x'] },
      ],
    }),
  );
  expect(await pass(client.runOutcome(run.id))).toEqual({ run: run.id, status: 'completed' });
  expect(await client.task(`${run.id}.y`)).toMatchObject({ failed_attempts: 0, status: 'completed' });
});

it('an outage longer than the lease leaves no task behind', async () => {
  let begun: () => void = () => undefined;
  const started = new Promise<void>((resolve) => {
    begun = resolve;
  });
  const ports = portsOf(world);
  const instance = await pass(Instance.open(unreliable(ports), config, 'slow'));
  let tries = 0;
  const slow = capability('slow').handle(async (_, context) => {
    tries += 1;
    begun();
    // The first attempt runs until it is aborted.
    if (tries === 1)
      await new Promise((_resolve, reject) =>
        context.signal.addEventListener('abort', () => reject(context.signal.reason)),
      );
    return tries;
  });
  const other = await pass(RunningAgent.start('slow', [slow], {}, instance, async () => undefined));
  const task = await pass(client.submit('slow'));
  await pass(started);
  away = true;
  const restoreStore = takeStoreDown(world);
  clock.advance(config.MUSTER_LEASE_MS * 2);
  await pass(new Promise<void>((resolve) => clock.after(2000, resolve)));
  away = false;
  restoreStore();
  expect(await pass(client.outcome(task))).toMatchObject({ status: 'completed', output: 2 });
  expect(await client.task(task.id)).toMatchObject({ failed_attempts: 0 });
  await pass(other.stop());
});
