// Draws a scenario for the admission property: limits, agents, batches of tasks, and what operators do meanwhile.
import { Chance } from '../../../src/interfaces/testing/simulation/seeded-random.js';

export const CAPABILITIES = ['read', 'write'] as const;
/** The capability of children, unless they have that of their parent. */
export const CHILD = 'help';
const TENANTS = ['acme', 'bits', 'core'] as const;
const SHARED_KEYS = ['model', 'search'] as const;
const PATTERN = 'customer:*';

export interface Terms {
  readonly concurrency?: number;
  readonly perSecond?: number;
  readonly burst?: number;
}

/** What a handler does after it has worked for `ms`. Failures and waits happen once per task. */
export type Behavior =
  | 'returns'
  | 'fails'
  | 'dies'
  | 'is throttled'
  | 'overruns its timeout'
  | 'sleeps'
  | 'awaits its own capability'
  | 'awaits a stranger'
  | 'awaits a child'
  | 'awaits a grandchild'
  | 'spends its budget';

export interface Job {
  readonly name: string;
  readonly at: number;
  readonly capability: string;
  readonly priority: number;
  readonly tenant: string;
  /** Weights by key. */
  readonly limits: Readonly<Record<string, number>>;
  readonly lock: string | undefined;
  readonly orderKey: string | undefined;
  readonly ms: number;
  readonly does: Behavior;
  /** The limits that its child shares with it. */
  readonly shares: readonly string[];
}

export interface Worker {
  readonly id: string;
  readonly capabilities: readonly string[];
  readonly slots: number;
  readonly fetchMode: 'pull' | 'push' | 'auto';
}

/** `ms`: how long it lasts. */
export type Action = { readonly at: number } & (
  | { readonly do: 'set'; readonly key: string; readonly terms: Terms | undefined }
  | { readonly do: 'cancel' | 'replay'; readonly job: string }
  | {
      readonly do: 'pause limit' | 'pause queue' | 'open breaker' | 'outage' | 'drain' | 'kill' | 'restart';
      readonly target: string;
      readonly ms: number;
    }
);

export interface Scenario {
  readonly seed: number;
  readonly workers: readonly Worker[];
  readonly jobs: readonly Job[];
  readonly actions: readonly Action[];
  /** A limit that all capabilities declare, so that tasks do not name it. */
  readonly declared?: string | undefined;
}

export interface Shape {
  /** The period in which tasks are submitted and operators act. */
  readonly spanMs: number;
  readonly batchSizes: readonly number[];
  readonly taskMs: readonly number[];
  readonly perSecond: readonly number[];
  readonly behaviors: readonly Behavior[];
  readonly actions: readonly Action['do'][];
}

export const FULL: Shape = {
  spanMs: 12_000,
  batchSizes: [1, 2, 4, 8, 12, 20],
  taskMs: [5, 50, 200, 600, 2500],
  perSecond: [3, 5, 10, 20],
  behaviors: [
    'fails',
    'dies',
    'is throttled',
    'overruns its timeout',
    'sleeps',
    'awaits its own capability',
    'awaits a stranger',
    'awaits a child',
    'awaits a grandchild',
    'spends its budget',
  ],
  actions: ['set', 'cancel', 'pause limit', 'pause queue', 'open breaker', 'outage', 'drain', 'kill', 'restart'],
};

/** When processes have started, and the limits are defined. */
const BEGIN_MS = 500;
/** More tasks than any starvation bound lets pass. */
const FLOOD = 180;

function drawTerms(chance: Chance, shape: Shape): Terms {
  const concurrency = chance.one([1, 2, 3, 6]);
  const perSecond = chance.one(shape.perSecond);
  const rate = { perSecond, ...(chance.hit(0.5) && { burst: chance.from(1, perSecond) }) };
  return chance.one([{ concurrency }, { concurrency }, rate, { concurrency, ...rate }]);
}

function drawBatch(chance: Chance, shape: Shape, name: string, declared: string | undefined): Job[] {
  const tenant = chance.one(TENANTS);
  const keys = [...SHARED_KEYS, `customer:${tenant}`].filter(
    (key) => chance.hit(key === 'model' ? 0.75 : 0.25) || key === declared,
  );
  const template = {
    capability: chance.one(CAPABILITIES),
    priority: chance.one([0, 1, 2, 2, 2, 3]),
    tenant,
    limits: Object.fromEntries(keys.map((key) => [key, chance.one([1, 1, 1, 3])])),
    lock: chance.hit(0.25) ? 'db:orders' : undefined,
    orderKey: chance.hit(0.12) ? chance.one(['chat-1', 'chat-2']) : undefined,
    ms: chance.one(shape.taskMs),
    shares: keys.slice(0, chance.from(1, 3)),
  };
  const [begin, gap] = [BEGIN_MS + chance.below(shape.spanMs / 2), chance.one([0, 0, shape.spanMs / 100])];
  const behavior = chance.one(shape.behaviors);
  const share = chance.one([0, 0.3, 1]);
  return Array.from({ length: chance.one(shape.batchSizes) }, (_, n) => ({
    ...template,
    name: `${name}${n}`,
    at: begin + n * gap,
    does: chance.hit(share) ? behavior : 'returns',
  }));
}

/** A backlog, and a few tasks of another class or tenant that arrive behind it with the same needs. */
function drawFlood(chance: Chance, like: Job): Job[] {
  const job = {
    ...like,
    orderKey: undefined,
    ms: 40,
    does: 'returns',
    priority: chance.below(3),
  } as const;
  const other = chance.hit(0.5)
    ? { priority: chance.from(job.priority + 1, 3) }
    : { tenant: TENANTS.find((tenant) => tenant !== job.tenant)! };
  return [
    ...Array.from({ length: FLOOD }, (_, n) => ({ ...job, name: `flood${n}` })),
    ...[0, 1].map((n) => ({ ...job, ...other, name: `late${n}`, at: job.at + 20 })),
  ];
}

function drawAction(chance: Chance, shape: Shape, jobs: readonly Job[], workers: readonly Worker[]): Action {
  const kind = chance.one(shape.actions);
  const at = BEGIN_MS + chance.below(shape.spanMs);
  const ms = Math.round(shape.spanMs * chance.one([0.1, 0.4, 1]));
  const job = chance.one(jobs);
  switch (kind) {
    case 'set':
      return {
        at,
        do: kind,
        key: chance.one([...SHARED_KEYS, PATTERN, `customer:${job.tenant}`]),
        terms: chance.hit(0.8) ? drawTerms(chance, shape) : undefined,
      };
    case 'cancel':
    case 'replay':
      return { at: job.at + chance.from(50, shape.spanMs / 4), do: kind, job: job.name };
    case 'pause limit':
      return { at, do: kind, target: chance.one(['model', ...Object.keys(job.limits)]), ms };
    case 'pause queue':
      return { at, do: kind, target: chance.one([job.capability, job.capability, CHILD]), ms };
    case 'outage':
      return { at, do: kind, target: job.capability, ms };
    case 'open breaker': {
      const target = chance.one([`capability:${job.capability}`, `tenant:${job.capability}:${job.tenant}`]);
      return { at, do: kind, target, ms };
    }
    default:
      // An agent that is killed before the first task is absent.
      return { at: chance.hit(0.25) ? BEGIN_MS - 100 : at, do: kind, target: chance.one(workers).id, ms };
  }
}

export function drawScenario(seed: number, shape = FULL): Scenario {
  const chance = Chance.of(seed, 'admission');
  const offers = chance.one([
    [CAPABILITIES],
    [['read'], ['write']],
    [CAPABILITIES, ['read']],
    [CAPABILITIES, CAPABILITIES],
  ]);
  const workers = offers.map((capabilities, n) => ({
    id: ['ann', 'ben'][n]!,
    capabilities: n === 0 || chance.hit(0.5) ? [...capabilities, CHILD] : capabilities,
    slots: chance.one([1, 2, 4, 8]),
    fetchMode: chance.one(['pull', 'push', 'auto'] as const),
  }));
  const declared = shape === FULL && chance.hit(0.25) ? SHARED_KEYS[0] : undefined;
  const jobs = [...'abcdefg'].slice(0, chance.from(3, 7)).flatMap((name) => drawBatch(chance, shape, name, declared));
  if (shape === FULL && chance.hit(0.2)) jobs.push(...drawFlood(chance, jobs[0]!));
  const definitions = [...SHARED_KEYS, PATTERN]
    .filter(() => chance.hit(0.85))
    .map((key): Action => ({ at: BEGIN_MS - 200, do: 'set', key, terms: drawTerms(chance, shape) }));
  const drawn = Array.from({ length: chance.from(1, 7) }, () => drawAction(chance, shape, jobs, workers));
  // Two periods for one target would end each other.
  const actions = drawn.filter(
    (action, n) => !('target' in action && drawn.slice(0, n).some((a) => 'target' in a && a.target === action.target)),
  );
  const replays = jobs
    .filter((job) => job.does === 'dies' && job.orderKey === undefined)
    .map((job): Action => ({ at: job.at + chance.below(shape.spanMs), do: 'replay', job: job.name }));
  return { seed, workers, jobs, declared, actions: [...definitions, ...actions, ...replays] };
}
