// Mutants: the product with one injected bug each, through its ports or the text of its Lua scripts. The checker must catch all of
// them, which shows that it can fail. They exist only here; no product flag enables one.

import type { Ports } from '../../src/app/instance.js';
import type { Delivery } from '../../src/base/bus/port.js';
import type { Clock } from '../../src/base/time/clock.js';
import type { Tampering } from '../../src/interfaces/testing/simulation/simulate.js';
import { withMethods } from '../support/embedded.js';
import type { PlanChoice } from './plan.js';
import { inLua, inTaskStore } from './tampering.js';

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

const lua =
  (...edit: Parameters<typeof inLua>) =>
  () =>
    inLua(...edit);

const tasks = (change: Parameters<typeof inTaskStore>[0]) => () => inTaskStore(change);

function ports(change: (ports: Ports) => Partial<Ports>): () => Tampering {
  return () => ({ ports: (given) => ({ ...given, ...change(given) }) });
}

/** Alters the deliveries of every consumer and get. */
function deliveries(change: (delivery: Delivery, clock: Clock) => Delivery): () => Tampering {
  return ports(({ bus, clock }) => ({
    bus: withMethods(bus, {
      consume: (queue, options, onDelivery) =>
        bus.consume(queue, options, (delivery) => onDelivery(change(delivery, clock))),
      async get(queue) {
        const pulled = await bus.get(queue);
        return pulled === undefined ? undefined : Object.assign(change(pulled, clock), { behind: pulled.behind });
      },
    }),
  }));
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

const TOKEN_DIFFERS = 'task.token ~= settlement.token';
const IS_READY = "local is_ready = task.state == 'ready'";

const makeReady = (id: string): string => `
  redis.call('HSET', KEY.task(${id}), TASK.state, 'ready', TASK.attempt, 0)
  redis.call('ZADD', KEY.ready(redis.call('HGET', KEY.task(${id}), TASK.priority)), now, ${id})`;

/** A counter replaces the set of open dependencies, so it is unknown which were counted. */
const COUNT_AGAIN = `
  local run, key = split(id)
  for _, member in ipairs(verdict == 'complete' and redis.call('LRANGE', KEY.members(run), 0, -1) or {}) do
    local child = run .. '.' .. member
    for _, edge in ipairs(redis.call('LRANGE', KEY.after(child), 0, -1)) do
      local counts = string.sub(edge, 3) == key and redis.call('HGET', KEY.task(child), TASK.state) == 'blocked'
      if counts and redis.call('SPOP', KEY.open(child)) and redis.call('EXISTS', KEY.open(child)) == 0 then
        ${makeReady('child')}
      end
    end
  end`;

const RELEASE_AGAIN = `
  for _, other in ipairs(redis.call('SMEMBERS', KEY.held(task.holder))) do
    local is_first = redis.call('HGET', KEY.task(other), TASK.state) == 'running'
      and redis.call('HGET', KEY.task(other), TASK.attempt) == '1'
    if is_first and redis.call('EXISTS', KEY.after(other)) == 1 then
      redis.call('SREM', KEY.held(task.holder), other)
      ${makeReady('other')}
    end
  end`;

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'no outbox: what was stored and not published is never published',
    seed: 13,
    breaks: ['every task ends', 'clients hear the end'],
    tampering: lua('deliver/due', [`'-inf', now, 'WITHSCORES', 'LIMIT'`, `'-inf', 0, 'WITHSCORES', 'LIMIT'`]),
  },
  {
    name: 'no fence: a settlement counts whatever its token is',
    seed: 13,
    breaks: ['no stale write'],
    // A zombie must resume while the next attempt is running.
    where: { kinds: ['pause', 'part_store'], faults: 30, workMs: [8000], only: ['submit'] },
    tampering: lua('settle', [TOKEN_DIFFERS, `false`]),
  },
  {
    name: 'no check at the claim: what runs is granted again',
    where: { kinds: ['duplicate', 'cut_broker'], faults: 30, workMs: [1500] },
    breaks: [
      'one run per attempt',
      'no stale write',
      'attempts are bounded',
      'released once',
      'every task ends',
      'nothing is left',
    ],
    tampering: lua('claim', [
      IS_READY,
      `if task.state == 'running' then
         redis.call('SREM', KEY.held(task.holder), id)
         task.state = 'ready'
       end
       ${IS_READY}`,
    ]),
  },
  {
    name: 'no check at the claim: what has ended is granted again',
    seed: 11,
    breaks: ['one end'],
    tampering: lua('claim', [IS_READY, `if task.state == 'completed' then task.state = 'ready' end ${IS_READY}`]),
  },
  {
    name: 'plain counters as tokens: a store that was rewound gives one twice',
    seed: 28,
    breaks: ['tokens grow', 'one run per attempt'],
    where: { rewind: true },
    tampering: lua('*', [`math.max((tonumber(task.token) or 0) + 1, now_us)`, `(tonumber(task.token) or 0) + 1`]),
  },
  {
    name: 'ack before commit: the message is gone before the attempt is recorded',
    seed: 4,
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
    tampering: lua('rescue', [`(lease_ms and pop_unlisted or pop_any)()`, `{}, false`]),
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
    tampering: lua('*', [`open_count[child] and open_count[child] - removed or redis.call('SCARD', open)`, `0`]),
  },
  {
    name: 'fan-in by a counter: a settlement that comes twice counts twice',
    seed: 2,
    breaks: ['dependencies first'],
    where: { only: ['run'] },
    tampering: () => ({
      ...inLua('settle', [`then return 'stale' end`, `then ${COUNT_AGAIN} return 'stale' end`]),
      // As after a lost response.
      ...inTaskStore((store) => ({
        settle: (settlement) => store.settle(settlement).finally(() => store.settle(settlement)),
      })),
    }),
  },
  {
    name: 'dependents released twice: whoever releases does not look who did',
    seed: 3,
    where: { only: ['run'] },
    breaks: ['released once', 'one run per attempt', 'no stale write', 'attempts are bounded'],
    tampering: lua('settle', ['changes.holder = task.holder', `${RELEASE_AGAIN} changes.holder = task.holder`]),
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
    breaks: ['clients hear the end'],
    where: { kinds: ['lose_notices'], faults: 30 },
    tampering: lua(
      'watch',
      [`if outcome then return { 'final', outcome } end`, ``],
      [`if state == 'completed' or state == 'failed' then`, `if false then`],
    ),
  },
  {
    name: 'leases never end: an agent whose host is gone keeps its tasks',
    breaks: ['every task ends', 'clients hear the end'],
    where: { kinds: ['gone'] },
    tampering: ports(({ agents }) => ({
      agents: withMethods(agents, {
        silent: async () => (await agents.silent()).filter(({ cause }) => cause !== 'lease_expired'),
        forget: async () => undefined,
      }),
    })),
  },
  {
    name: 'a publish that was lost counts as confirmed',
    seed: 30,
    breaks: ['every task ends', 'clients hear the end'],
    where: { kinds: ['lose_publishes', 'part_broker', 'broker_away', 'alarm'] },
    tampering: ports(({ bus }) => ({
      bus: withMethods(bus, {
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
      bus: withMethods(bus, {
        publish: async (message) => (bus.state === 'ready' ? bus.publish(message) : undefined),
      }),
    })),
  },
  {
    name: 'no limit of attempts: what fails is tried for ever',
    seed: 24,
    breaks: ['attempts are bounded'],
    tampering: lua('settle', [
      `local carry_out =`,
      `if verdict == 'die' then verdict, settlement.delay_ms = 'retry', 10 end local carry_out =`,
    ]),
  },
  {
    name: 'retries are forgotten: no timer is ever due',
    seed: 13,
    breaks: ['every task ends', 'clients hear the end', 'nothing is left'],
    tampering: lua('release', [`timers, '-inf', now, 'LIMIT'`, `timers, '-inf', 0, 'LIMIT'`]),
  },
  {
    name: 'deadlines are not looked at',
    seed: 32,
    breaks: ['no start past the deadline', 'every task ends'],
    tampering: () => ({
      ...inLua('*', ['return deadline and tonumber(deadline) <= now', 'return false']),
      ...inTaskStore(() => ({ overdue: async () => [] })),
    }),
  },
  {
    name: 'a cancelled task may still complete',
    seed: 8,
    where: { kinds: ['lose_notices'], faults: 30, only: ['submit', 'cancel'], workMs: [1500] },
    breaks: ['one end', 'no stale write'],
    tampering: lua('settle', [
      `if task.state ~= 'running' or task.token`,
      `if task.state ~= 'running' and task.state ~= 'cancelled' or task.token`,
    ]),
  },
  {
    name: 'the dead are not buried',
    seed: 4,
    breaks: ['the dead have a letter', 'nothing is left'],
    tampering: lua('reserve-dead-letters', [`if task.state == 'dead' then`, `if false then`]),
  },
  {
    name: 'an idempotency key is not looked at',
    seed: 16,
    where: { only: ['resubmit'] },
    breaks: ['stored once', 'one run per attempt', 'tokens grow', 'one end'],
    tampering: lua('submit', [
      `redis.call('SET', KEY.body(id), submission.body, 'NX')`,
      `(redis.call('DEL', KEY.task(id), KEY.outcome(id)) and redis.call('SET', KEY.body(id), submission.body))`,
    ]),
  },
  {
    name: 'a slot leaks: a task that completes while nobody waits keeps it',
    seed: 2,
    where: { only: ['limit', 'limited'] },
    breaks: ['nothing is left'],
    tampering: lua('settle', [
      `if redis.call('SREM', KEY.using(key), id) == 0 then`,
      `if redis.call('EXISTS', KEY.turns(2, key)) == 0 or redis.call('SREM', KEY.using(key), id) == 0 then`,
    ]),
  },
  {
    name: 'a letter of an earlier death counts: of a later one none is published',
    seed: 2,
    where: { only: ['submit', 'redrive'] },
    breaks: ['the dead have a letter'],
    tampering: lua('reserve-dead-letters', [
      `if task.state == 'dead' then`,
      `if task.state == 'dead' and task.deaths == '1' then`,
    ]),
  },
  {
    name: 'slots are not counted: a limit lets everybody past',
    seed: 4,
    where: { only: ['limit', 'limited'], workMs: [1500] },
    breaks: ['limits hold'],
    tampering: lua('*', [`limit.concurrency - slots_used[key]`, `limit.concurrency`]),
  },
  {
    name: 'a moment of a schedule is passed over and not counted',
    where: { only: ['schedule'] },
    breaks: ['no moment is lost'],
    tampering: lua('schedule-fire', [`key, SCHEDULE.next_at, next_at)`, `key, SCHEDULE.next_at, next_at + 3000)`]),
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
    tampering: ports(({ tasks }) => ({
      tasks: {
        ...tasks,
        held: async () => [],
        onAssigned: (instance, _listener, onMissed) => tasks.onAssigned(instance, () => undefined, onMissed),
      },
    })),
  },
  {
    name: 'a task is declined twice, the second time when another agent has it',
    seed: 5,
    breaks: ['no stale write', 'one run per attempt'],
    tampering: declinedTwice,
  },
  {
    name: 'an assigned task begins although it was given back',
    seed: 13,
    breaks: ['one run per attempt'],
    tampering: begunAnyway,
  },
  {
    name: 'a probe is granted to whoever asks',
    seed: 5,
    where: { only: ['ask'], kinds: ['slow'] },
    breaks: ['one probe'],
    tampering: lua('probe', [`if not is_mine and not (free and now >= free) then`, `if false then`]),
  },
];

/** The repetition comes later, and the store does not check who holds the task by then. */
function declinedTwice(): Tampering {
  return {
    ...inLua('settle', [TOKEN_DIFFERS, `verdict ~= 'decline' and ${TOKEN_DIFFERS}`]),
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
  };
}

/** Assignment messages arrive late, and the store confirms to each agent that it still holds its former tasks. */
function begunAnyway(): Tampering {
  const tokens = new Map<string, number>();
  return {
    ports: (given) => ({
      ...given,
      tasks: {
        ...given.tasks,
        settle(settlement) {
          tokens.set(`${settlement.holder} ${settlement.id}`, settlement.token);
          return given.tasks.settle(settlement);
        },
        token: async (id, holder) => tokens.get(`${holder} ${id}`) ?? given.tasks.token(id, holder),
        onAssigned: (instance, listener, onMissed) =>
          given.tasks.onAssigned(instance, (task) => given.clock.after(12_000, () => listener(task)), onMissed),
      },
    }),
  };
}

/** The schedule does not advance, and the same occurrence gets a different task id. */
function owedTwice(): Tampering {
  const accept = 'local outcome = accept(decode_submission(id';
  const advance = "advance(skipped)\n  return { 'fired', outcome }";
  return inLua(
    'schedule-fire',
    [
      accept,
      `local is_again = redis.call('HGET', key, SCHEDULE.last_at) == moment ${accept} .. (is_again and '-again' or '')`,
    ],
    [
      advance,
      `if is_again then advance(skipped) else redis.call('HDEL', key, SCHEDULE.last_task) end return { 'fired', outcome }`,
    ],
  );
}
