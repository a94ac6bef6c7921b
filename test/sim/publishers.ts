// Plans in which other programs publish tasks, and the checks of what holds once RabbitMQ has confirmed one: it keeps
// its order, no call or repair misses it, and it does not run again after its end.

import type { Client } from '../../src/app/client/client.js';
import { capability } from '../../src/index.js';
import type { Violation } from '../../src/interfaces/testing/simulation/check.js';
import { drawFaults, FAULT_KINDS } from '../../src/interfaces/testing/simulation/faults.js';
import type { Self } from '../../src/interfaces/testing/simulation/fleet.js';
import type { History } from '../../src/interfaces/testing/simulation/history.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import type { Operation } from '../../src/interfaces/testing/simulation/simulate.js';
import { NO_LATENCY } from '../../src/interfaces/testing/simulation/wire.js';
import type { CheckedPlan } from './checked-plan.js';

const CAPABILITIES = ['read', 'write'];
/** AMQP delivers the messages of one channel in order. An agent that is gone would leave 'slow' without one. */
const KINDS = FAULT_KINDS.filter((kind) => kind !== 'reorder' && kind !== 'gone');
const TARGETS = ['manager-1', 'manager-1', 'manager-2', 'agent-1', 'agent-2', 'agent-3', 'client-1'];

interface Published {
  readonly id: string;
  readonly capability: string;
  readonly [field: string]: unknown;
}

/** What the clients and handlers of one simulation have seen. */
class Observations {
  /** The confirmed ids of each order key, in order. */
  readonly orders: string[][] = [];
  /** By unique key: the last input, if all were confirmed. */
  readonly latestInputs = new Map<string, number>();
  /** By unique key: the input of the handler that started last. */
  readonly debounced = new Map<string, number>();
  /** By operation: the tasks that its repair has claimed to reach. */
  readonly repaired = new Map<string, readonly string[]>();
  readonly violations: Violation[] = [];
}

function publish({ instance }: Client, task: Published, priority: number): Promise<void> {
  const body = Buffer.from(JSON.stringify(task));
  const routingKey = `task.${task.capability}.p${priority}`;
  return instance.ports.bus.publish({ exchange: 'sim.task', routingKey, messageId: task.id, body });
}

type Draw = (id: string, chance: Chance, seen: Observations) => Pick<Operation, 'text' | 'perform'>;

const ordered: Draw = (id, chance, seen) => {
  const tasks = Array.from({ length: chance.from(3, 15) }, (_, n) => ({
    task: {
      id: `${id}-${n}`,
      capability: chance.one(CAPABILITIES),
      order_key: id,
      ...(chance.hit(0.2) && { delay_ms: 50 }),
    },
    priority: chance.below(4),
  }));
  return {
    text: `publish ${tasks.length} tasks with one order key`,
    async perform(client) {
      const confirmed: string[] = [];
      seen.orders.push(confirmed);
      for (const { task, priority } of tasks) {
        await publish(client, task, priority);
        confirmed.push(task.id);
      }
      return confirmed;
    },
  };
};

const debounced: Draw = (id, chance, seen) => {
  const inputs = chance.from(2, 12);
  return {
    text: `publish ${inputs} inputs of a debounced task`,
    async perform(client) {
      const terms = { capability: 'write', order_key: id, unique: { key: id, debounce_ms: 200 } };
      for (let n = 1; n <= inputs; n++)
        await publish(client, { id: `${id}-${n}`, parameters: { key: id, n }, ...terms }, 2);
      seen.latestInputs.set(id, inputs);
      return [];
    },
  };
};

const named: Draw = (id, chance, seen) => {
  const task = { id, capability: chance.one(CAPABILITIES) };
  const priority = chance.below(4);
  return {
    text: 'publish a task, and read it',
    async perform(client) {
      await publish(client, task, priority);
      const isMissed = await client.task(id).then(
        (found) => found === undefined,
        (error) => error.retryable !== true && !client.instance.closed,
      );
      if (isMissed) seen.violations.push({ rule: 'confirmed is visible', task: id, text: 'a call did not find it' });
      return [id];
    },
  };
};

/** With `deletes`, the records are then deleted as at the end of their retention, while their messages are queued. */
const repaired =
  (deletes: boolean): Draw =>
  (id, chance, seen) => {
    const ids = Array.from({ length: chance.from(4, 12) }, (_, n) => `${id}-${n}`);
    return {
      text: `publish ${ids.length} slow tasks, and cancel them by filter${deletes ? ', and delete them' : ''}`,
      async perform(client) {
        for (const one of ids) await publish(client, { id: one, capability: 'slow' }, 2);
        const { unstored, unrouted } = await client.backlog.cancel({ capability: 'slow' });
        if ((unstored ?? unrouted) !== undefined) return [];
        seen.repaired.set(id, ids);
        const { tasks, schedules } = client.instance.ports;
        const before = (await schedules.now()) + 1;
        if (deletes) await Array.fromAsync(tasks.review({ before, dryRun: false, drained: ['slow'] }));
        return [];
      },
    };
  };

/** It keeps no message, which would count as a leftover. */
const bindAuditQueue: Pick<Operation, 'text' | 'perform'> = {
  text: 'bind a queue of the team to the task exchange',
  async perform({ instance }) {
    const queues = [{ name: 'audit', kind: 'quorum', arguments: { 'x-message-ttl': 1 } }] as const;
    const bindings = [{ exchange: 'sim.task', queue: 'audit', routingKey: '#' }];
    await instance.ports.bus.declare({ exchanges: [], queues, bindings });
    return [];
  },
};

export function publishedPlan(seed: number): CheckedPlan {
  const chance = Chance.of(seed, 'published');
  const seen = new Observations();
  const untilMs = chance.one([1500, 4000]);
  // Other operations would miss the tasks that this one deletes.
  const draws = chance.hit(0.25)
    ? [repaired(true)]
    : Array.from({ length: chance.from(3, 7) }, () =>
        chance.one([ordered, ordered, debounced, named, repaired(false)]),
      );
  const operations: Operation[] = draws.map((draw, n) => ({
    id: `op-${n}`,
    at: 300 + chance.below(untilMs),
    client: 1,
    ...draw(`op-${n}`, chance, seen),
  }));
  if (chance.hit(0.5)) operations.push({ id: 'bind', at: 250, client: 1, ...bindAuditQueue });
  const quick = (self: Self) =>
    CAPABILITIES.map((name) =>
      capability(name).handle(async (input) => {
        const { key, n } = Object(input);
        if (key !== undefined) seen.debounced.set(key, n);
        await self.sleep(20);
      }),
    );
  const slow = (self: Self) => [capability('slow').handle(() => self.sleep(3000))];
  const faults = drawFaults(chance, {
    count: chance.one([1, 3, 6]),
    untilMs: untilMs + 1000,
    kinds: KINDS,
    targets: TARGETS,
  });
  return {
    seed,
    agents: [
      { id: 'ann', offers: quick, options: { concurrency: 4 } },
      { id: 'ben', offers: quick, options: { concurrency: 4 } },
      { id: 'cat', offers: slow, options: { concurrency: 1 } },
    ],
    operations,
    faults,
    latency: chance.one([NO_LATENCY, { share: 0.3, mostMs: 5 }, { share: 0.5, mostMs: 40 }]),
    // A simulation ends early if nothing is stored or queued, which may be so while a publisher waits for the broker.
    loadMs: untilMs + 12_000,
    drainMs: 400_000,
    check: (history) => [...seen.violations, ...overtakers(seen, history), ...stale(seen), ...missed(seen, history)],
  };
}

function overtakers({ orders }: Observations, { entries }: History): Violation[] {
  const started = entries.flatMap((entry) => (entry.what === 'moved' && entry.to === 'running' ? entry.task : []));
  return orders.flatMap((ids) =>
    ids.flatMap((task, n) => {
      const isEarly = n > 0 && started.includes(task) && started.indexOf(task) < started.lastIndexOf(ids[n - 1]!);
      return isEarly ? { rule: 'published order', task, text: `it started before ${ids[n - 1]}` } : [];
    }),
  );
}

function stale({ latestInputs, debounced }: Observations): Violation[] {
  return [...latestInputs]
    .filter(([key, latest]) => debounced.get(key) !== latest)
    .map(([task, latest]) => ({ rule: 'latest input', task, text: `input ${latest} did not run last` }));
}

function missed({ repaired }: Observations, { entries }: History): Violation[] {
  return [...repaired].flatMap(([operation, ids]) => {
    const returned = entries.findIndex((entry) => entry.what === 'answered' && entry.operation === operation);
    return entries
      .slice(returned < 0 ? entries.length : returned)
      .flatMap((entry) =>
        entry.what === 'moved' && entry.to === 'running' && ids.includes(entry.task) ? entry.task : [],
      )
      .map((task) => ({ rule: 'repair reaches all', task, text: 'it started after a repair had reported success' }));
  });
}
