// A component that failed to start, or has stopped, leaves nothing behind on shared connections.
import { type AddressInfo, createServer } from 'node:net';
import { RunningAgent } from '../../src/app/agent/agent.js';
import { agent } from '../../src/app/agent/define.js';
import { Client } from '../../src/app/client/client.js';
import { connect } from '../../src/app/client/connect.js';
import { Instance } from '../../src/app/instance.js';
import { startManager } from '../../src/app/manager/manager.js';
import { type MemoryPorts, MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import { lettersQueue, submitQueue, taskQueue } from '../../src/base/bus/topology.js';
import { BrokerUnavailable, StoreUnavailable } from '../../src/base/errors/errors.js';
import { loadConfig } from '../../src/base/process/config.js';
import type { Cancel } from '../../src/base/time/clock.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { reportsOf } from '../../src/core/tasks/bus-only/reports.js';
import { capability } from '../../src/core/worker/capability.js';
import { serving } from '../support/http.js';

const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'starts' }, '/');

let clock: ManualClock;
let world: MemoryWorld;
let ports: MemoryPorts;
beforeEach(() => {
  clock = new ManualClock();
  world = new MemoryWorld({ clock });
  ports = portsOf(world);
});
afterEach(() => world.broker.close());

/** The same object with some methods overridden. */
function over<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      const value = Reflect.get(name in methods ? methods : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/**
 * Ports that track their open resources. Consuming the queue `refused` fails; other queues respond after a short delay.
 */
function watched(refused: string): { ports: MemoryPorts; left: () => Promise<readonly string[]> } {
  const open = new Set<string>();
  const answers: Promise<void>[] = [];
  let count = 0;
  const noting = (what: string, off: Cancel): Cancel => {
    const name = `${what} ${count++}`;
    open.add(name);
    return () => {
      open.delete(name);
      off();
    };
  };
  const { bus, agents, breakers, tasks } = ports;
  return {
    async left() {
      await Promise.all(answers);
      return [...open];
    },
    ports: {
      ...ports,
      bus: over(bus, {
        async consume(queue, options, onDelivery) {
          if (queue === refused) throw BrokerUnavailable('memory', `no ${queue}`);
          const answer = new Promise<void>((resolve) => setImmediate(resolve));
          answers.push(answer);
          await answer;
          const subscription = await bus.consume(queue, options, onDelivery);
          const off = noting(queue, () => undefined);
          return over(subscription, {
            cancel() {
              off();
              return subscription.cancel();
            },
          });
        },
      }),
      agents: over(agents, { onChange: async (hear) => noting('registry', await agents.onChange(hear)) }),
      breakers: over(breakers, { onChange: async (hear) => noting('breakers', await breakers.onChange(hear)) }),
      tasks: over(tasks, { onNotice: async (id, hear) => noting('notices', await tasks.onNotice(id, hear)) }),
    },
  };
}

it('an instance whose notice subscription fails consumes no messages and sets no timers', async () => {
  const { ports, left } = watched('');
  const tasks = over(ports.tasks, { onNotice: () => Promise.reject(StoreUnavailable('NOPERM')) });
  await expect(Instance.open({ ...ports, tasks }, config, 'client')).rejects.toMatchObject({
    code: 'STORE_UNAVAILABLE',
  });
  expect(await left()).toEqual([]);
  clock.advance(1);
  expect(clock.waiting).toBe(0);
});

/** Starts a manager that must fail, and returns what is reported. */
async function failedStart(ports: MemoryPorts, metricsPort: number): Promise<unknown> {
  const error = await startManager(ports, config, metricsPort, async () => undefined).then(
    () => undefined,
    (error) => error,
  );
  clock.advance(1);
  expect(clock.waiting).toBe(0);
  clock.advance(config.MUSTER_LEASE_MS + 1);
  expect(await ports.agents.managers()).toEqual([]);
  return error;
}

it('a manager whose port is in use stops completely, and names the port', async () => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve));
  const { port } = taken.address() as AddressInfo;
  const { ports, left } = watched('');
  const error = await failedStart(ports, port);
  taken.close();
  expect(error).toMatchObject({ code: 'INVALID_CONFIG', message: expect.stringContaining(`port ${port}`) });
  expect(await left()).toEqual([]);
});

it('an API whose port is in use stops completely, and names the port', async () => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve));
  const { port } = taken.address() as AddressInfo;
  const { ports, left } = watched('');
  const instance = await Instance.open(ports, config, 'api');
  const client = new Client(instance, () => instance.close());
  await expect(serving(client, { port })).rejects.toMatchObject({
    code: 'INVALID_CONFIG',
    message: expect.stringContaining(`port ${port}`),
  });
  taken.close();
  await client.close();
  clock.advance(1);
  // The broker removes the queue of the event feed after a day.
  expect([clock.waiting, await left()]).toEqual([1, []]);
});

it.each([lettersQueue('starts'), submitQueue('starts')])(
  'a manager that cannot consume %s stops completely',
  async (queue) => {
    const { ports, left } = watched(queue);
    expect(await failedStart(ports, 0)).toMatchObject({ code: 'BROKER_UNAVAILABLE' });
    expect(await left()).toEqual([]);
  },
);

it('a failed registry read is retried on the next lookup, for an agent or a report', async () => {
  let away = true;
  const agents = over(ports.agents, {
    onChange: (hear) => (away ? Promise.reject(StoreUnavailable('a bad moment')) : ports.agents.onChange(hear)),
  });
  const instance = await Instance.open({ ...ports, agents }, config, 'client');
  await expect(instance.agents()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  await expect(reportsOf(instance)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  away = false;
  expect((await instance.agents()).all()).toEqual([]);
  expect(await reportsOf(instance)).toBe(await reportsOf(instance));
  await instance.close();
});

it('an agent that cannot consume its queue is not listed, and holds no lease', async () => {
  const { ports: watching, left } = watched(taskQueue('starts', 'work', 2));
  const beat = jest.fn(watching.agents.beat);
  const instance = await Instance.open({ ...watching, agents: over(watching.agents, { beat }) }, config, 'ann');
  const work = capability('work').handle(() => 1);
  const started = RunningAgent.start('ann', [work], { fetchMode: 'push' }, instance, async () => undefined);
  await expect(started).rejects.toMatchObject({ code: 'BROKER_UNAVAILABLE' });
  expect([await ports.agents.all(), await left()]).toEqual([[], []]);
  clock.advance(config.MUSTER_LEASE_MS);
  expect(beat).not.toHaveBeenCalled();
});

it('calls on a closed instance are rejected without waiting', async () => {
  const instance = await Instance.open(ports, config, 'client');
  await instance.close();
  const someone = { agentId: 'ann', instance: 'ann-aaaaaa' };
  await expect(instance.requests.ask('ann', 'greet', {}, [someone], { timeoutMs: 60_000 })).rejects.toMatchObject({
    code: 'CLOSED',
  });
});

it('closing a client twice closes it once, and does not affect other clients', async () => {
  const options = { memory: true, settings: { MUSTER_PREFIX: 'twice', MUSTER_LOG_LEVEL: 'silent' } };
  const [client, other] = [await connect(options), await connect(options)];
  const ended: string[] = [];
  const close = async (turn: string) => {
    await client.close();
    ended.push(turn);
  };
  // The second call waits for the first to finish sending.
  await Promise.all([close('first'), close('second')]);
  await close('third');
  expect(ended).toEqual(['first', 'second', 'third']);
  const greet = capability('greet').handle(() => 'hello');
  const ann = await agent('ann', greet).start(other);
  // A new client still shares the bus with the others.
  const late = await connect(options);
  expect(await late.result(await late.submit('greet'), { timeoutMs: 30_000 })).toBe('hello');
  await ann.stop();
  await Promise.all([late.close(), other.close()]);
});
