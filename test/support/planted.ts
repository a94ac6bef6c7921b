// Injects drift for each audit rule. Each case needs its own task in a specific state.
import type { Redis } from 'ioredis';
import type { Keys } from '../../src/app/catalog.js';
import type { LimitStore } from '../../src/core/policies/limits/redis-store.js';
import type { RuleName } from '../../src/modules/views/audit/rules/invariants.js';
import { retry, type Stage } from './task-stage.js';

export interface Planted {
  readonly rule: RuleName;
  readonly what: string;
  /** The task that receives the drift, which is also the subject of the finding. */
  readonly subject: string;
  readonly redis: (redis: Redis, keys: Keys) => Promise<unknown>;
  /** Drift is repaired where that is safe. */
  readonly mended: boolean;
}

/** What stagePlanted() creates: a task in every state, a half-finished run, and a finished run. */
export const SUBJECTS = {
  ready: 'ready-1',
  confirmed: 'confirmed-1',
  /** Handed back, so it waits in the list of its capability. */
  listed: 'listed-1',
  scheduled: 'scheduled-1',
  retrying: 'retrying-1',
  running: 'running-1',
  approval: 'approval-1',
  completed: 'completed-1',
  deadlined: 'deadlined-1',
  /** At limit 'one' of concurrency 1: a holds its slot, b waits. */
  slotted: 'slotted-1',
  limited: 'limited-1',
  /** With order key 'k': the first completed, the second is ready, the third waits. */
  wasHead: 'was-head-1',
  head: 'head-1',
  behind: 'behind-1',
  /** a completed, b waits for c, c runs, d waits for b. */
  run: 'run-1',
  over: 'over-1',
  /** a completed, b ready. */
  half: 'half-1',
} as const;
const S = SUBJECTS;

const far = 4_000_000_000_000;

export const PLANTED: readonly Planted[] = [
  {
    rule: 'home',
    what: 'a ready task dropped from its ready set',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zrem(k.ready(2), S.ready),
  },
  {
    rule: 'home',
    what: 'a listed task that its list lacks',
    subject: S.listed,
    mended: true,
    redis: (r, k) => r.zrem(k.pickList('build'), S.listed),
  },
  {
    rule: 'home',
    what: 'a retrying task dropped from the timers',
    subject: S.retrying,
    mended: true,
    redis: (r, k) => r.zrem(k.timers, S.retrying),
  },
  {
    rule: 'home',
    what: 'a scheduled task with another time',
    subject: S.scheduled,
    mended: true,
    redis: (r, k) => r.zadd(k.timers, far, S.scheduled),
  },
  {
    rule: 'home',
    what: 'a running task its holder does not hold',
    subject: S.running,
    mended: true,
    redis: (r, k) => r.srem(k.held('ann-1'), S.running),
  },
  {
    rule: 'home',
    what: 'a blocked task that waits for nothing',
    subject: `${S.run}.b`,
    mended: true,
    redis: (r, k) => r.del(k.open(`${S.run}.b`)),
  },
  {
    rule: 'home',
    what: 'a task that lost the approval it waits for',
    subject: S.approval,
    mended: true,
    redis: (r, k) => r.del(k.open(S.approval)),
  },
  {
    rule: 'home',
    what: 'a dependent whose release was lost',
    subject: `${S.half}.b`,
    mended: true,
    redis: async (r, k) => {
      await r.hset(k.task(`${S.half}.b`), 's', 'blocked');
      await r.zrem(k.ready(2), `${S.half}.b`);
    },
  },
  {
    rule: 'elsewhere',
    what: 'a running task in the ready set',
    subject: S.running,
    mended: true,
    redis: (r, k) => r.zadd(k.ready(2), Date.now(), S.running),
  },
  {
    rule: 'elsewhere',
    what: 'a ready task in the set of another class too',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zadd(k.ready(0), far, S.ready),
  },
  {
    rule: 'elsewhere',
    what: 'a running task that another holds too',
    subject: S.running,
    mended: true,
    redis: (r, k) => r.sadd(k.held('ben-1'), S.running),
  },
  {
    rule: 'elsewhere',
    what: 'a completed task that waits for its time',
    subject: S.completed,
    mended: true,
    redis: (r, k) => r.zadd(k.timers, far, S.completed),
  },
  {
    rule: 'orphan',
    what: 'a deadline of nobody',
    subject: 'nobody-1',
    mended: true,
    redis: (r, k) => r.zadd(k.deadlines, far, 'nobody-1'),
  },
  {
    rule: 'record',
    what: 'a record that vanished',
    subject: `${S.run}.c`,
    mended: false,
    redis: (r, k) => r.del(k.task(`${S.run}.c`)),
  },
  {
    rule: 'body',
    what: 'a body that vanished',
    subject: S.ready,
    mended: false,
    redis: (r, k) => r.del(k.body(S.ready)),
  },
  {
    rule: 'outbox',
    what: 'a ready task put off for ever',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zadd(k.ready(2), far, S.ready),
  },
  {
    rule: 'edge',
    what: 'a dependent forgotten by what it waits for',
    subject: `${S.run}.b`,
    mended: true,
    redis: (r, k) => r.del(k.dependents(`${S.run}.c`)),
  },
  {
    rule: 'dependency',
    what: 'a dependency that is not stored',
    subject: `${S.run}.b`,
    mended: false,
    redis: (r, k) => r.sadd(k.open(`${S.run}.b`), 'zz'),
  },
  {
    rule: 'lease',
    what: 'a holder whose lease nobody watches',
    subject: S.running,
    mended: true,
    redis: (r, k) => r.zrem(k.instances, 'ann-1'),
  },
  {
    rule: 'deadline',
    what: 'a deadline dropped',
    subject: S.deadlined,
    mended: true,
    redis: (r, k) => r.zrem(k.deadlines, S.deadlined),
  },
  {
    rule: 'deadline',
    what: 'a deadline of a task that has none',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zadd(k.deadlines, far, S.ready),
  },
  {
    rule: 'outcome',
    what: 'an outcome that vanished',
    subject: S.completed,
    mended: false,
    redis: (r, k) => r.del(k.outcome(S.completed)),
  },
  {
    rule: 'releasing',
    what: 'a release that nobody goes on with',
    subject: `${S.run}.a`,
    mended: true,
    redis: (r, k) => r.rpush(k.dependents(`${S.run}.a`), 'f:b'),
  },
  {
    rule: 'retention',
    what: 'a live task that is about to be deleted',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zadd(k.retention, far, S.ready),
  },
  {
    rule: 'retention',
    what: 'a final task that is never deleted',
    subject: S.completed,
    mended: true,
    redis: (r, k) => r.zrem(k.retention, S.completed),
  },
  {
    rule: 'retention',
    what: 'a live run that is about to be deleted',
    subject: S.run,
    mended: true,
    redis: (r, k) => r.zadd(k.retention, far, S.run),
  },
  {
    rule: 'listing',
    what: 'a task no list has',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zrem(k.runs, S.ready),
  },
  {
    rule: 'listing',
    what: 'a run no list has',
    subject: S.run,
    mended: true,
    redis: (r, k) => r.zrem(k.runs, S.run),
  },
  {
    rule: 'burying',
    what: 'a dead letter of a task that lives',
    subject: S.ready,
    mended: true,
    redis: (r, k) => r.zadd(k.burying, far, S.ready),
  },
  {
    rule: 'order',
    what: 'a finished task at the head of its order key',
    subject: S.wasHead,
    mended: true,
    redis: (r, k) => r.zadd(k.orderQueue('k'), 1, S.wasHead),
  },
  {
    rule: 'order',
    what: 'a blocked task dropped from its order key',
    subject: S.behind,
    mended: true,
    redis: (r, k) => r.zrem(k.orderQueue('k'), S.behind),
  },
  {
    rule: 'order',
    what: 'an order key whose head is not stored',
    subject: S.behind,
    mended: true,
    redis: (r, k) => r.zadd(k.orderQueue('k'), 1, 'gone-1'),
  },
  {
    rule: 'unique',
    what: 'a unique key of a task that is over',
    subject: S.completed,
    mended: true,
    redis: (r, k) => r.hset(k.uniques, 'digest-1', S.completed),
  },
  {
    rule: 'unique',
    what: 'a unique key of nobody',
    subject: 'nobody-1',
    mended: true,
    redis: (r, k) => r.hset(k.uniques, 'digest-1', 'nobody-1'),
  },
  {
    rule: 'home',
    what: 'a limited task in no line',
    subject: S.limited,
    mended: true,
    redis: (r, k) => r.del(k.waiting(2, 'one', 'acme')),
  },
  {
    rule: 'elsewhere',
    what: 'a running task in a line',
    subject: S.slotted,
    mended: true,
    redis: (r, k) => r.zadd(k.waiting(2, 'one', 'acme'), far, S.slotted),
  },
  {
    rule: 'elsewhere',
    what: 'a limited task in the line of another tenant too',
    subject: S.limited,
    mended: true,
    redis: async (r, k) => {
      await r.zadd(k.waiting(1, 'one', 'bits'), far, S.limited);
      await r.zadd(k.turns(1, 'one'), 1, 'bits');
    },
  },
  {
    rule: 'orphan',
    what: 'a place in a line of nobody',
    subject: 'nobody-1',
    mended: true,
    redis: (r, k) => r.zadd(k.waiting(2, 'one', 'acme'), far, 'nobody-1'),
  },
  {
    rule: 'slot',
    what: 'a running task without its slot',
    subject: S.slotted,
    mended: true,
    redis: (r, k) => r.srem(k.using('one'), S.slotted),
  },
  {
    rule: 'slot',
    what: 'a slot of a task that is over',
    subject: S.completed,
    mended: true,
    redis: (r, k) => r.sadd(k.using('one'), S.completed),
  },
  {
    rule: 'orphan',
    what: 'a slot of nobody',
    subject: 'nobody-1',
    mended: true,
    redis: (r, k) => r.sadd(k.using('one'), 'nobody-1'),
  },
  {
    rule: 'turn',
    what: 'a tenant that waits without a turn',
    subject: S.limited,
    mended: true,
    redis: (r, k) => r.zrem(k.turns(2, 'one'), 'acme'),
  },
  {
    rule: 'admission',
    what: 'a limit with room that nobody looks at',
    subject: S.limited,
    mended: true,
    redis: (r, k) => r.hset(k.limit('one'), 'co', 2),
  },
  {
    rule: 'counts',
    what: 'a run that counts one too many',
    subject: S.run,
    mended: true,
    redis: (r, k) => r.hincrby(k.run(S.run), 'done', 1),
  },
  {
    rule: 'counts',
    what: 'a run that does not know that it is over',
    subject: S.over,
    mended: true,
    redis: async (r, k) => {
      await r.hset(k.run(S.over), 's', 'running');
      await r.zrem(k.retention, S.over);
    },
  },
  {
    rule: 'members',
    what: 'a member that is not stored',
    subject: S.run,
    mended: false,
    redis: (r, k) => r.rpush(k.members(S.run), 'zz'),
  },
];

/** Creates SUBJECTS. */
export async function stagePlanted(stage: Stage, limits: LimitStore): Promise<void> {
  const later = stage.world.now() + 3_600_000;
  for (const id of [S.ready, S.confirmed, S.listed, S.retrying, S.running, S.completed]) await stage.submit(id);
  await stage.submit(S.scheduled, { notBefore: later });
  const constraints = { requires_approval: true };
  await stage.submit(S.approval, { requiresApproval: true, body: JSON.stringify({ id: S.approval, constraints }) });
  await stage.submit(S.deadlined, { deadlineAt: later });
  await stage.submitRun(['a', 'c', 'b after c', 'd after b'], { run: S.run });
  await stage.submitRun(['a'], { run: S.over });
  await stage.submitRun(['a', 'b after a'], { run: S.half });
  await stage.store.dispatched([{ id: S.confirmed, priority: 2 }], 600_000);
  await stage.run(S.listed, { do: 'hand_back' });
  await stage.run(S.retrying, retry(3_600_000));
  await stage.complete(S.completed, `${S.run}.a`, `${S.over}.a`, `${S.half}.a`);
  for (const id of [S.running, `${S.run}.c`]) await stage.claim(id);
  for (const id of [S.wasHead, S.head, S.behind]) await stage.submit(id, { orderKey: 'k' });
  await stage.complete(S.wasHead);
  await limits.set('one', { concurrency: 1 });
  for (const id of [S.slotted, S.limited]) {
    await stage.submit(id, { limit: 'one', tenant: 'acme' });
    if (id === S.slotted) await stage.claim(id);
  }
}
