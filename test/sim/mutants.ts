// Mutants: the product with one injected bug each, through its ports or store commands. The checker must catch all of
// them, which shows that it can fail. They exist only here; no product flag enables one.

import type { Ports } from '../../src/app/instance.js';
import type { Bus, Delivery } from '../../src/base/bus/port.js';
import type { Clock } from '../../src/base/time/clock.js';
import { hasWaiting } from '../../src/core/queue/admission/memory/capacity.js';
import type { BreakerStore } from '../../src/core/queue/breakers/store.js';
import { ASSIGNED } from '../../src/core/queue/tasks/dispatch/assigned/message.js';
import type { Command } from '../../src/core/queue/tasks/memory/machine.js';
import type { TaskModel } from '../../src/core/queue/tasks/memory/model.js';
import type { TaskStore } from '../../src/core/queue/tasks/store.js';
import type { SettleAnswer } from '../../src/core/queue/tasks/store-types.js';
import type { CarryOut } from '../../src/interfaces/testing/simulation/recorded-store.js';
import type { Tampering } from '../../src/interfaces/testing/simulation/simulate.js';
import type { PlanChoice } from './plan.js';

export interface Mutant {
  readonly name: string;
  /** Tried first, since it is known to catch the bug quickly. */
  readonly seed?: number;
  /** Restricts the plan to where the bug shows, since a general plan would need many more seeds. */
  readonly where?: PlanChoice;
  /** At least one of these rules must catch it. */
  readonly breaks: readonly string[];
  readonly tampering: () => Tampering;
}

type Of<Name extends Command['do']> = Extract<Command, { do: Name }>;

/** Alters how a command is executed. */
function store<Name extends Command['do']>(
  name: Name,
  instead: (command: Of<Name>, carryOut: CarryOut, model: TaskModel) => unknown,
): () => Tampering {
  return () => ({
    store: (carryOut, model) => (command) =>
      command.do === name ? instead(command as Of<Name>, carryOut, model) : carryOut(command),
  });
}

const tasks = (change: (tasks: TaskStore) => Partial<TaskStore>): (() => Tampering) =>
  ports(({ tasks: store }) => ({ tasks: { ...store, ...change(store) } }));

function ports(change: (ports: Ports) => Partial<Ports>): () => Tampering {
  return () => ({ ports: (given) => ({ ...given, ...change(given) }) });
}

/** Alters the deliveries of every consumer and get. */
function deliveries(change: (delivery: Delivery, clock: Clock) => Delivery): () => Tampering {
  return ports(({ bus, clock }) => ({
    bus: over(bus, {
      consume: (queue, options, onDelivery) =>
        bus.consume(queue, options, (delivery) => onDelivery(change(delivery, clock))),
      async get(queue) {
        const pulled = await bus.get(queue);
        return pulled === undefined ? undefined : Object.assign(change(pulled, clock), { behind: pulled.behind });
      },
    }),
  }));
}

/** A link with some of its methods replaced. */
function over(bus: Bus, change: Partial<Bus>): Bus {
  return new Proxy(bus, {
    get(target, name) {
      const value = change[name as keyof Bus] ?? target[name as keyof Bus];
      return typeof value === 'function' && !(name in change) ? value.bind(target) : value;
    },
  });
}

/** Alters only how a delivery is settled. */
const settledBy = (delivery: Delivery, ack: () => 'sent' | 'stale'): Delivery => ({
  message: delivery.message,
  ack,
  requeue: () => delivery.requeue(),
  reject: () => delivery.reject(),
  lighten: () => delivery.lighten(),
  get lost() {
    return delivery.lost;
  },
});

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'no outbox: what was stored and not published is never published',
    seed: 13,
    breaks: ['every task ends', 'clients hear the end'],
    tampering: store('due', () => []),
  },
  {
    name: 'no fence: a settlement counts whatever its token is',
    seed: 13,
    breaks: ['no stale write'],
    // A zombie must resume while the next attempt is running.
    where: { kinds: ['pause', 'part_store'], faults: 30, workMs: [8000], only: ['submit'] },
    tampering: store('settle', (command, carryOut, model) => {
      const current = command.settlements.map((settlement) => ({
        ...settlement,
        token: model.tasks.get(settlement.id)?.token ?? settlement.token,
      }));
      return carryOut({ ...command, settlements: current });
    }),
  },
  {
    name: 'no check at the claim: what runs is granted again',
    seed: 5,
    breaks: [
      'one run per attempt',
      'no stale write',
      'attempts are bounded',
      'released once',
      'every task ends',
      'nothing is left',
    ],
    tampering: store('claim', (command, carryOut, model) => {
      const record = model.tasks.get(command.id);
      if (record?.state === 'running') {
        model.held.get(record.holder!)?.delete(command.id);
        record.state = 'ready';
      }
      return carryOut(command);
    }),
  },
  {
    name: 'no check at the claim: what has ended is granted again',
    seed: 11,
    breaks: ['one end'],
    tampering: store('claim', (command, carryOut, model) => {
      const record = model.tasks.get(command.id);
      if (record?.state === 'completed') record.state = 'ready';
      return carryOut(command);
    }),
  },
  {
    name: 'plain counters as tokens: a store that was rewound gives one twice',
    seed: 28,
    breaks: ['tokens grow', 'one run per attempt'],
    where: { rewind: true },
    tampering: store('claim', (command, carryOut, model) => {
      const before = model.tasks.get(command.id)?.token ?? 0;
      const answer = carryOut(command) as { outcome: string; token?: number };
      if (answer.outcome !== 'granted') return answer;
      model.tasks.get(command.id)!.token = before + 1;
      return { ...answer, token: before + 1 };
    }),
  },
  {
    name: 'ack before commit: the message is gone before the attempt is recorded',
    breaks: ['every task ends', 'clients hear the end'],
    tampering: deliveries((delivery) => {
      delivery.ack();
      return settledBy(delivery, () => 'sent');
    }),
  },
  {
    name: 'no rescue: what a lost agent ran stays with it',
    seed: 7,
    breaks: ['every task ends', 'clients hear the end'],
    tampering: store('rescue', () => ({ rescued: [], ended: [], more: false })),
  },
  {
    name: 'no reconcile: what is held and runs nowhere is not looked for',
    seed: 6,
    breaks: ['every task ends', 'clients hear the end'],
    where: { kinds: ['lose_answers', 'cut_store', 'part_store'] },
    // Neither by checking the held tasks nor by repeating the claim.
    tampering: tasks((store) => ({
      held: async () => [],
      async claim(request) {
        const answer = await store.claim(request);
        return answer.outcome === 'held' ? { ...answer, by: 'somebody' } : answer;
      },
    })),
  },
  {
    name: 'release without compare: the first parent to end releases',
    seed: 3,
    breaks: ['dependencies first'],
    tampering: store('settle', (command, carryOut, model) => {
      for (const { id, verdict } of command.settlements) {
        if (verdict.do !== 'complete') continue;
        const run = id.split('.')[0];
        for (const { key } of model.dependents.get(id) ?? []) {
          const open = model.tasks.get(`${run}.${key}`)?.open;
          for (const other of [...(open ?? [])])
            if (`${run}.${other}` !== id && !other.startsWith('#')) open!.delete(other);
        }
      }
      return carryOut(command);
    }),
  },
  {
    name: 'fan-in by a counter: a settlement that comes twice counts twice',
    seed: 21,
    breaks: ['dependencies first'],
    where: { kinds: ['lose_answers', 'cut_store'], faults: 60, only: ['run'], workMs: [100] },
    tampering: counted,
  },
  {
    name: 'dependents released twice: whoever releases does not look who did',
    seed: 3,
    breaks: ['released once', 'one run per attempt', 'no stale write', 'attempts are bounded'],
    tampering: store('release', (command, carryOut, model) => {
      const answer = carryOut(command) as SettleAnswer;
      for (const record of model.tasks.values()) {
        if (record.state !== 'running' || record.attempt !== 1 || record.task.dependencies.length === 0) continue;
        model.held.get(record.holder!)?.delete(record.task.id);
        Object.assign(record, { state: 'ready', attempt: 0 });
        model.ready[record.task.priority].set(record.task.id, model.now);
      }
      return answer;
    }),
  },
  {
    name: 'requeue loop: what is not needed any more goes back to its queue',
    seed: 2,
    breaks: ['nothing is left'],
    // Not immediately, or it would loop without virtual time passing.
    tampering: deliveries((delivery, clock) =>
      settledBy(delivery, () => {
        clock.after(100, () => delivery.requeue());
        return 'sent';
      }),
    ),
  },
  {
    name: 'no polling: whoever misses a notice waits for ever',
    seed: 4,
    breaks: ['clients hear the end'],
    where: { kinds: ['lose_notices', 'store_away', 'cut_store', 'part_store'] },
    tampering: store('watch', (command, carryOut) => {
      const answer = carryOut(command);
      return answer === 'unknown' ? answer : 'pending';
    }),
  },
  {
    name: 'leases never end: an agent whose host is gone keeps its tasks',
    seed: 8,
    breaks: ['every task ends', 'clients hear the end'],
    where: { kinds: ['gone'] },
    tampering: ports(({ agents }) => ({
      agents: {
        ...agents,
        silent: async () => (await agents.silent()).filter(({ cause }) => cause !== 'lease_expired'),
        forget: async () => undefined,
      },
    })),
  },
  {
    name: 'a publish that was lost counts as confirmed',
    seed: 30,
    breaks: ['every task ends', 'clients hear the end'],
    where: { kinds: ['lose_publishes', 'part_broker', 'broker_away', 'alarm'] },
    tampering: ports(({ bus }) => ({
      bus: over(bus, {
        async publish(message) {
          void bus.publish(message).catch(() => undefined);
          if (bus.state !== 'ready') return;
        },
      }),
    })),
  },
  {
    name: 'a lost publish is never repeated and taken for done',
    seed: 31,
    breaks: ['every task ends', 'clients hear the end'],
    where: { kinds: ['kill', 'alarm', 'broker_away'] },
    tampering: ports(({ bus }) => ({
      bus: over(bus, {
        publish: async (message) => (bus.state === 'ready' ? bus.publish(message) : undefined),
      }),
    })),
  },
  {
    name: 'no limit of attempts: what fails is tried for ever',
    seed: 24,
    breaks: ['attempts are bounded'],
    tampering: store('settle', (command, carryOut) => {
      const settlements = command.settlements.map((settlement) =>
        settlement.verdict.do === 'die'
          ? { ...settlement, verdict: { do: 'retry' as const, afterMs: 10, error: settlement.verdict.error } }
          : settlement,
      );
      return carryOut({ ...command, settlements });
    }),
  },
  {
    name: 'retries are forgotten: no timer is ever due',
    seed: 13,
    breaks: ['every task ends', 'clients hear the end', 'nothing is left'],
    tampering: store('release', (command, carryOut, model) => {
      const timers = new Map(model.timers);
      model.timers.clear();
      const answer = carryOut(command);
      for (const [id, at] of timers) model.timers.set(id, at);
      return answer;
    }),
  },
  {
    name: 'deadlines are not looked at',
    seed: 32,
    breaks: ['no start past the deadline', 'every task ends'],
    tampering: () => ({
      store: (carryOut, model) => (command) => {
        if (command.do === 'overdue') return [];
        for (const record of model.tasks.values()) {
          const { deadlineAt: _, ...task } = record.task;
          if (command.do === 'claim') record.task = task;
        }
        return carryOut(command);
      },
    }),
  },
  {
    name: 'a cancelled task may still complete',
    seed: 5,
    where: { kinds: ['slow', 'lose_notices', 'part_store'], only: ['submit', 'cancel'], workMs: [1500] },
    breaks: ['one end', 'no stale write'],
    tampering: store('settle', (command, carryOut, model) => {
      for (const { id, holder } of command.settlements) {
        const record = model.tasks.get(id);
        if (record?.state !== 'cancelled' || record.token === 0) continue;
        record.state = 'running';
        record.holder = holder;
      }
      return carryOut(command);
    }),
  },
  {
    name: 'the dead are not buried',
    breaks: ['the dead have a letter', 'nothing is left'],
    tampering: store('reserveDeadLetters', (command, carryOut, model) => {
      carryOut(command);
      model.burying.clear();
      return [];
    }),
  },
  {
    name: 'an idempotency key is not looked at',
    seed: 16,
    where: { only: ['resubmit'] },
    breaks: ['stored once', 'one run per attempt', 'tokens grow', 'one end'],
    tampering: store('submit', (command, carryOut, model) => {
      const known = model.tasks.get(command.task.id);
      if (known !== undefined && command.digest !== 'adopted') {
        for (const index of [...model.ready, model.timers, model.deadlines]) index.delete(command.task.id);
        if (known.holder !== undefined) model.held.get(known.holder)?.delete(command.task.id);
        model.tasks.delete(command.task.id);
      }
      return carryOut(command);
    }),
  },
  {
    name: 'a slot leaks: a task that completes while nobody waits keeps it',
    where: { only: ['limit', 'limited'] },
    breaks: ['nothing is left'],
    tampering: store('settle', (command, carryOut, model) => {
      const ending = command.settlements.flatMap(({ id, verdict }) => {
        const { task } = model.tasks.get(id) ?? {};
        const holds = task?.limit !== undefined && model.using.get(task.limit)?.has(id) === true;
        return holds && verdict.do === 'complete' && !hasWaiting(model, task.limit) ? [task] : [];
      });
      const answer = carryOut(command);
      for (const { id, limit } of ending) {
        if (model.tasks.get(id)?.state !== 'completed') continue;
        model.using.set(limit!, (model.using.get(limit!) ?? new Set<string>()).add(id));
      }
      return answer;
    }),
  },
  {
    name: 'a letter of an earlier death counts: of a later one none is published',
    where: { only: ['submit', 'redrive'] },
    breaks: ['the dead have a letter'],
    tampering: store('reserveDeadLetters', (command, carryOut, model) => {
      for (const id of [...model.burying.keys()]) if (model.tasks.get(id)!.deaths > 1) model.burying.delete(id);
      return carryOut(command);
    }),
  },
  {
    name: 'slots are not counted: a limit lets everybody past',
    seed: 4,
    where: { only: ['limit', 'limited'], workMs: [1500] },
    breaks: ['limits hold'],
    tampering: store('submit', (command, carryOut, model) => {
      model.using.clear();
      return carryOut(command);
    }),
  },
  {
    name: 'a moment of a schedule is passed over and not counted',
    where: { only: ['schedule'] },
    breaks: ['no moment is lost'],
    tampering: store('fireSchedule', (command: Fire, carryOut) => {
      const { nextAt } = command.step;
      return carryOut(
        nextAt === undefined ? command : { ...command, step: { ...command.step, nextAt: nextAt + 3000 } },
      );
    }),
  },
  {
    name: 'a moment of a schedule is fired, and owed once more',
    where: { only: ['schedule'] },
    breaks: ['one task per moment'],
    tampering: owedTwice,
  },
  {
    name: 'a lost message with assigned tasks is not looked for',
    breaks: ['every task ends', 'clients hear the end'],
    tampering: ports(({ tasks, bus }) => ({
      tasks: { ...tasks, held: async () => [] },
      bus: over(bus, {
        send: (message, onSent) => (message.type === ASSIGNED ? onSent?.() : bus.send(message, onSent)),
      }),
    })),
  },
  {
    name: 'a task is declined twice, the second time when another agent has it',
    seed: 5,
    breaks: ['no stale write', 'one run per attempt'],
    tampering: () => declinedTwice(),
  },
  {
    name: 'an assigned task begins although it was given back',
    seed: 13,
    breaks: ['one run per attempt'],
    tampering: begunAnyway,
  },
  {
    name: 'a probe is granted to whoever asks',
    seed: 4,
    where: { only: ['ask'], kinds: ['slow'] },
    breaks: ['one probe'],
    tampering: () => ({
      breakers: (store) =>
        new Proxy(store, {
          get(target, name) {
            const value = target[name as keyof BreakerStore] as unknown;
            if (name !== 'probe') return typeof value === 'function' ? value.bind(target) : value;
            return async (...args: Parameters<BreakerStore['probe']>) => {
              const answer = await target.probe(...args);
              return answer.outcome === 'refused' ? { ...answer, outcome: 'granted' as const } : answer;
            };
          },
        }),
    }),
  },
];

/** The repetition comes later, and the store does not check who holds the task by then. */
const declinedTwice = (): Tampering => ({
  store: (carryOut, model) => (command) => {
    if (command.do !== 'settle') return carryOut(command);
    const settlements = command.settlements.map((settlement) => {
      const token = model.tasks.get(settlement.id)?.token ?? settlement.token;
      return settlement.verdict.do === 'decline' ? { ...settlement, token } : settlement;
    });
    return carryOut({ ...command, settlements });
  },
  ports: (given) => ({
    ...given,
    tasks: {
      ...given.tasks,
      settle(settlement) {
        if (settlement.verdict.do === 'decline')
          given.clock.after(300, () => void given.tasks.settle(settlement).catch(() => undefined));
        return given.tasks.settle(settlement);
      },
    },
  }),
});

/** Assignment messages arrive late, and the store confirms to each agent that it still holds its former tasks. */
function begunAnyway(): Tampering {
  const tokens = new Map<string, number>();
  return {
    store: (carryOut, model) => (command) => {
      const answer = carryOut(command);
      for (const [holder, ids] of model.held)
        for (const id of ids) tokens.set(`${holder} ${id}`, model.tasks.get(id)!.token);
      return answer;
    },
    ports: (given) => ({
      ...given,
      tasks: { ...given.tasks, token: async (id, holder) => tokens.get(`${holder} ${id}`) },
      bus: over(given.bus, {
        send(message, onSent) {
          if (message.type !== ASSIGNED) return given.bus.send(message, onSent);
          given.clock.after(12_000, () => given.bus.state === 'ready' && given.bus.send(message));
          onSent?.();
        },
      }),
    }),
  };
}

type Fire = Of<'fireSchedule'>;

/** The schedule does not advance, and the same occurrence gets a different task id. */
function owedTwice(): Tampering {
  return {
    store: (carryOut, model) => {
      const fired = new Set<string>();
      return (command) => {
        if (command.do !== 'fireSchedule' || command.task === undefined) return carryOut(command);
        const { name, moment, decidedOn } = command.step;
        const isAgain = fired.has(`${name} ${moment}`);
        const task = isAgain ? { ...command.task, id: `${command.task.id}-again` } : command.task;
        const answer = carryOut({ ...command, task });
        const record = model.schedules.get(name);
        if (isAgain || record === undefined || decidedOn === undefined) return answer;
        fired.add(`${name} ${moment}`);
        record.nextAt = decidedOn;
        delete record.lastTask;
        model.scheduleTurns.set(name, model.now);
        return answer;
      };
    },
  };
}

/** A counter replaces the set of open dependencies, so it is unknown which were counted. */
function counted(): Tampering {
  return {
    store: (carryOut, model) => {
      const children = new Map<string, string[]>();
      return (command) => {
        for (const record of model.tasks.values()) {
          for (const { key } of record.task.dependencies) {
            const parent = `${record.run}.${key}`;
            const known = children.get(parent) ?? [];
            if (!known.includes(record.task.id)) children.set(parent, [...known, record.task.id]);
          }
        }
        const answer = carryOut(command);
        if (command.do !== 'settle') return answer;
        command.settlements.forEach(({ id, verdict }, i) => {
          if (verdict.do !== 'complete' || (answer as { outcome: string }[])[i]!.outcome !== 'stale') return;
          for (const child of children.get(id) ?? []) {
            const record = model.tasks.get(child);
            const [any] = [...(record?.open ?? [])].filter((key) => !key.startsWith('#'));
            if (record?.state !== 'blocked' || any === undefined) continue;
            record.open.delete(any);
            if (record.open.size > 0) continue;
            record.state = 'ready';
            model.ready[record.task.priority].set(child, model.now);
          }
        });
        return answer;
      };
    },
  };
}
