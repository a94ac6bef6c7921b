// For each row of the manual's table: a use of the option, and its effect.
import { type Fields, type Stage, WAIT_MS } from './stage.js';

export interface Probe {
  /** The option. A function may also prepare the stage. */
  readonly set: Fields | ((stage: Stage) => Promise<Fields>);
  /** Other fields that the task needs to show the effect. */
  readonly given?: Fields;
  /** Matches Stage.observe(). Absent if no entrance takes the option. */
  readonly effect?: Fields;
}

const slow = { parameters: { ms: WAIT_MS }, retry: { max_attempts: 1 } };
const waited = { status: 'completed', waited: true };
const missedDeadline = { status: 'dead', reason: 'deadline' };

const behindLimit = (limit: unknown) => async (stage: Stage) => {
  await stage.client.limits.set('api', { concurrency: 1 });
  await stage.occupy({ limits: ['api'] });
  return { limits: [limit] };
};

export const PROBES: Record<string, Probe> = {
  capability: { set: { capability: 'other' }, effect: { status: 'completed', capability: 'other' } },
  parameters: { set: { parameters: { n: 1 } }, effect: { input: { n: 1 } } },
  priority: { set: { priority: 'critical' }, effect: { status: 'completed', priority: 'P0' } },
  'constraints.timeout': {
    set: { constraints: { timeout: 1 } },
    given: slow,
    effect: { status: 'dead', reason: 'timeout' },
  },
  'constraints.requires_approval': {
    set: { constraints: { requires_approval: true } },
    effect: { status: 'blocked', tasksStarted: 0 },
  },
  'constraints.risk': {
    async set({ client }) {
      await client.autonomy.allow('work', { risk: 0.3, trusts_submitters: true });
      return { constraints: { requires_approval: true, risk: 0.1 } };
    },
    given: { constraints: { requires_approval: true } },
    effect: { status: 'completed' },
  },
  retry: {
    set: { retry: { max_attempts: 2, base_ms: 1 } },
    given: { parameters: { fails: true } },
    effect: { status: 'dead', attempt: 2 },
  },
  assigned_to: {
    async set(stage) {
      await stage.join('bob');
      return { assigned_to: 'bob' };
    },
    effect: { assigned_to: 'bob', by: 'bob' },
  },
  requires: { set: { requires: ['gpu'] }, effect: { requires: ['gpu'], tasksStarted: 0 } },
  route: { set: { route: 'least-connections' }, effect: { status: 'completed', route: 'least-connections' } },
  tenant: { set: { tenant: 'acme' }, effect: { status: 'completed', tenant: 'acme' } },
  order_key: { set: (stage) => stage.occupy({ orderKey: 'k' }).then(() => ({ order_key: 'k' })), effect: waited },
  locks: { set: (stage) => stage.occupy({ locks: ['db:1'] }).then(() => ({ locks: ['db:1'] })), effect: waited },
  limits: { set: behindLimit('api=3'), effect: { ...waited, weights: { api: 3 } } },
  'limits as objects': { set: behindLimit({ key: 'api', weight: 3 }), effect: { ...waited, weights: { api: 3 } } },
  delay_ms: { set: { delay_ms: WAIT_MS }, effect: waited },
  not_before: { set: async (stage) => ({ not_before: stage.timeIn(WAIT_MS) }), effect: waited },
  deadline_ms: { set: { deadline_ms: 1000 }, given: slow, effect: missedDeadline },
  deadline_at: { set: async (stage) => ({ deadline_at: stage.timeIn(1000) }), given: slow, effect: missedDeadline },
  expiration_ms: {
    set: (stage) => stage.occupy({ orderKey: 'k' }).then(() => ({ expiration_ms: 500 })),
    given: { order_key: 'k' },
    effect: { status: 'dead', error: { code: 'EXPIRED' }, attempt: 0 },
  },
  budget: {
    set: { budget: { usd: 1 } },
    given: { parameters: { usd: 2 } },
    effect: { status: 'dead', error: { code: 'BUDGET_SPENT' } },
  },
  on_budget_spent: {
    set: { on_budget_spent: 'ask' },
    given: { parameters: { usd: 2 }, budget: { usd: 1 } },
    effect: { status: 'suspended' },
  },
  labels: { set: { labels: { team: 'a' } }, effect: { status: 'completed', labels: { team: 'a' } } },
  id: { set: { id: 'chosen' }, effect: { status: 'completed', id: 'chosen' } },
  idempotency_key: {
    set: (stage) => stage.occupy({ idempotencyKey: 'k' }).then(() => ({ idempotency_key: 'k' })),
    given: { parameters: { ms: WAIT_MS } },
    effect: { tasksStarted: 1 },
  },
  unique: {
    set: (stage) => stage.occupy({ unique: { key: 'k' } }).then(() => ({ unique: { key: 'k' } })),
    effect: { status: 'completed', tasksStarted: 1 },
  },
  after: { set: { after: ['first'] }, effect: { reason: 'dependency_failed' } },
  key: { set: { key: 'second' }, given: { after: ['first'] }, effect: { key: 'second' } },
  on_failure: { set: { on_failure: 'continue' }, given: { after: ['first'] }, effect: waited },
  dependencies: {
    async set(stage) {
      const earlier = await stage.occupy({}, 0);
      await stage.observe(earlier);
      return { dependencies: { earlier } };
    },
    effect: { received: { earlier: 'done' } },
  },
  parent: {
    set: async (stage) => ({ parent: await stage.occupy({ labels: { from: 'parent' } }) }),
    effect: { status: 'completed', labels: { from: 'parent' } },
  },
  step: { set: { step: 'draft' }, effect: { status: 'completed', step: 'draft' } },
  detached: { set: { detached: true }, effect: { status: 'completed', detached: true } },
  callback_url: { set: { callback_url: 'https://example.invalid/done' } },
};
