// The rules of admission, judged only by when handlers start and end.
import { STARTED_RUN } from '../../../src/core/tasks/rules/turns.js';
import { RECOVERY_MS } from './play.js';
import type { Job, Terms, Worker } from './scenario.js';
import { covers, type Period, type Run, type Trace, type Wait } from './trace.js';

export type Rule = 'concurrency' | 'rate' | 'exclusion' | 'stop' | 'idle' | 'starvation' | 'unfinished';

export interface Finding {
  readonly rule: Rule;
  readonly text: string;
}

export interface Tolerance {
  /** The time between the store's decision and the start of the handler. */
  readonly lagMs: number;
  /** How long a task may wait although everything that it needs is free. */
  readonly idleMs: number;
  /** The same, while one of its limits may keep capacity for a task that waits for something else. */
  readonly keptMs: number;
}

/**
 * On virtual time, messages take no time. An invitation holds a slot for 0.25 s, a handler that takes back a lent slot
 * for up to 1 s, and a manager needs up to 0.1 s for a limit and again for a lock.
 *
 * So that a task with several needs does not starve, a limit keeps capacity for it: for 5 s and more while it waits for
 * another limit or a lock, and for 1, 4, then 16 s while it waits for busy agents.
 */
export const VIRTUAL: Tolerance = { lagMs: 0, idleMs: 1500, keptMs: 17_000 };

/** By class, the most tasks of other classes that one agent or limit starts first: see docs/guides/priority.md. */
const CLASS_BOUNDS = [1, 62, 71, 90];
const TICK_MS = 100;
/** A deferred task returns up to this long after a breaker has closed, plus a quarter of its wait. */
const DEFERRAL_MS = 5000;

const keysOf = (job: Job): string[] => Object.keys(job.limits);
const needsOf = (job: Job): string[] => [...keysOf(job), ...(job.lock === undefined ? [] : [job.lock])];
/** A handler that resumes has kept its lock and its turn, and a pause lets it finish. */
const isStart = ({ phase }: Run): boolean => phase === 'starts';
const usesSlot = ({ phase }: Run): boolean => phase !== 'lends' && phase !== 'sleeps';
const holds = ({ job, phase }: Run, key: string): boolean =>
  key in job.limits && phase !== 'sleeps' && !(phase === 'lends' && job.shares.includes(key));
const overlaps = (period: Period, from: number, to: number): boolean => period.from <= to && from < period.to;
const nameOf = ({ job, from }: Run | Wait): string => `${job.name} at ${from}`;

const targetsOf = ({ name, capability, tenant, limits }: Job): string[] => [
  `task:${name}`,
  `queue:${capability}`,
  `capability:${capability}`,
  `tenant:${capability}:${tenant}`,
  ...Object.keys(limits).map((key) => `limit:${key}`),
];

/** The periods in which a key had the same terms, its own or those of its pattern. */
function termsOf({ definitions }: Trace, key: string): (Period & Terms)[] {
  const pattern = key.replace(/:.*/, ':*');
  const current = new Map<string, Terms | undefined>();
  const changes = definitions.filter((definition) => [key, pattern].includes(definition.key));
  return changes.map(({ at, key: changed, terms }, n) => {
    current.set(changed, terms);
    return {
      from: at,
      to: changes[n + 1]?.at ?? Number.POSITIVE_INFINITY,
      ...(current.get(key) ?? current.get(pattern)),
    };
  });
}

const allKeys = ({ lives }: Trace): string[] => [...new Set(lives.flatMap(({ job }) => keysOf(job)))];

function* concurrency(trace: Trace, { lagMs }: Tolerance): Iterable<string> {
  for (const key of allKeys(trace)) {
    const runs = trace.runs.filter((run) => holds(run, key));
    for (const { from, to, concurrency } of termsOf(trace, key))
      for (const run of runs) {
        const acquires =
          isStart(run) || run.phase === 'resumes' || (run.phase === 'continues' && run.job.shares.includes(key));
        if (concurrency === undefined || !acquires || run.from <= from + lagMs || run.from >= to - lagMs) continue;
        const running = runs.filter((other) => covers(other, run.from)).length;
        if (running > concurrency) yield `${nameOf(run)} is one of ${running} at ${key}, which allows ${concurrency}`;
      }
  }
}

/** A token bucket over the starts of one period. Yields each start with the tokens before and after it. */
function* bucket(trace: Trace, key: string, terms: Period & Terms, initial: number) {
  const { perSecond = 0, burst = perSecond } = terms;
  let [tokens, at] = [initial, terms.from];
  for (const run of trace.runs) {
    if (run.phase !== 'starts' || !(key in run.job.limits) || !covers(terms, run.from)) continue;
    const before = Math.min(burst, tokens + ((run.from - at) * perSecond) / 1000);
    [tokens, at] = [before - Math.min(run.job.limits[key]!, perSecond), run.from];
    yield { run, before, after: tokens };
  }
}

function* rate(trace: Trace, { lagMs }: Tolerance): Iterable<string> {
  for (const key of allKeys(trace))
    for (const terms of termsOf(trace, key)) {
      const { perSecond, burst = perSecond } = terms;
      if (perSecond === undefined || burst === undefined) continue;
      const certain = { ...terms, from: terms.from + lagMs + 1, to: terms.to - lagMs };
      for (const { run, before } of bucket(trace, key, certain, burst))
        if (before + ((lagMs + 1) * perSecond) / 1000 < Math.min(run.job.limits[key]!, burst))
          yield `${nameOf(run)} starts with ${before.toFixed(2)} tokens of ${key}`;
    }
}

function isBehind({ lives }: Trace, job: Job, at: number): boolean {
  if (job.orderKey === undefined) return false;
  // Each tenant has its own order keys.
  const sharesKey = (other: Job): boolean => other.orderKey === job.orderKey && other.tenant === job.tenant;
  const head = lives.find((life) => sharesKey(life.job) && covers(life, at));
  return head !== undefined && head.job !== job;
}

function* exclusion(trace: Trace): Iterable<string> {
  for (const run of trace.runs.filter(isStart)) {
    const { job, from } = run;
    if (isBehind(trace, job, from)) yield `${nameOf(run)} overtakes a task with its order key`;
    if (job.lock === undefined) continue;
    const holder = trace.runs.find((other) => other !== run && other.job.lock === job.lock && covers(other, from));
    if (holder !== undefined) yield `${nameOf(run)} starts while ${holder.job.name} holds its lock`;
  }
}

function* stop({ runs, stops }: Trace, { lagMs }: Tolerance): Iterable<string> {
  for (const run of runs.filter(isStart))
    for (const { target, from, to, isOptional } of stops)
      if (!isOptional && run.from > from + lagMs && run.from < to - lagMs && targetsOf(run.job).includes(target))
        yield `${nameOf(run)} starts although ${target} is stopped from ${from} to ${to}`;
}

/** The periods in which a rate certainly wastes tokens, since its bucket is full. */
function overflows(trace: Trace, key: string, terms: Period & Terms): Period[] {
  const { perSecond, burst = perSecond } = terms;
  if (perSecond === undefined || burst === undefined) return [terms];
  const fullAt = (at: number, tokens: number): number => at + ((burst - tokens) * 1000) / perSecond;
  const periods = [{ from: fullAt(terms.from, burst - perSecond), to: terms.to }];
  for (const { run, after } of bucket(trace, key, terms, burst - perSecond)) {
    periods.at(-1)!.to = run.from;
    periods.push({ from: fullAt(run.from, after), to: terms.to });
  }
  return periods;
}

/** Returns a function that lists the tasks for which everything was free throughout the tick that begins at a time. */
function startableIn(trace: Trace): (at: number) => { readonly all: Wait[]; readonly uncontested: Wait[] } {
  const limits = new Map(
    allKeys(trace).map((key) => {
      const terms = termsOf(trace, key);
      return [key, terms.map((each) => ({ ...each, overflows: overflows(trace, key, each) }))];
    }),
  );
  return (at) => {
    const end = at + TICK_MS;
    const lasts = (period: Period): boolean => period.from <= at && end < period.to;
    const running = trace.runs.filter((run) => overlaps(run, at - (run.hasCrashed ? RECOVERY_MS : 0), end));
    const stopped = new Set(trace.stops.filter((each) => overlaps(each, at, end)).map(({ target }) => target));
    const hasRoom = (key: string): boolean => {
      const terms = limits.get(key)!.findLast(({ from }) => from <= end);
      if (terms === undefined) return true;
      const used = running.filter((run) => holds(run, key)).length;
      return used < (terms.concurrency ?? Number.POSITIVE_INFINITY) && terms.overflows.some(lasts);
    };
    const free = new Set([...limits.keys()].filter(hasRoom));
    const onShift = trace.shifts.filter(lasts).map(({ worker }) => worker);
    const agents = onShift.filter(
      ({ id, slots }) => running.filter((run) => run.agent === id && usesSlot(run)).length < slots,
    );
    const hasAgent = ({ capability }: Job): boolean =>
      agents.some(({ id, capabilities }) => capabilities.includes(capability) && !stopped.has(`${capability}@${id}`));
    // An agent whose breaker for a tenant is open defers that tenant's tasks, even if another agent is free.
    const isDeferred = ({ capability, tenant }: Job): boolean =>
      trace.stops.some(
        (each) =>
          each.target.startsWith(`tenant:${capability}.`) &&
          each.target.endsWith(`:${tenant}`) &&
          overlaps(each, at - (each.to - each.from) / 4 - DEFERRAL_MS, end),
      );
    const isStopped = (job: Job): boolean => targetsOf(job).some((target) => stopped.has(target)) || isDeferred(job);
    const waiting = trace.waits.filter((wait) => overlaps(wait, at, end));
    // A full agent in push mode keeps the messages that it has prefetched.
    const prefetched = onShift
      .filter((w) => w.fetchMode === 'push' && !agents.includes(w))
      .flatMap((w) => w.capabilities);
    const all = waiting
      .filter(lasts)
      .filter(
        ({ job }) =>
          hasAgent(job) &&
          !prefetched.includes(job.capability) &&
          keysOf(job).every((key) => free.has(key)) &&
          !isStopped(job) &&
          !isBehind(trace, job, at) &&
          (job.lock === undefined || !running.some((other) => other.job.lock === job.lock)),
      );
    const mayKeep = (job: Job): boolean =>
      !isStopped(job) &&
      (job.lock !== undefined ||
        keysOf(job).length > 1 ||
        (!hasAgent(job) && onShift.some(({ capabilities }) => capabilities.includes(job.capability))));
    const kept = waiting.filter((wait) => !all.includes(wait) && mayKeep(wait.job)).flatMap(({ job }) => needsOf(job));
    return { all, uncontested: all.filter(({ job }) => !needsOf(job).some((key) => kept.includes(key))) };
  };
}

function* idle(trace: Trace, { idleMs, keptMs }: Tolerance): Iterable<string> {
  const startable = startableIn(trace);
  const ticks = Array.from({ length: Math.ceil(trace.endedAt / TICK_MS) }, (_, n) => startable(n * TICK_MS));
  yield* waitsLongerThan(
    idleMs,
    ticks.map(({ uncontested }) => uncontested),
  );
  yield* waitsLongerThan(
    keptMs,
    ticks.map(({ all }) => all),
  );
}

function* waitsLongerThan(ms: number, ticks: readonly Wait[][]): Iterable<string> {
  let since = new Map<Wait, number>();
  for (const [n, waits] of [...ticks, []].entries()) {
    const at = n * TICK_MS;
    const next = new Map(waits.map((wait) => [wait, since.get(wait) ?? at]));
    for (const [wait, from] of since)
      if (!next.has(wait) && at - from > ms)
        yield `${wait.job.name} could have started for ${at - from} ms from ${from}`;
    since = next;
  }
}

const isFull = ({ runs }: Trace, { id, slots }: Worker, at: number): boolean =>
  runs.filter((run) => run.agent === id && usesSlot(run) && covers(run, at)).length >= slots;

function isAlwaysLimited(trace: Trace, key: string): boolean {
  const limited = termsOf(trace, key).map((terms) => terms.concurrency ?? terms.perSecond);
  const isEarly = termsOf(trace, key).some(({ from }) => from < trace.lives[0]!.from);
  return isEarly && !limited.includes(undefined);
}

/**
 * Compares a waiting task with rivals that need exactly the same, so that each of their starts could have been its own.
 * A start in its class or for its tenant is a turn that they have had.
 * Tasks that were ready first are already in RabbitMQ or in an agent, which adds the window to each bound.
 */
function* starvation(trace: Trace): Iterable<string> {
  const needs = ({ capability, limits, lock, orderKey }: Job) => JSON.stringify([capability, limits, lock, orderKey]);
  const starts = trace.runs.filter(isStart);
  // A child takes the age of its parent, and a replayed task is new.
  const position = ({ name }: Job, at: number): number =>
    trace.lives.findLastIndex(({ job, from }) => from <= at && job.name === name.split('-')[0]);
  for (const wait of trace.waits) {
    const { job } = wait;
    if (job.orderKey !== undefined) continue;
    const workers = new Set(
      trace.shifts.map(({ worker }) => worker).filter((w) => w.capabilities.includes(job.capability)),
    );
    const window = Math.max(16, 2 * [...workers].reduce((sum, { slots }) => sum + slots, 0));
    const isLimited = keysOf(job).some((key) => isAlwaysLimited(trace, key));
    const ownBreakers = trace.stops.filter(({ target }) => target.startsWith('tenant:') && target.endsWith(job.tenant));
    // After every fourth failure, a task waits like a new one.
    const mayBeNew = starts.filter((run) => run.job.name === job.name && run.from < wait.from).length >= STARTED_RUN;
    const lastOlder = mayBeNew ? trace.lives.findLastIndex((life) => life.from <= wait.from) : -1;
    const passed = { classes: 0, tenants: 0, younger: 0 };
    for (const { job: rival, from, agent } of starts.filter((run) => covers(wait, run.from))) {
      if (ownBreakers.some((breaker) => overlaps(breaker, wait.from, from))) break;
      const [isOfClass, isOfTenant] = [rival.priority === job.priority, rival.tenant === job.tenant];
      if (isOfClass) passed.classes = 0;
      if (isOfClass && isOfTenant) passed.tenants = 0;
      if (needs(rival) !== needs(job)) continue;
      // Another agent in push mode may have prefetched the task, and order holds only within an agent then.
      if ([...workers].some((w) => w.id !== agent && w.fetchMode === 'push' && isFull(trace, w, from))) continue;
      if (!isOfClass) passed.classes += 1;
      else if (!isOfTenant) passed.tenants += 1;
      else if (position(rival, from) > Math.max(lastOlder, position(job, from))) passed.younger += 1;
      // Without a limit, a class has one queue in arrival order, and a retry joins its end.
      const excess =
        (passed.classes > CLASS_BOUNDS[job.priority]! * workers.size + window && 'of other classes') ||
        (isLimited && passed.tenants > 4 + window && 'of other tenants') ||
        (isLimited && passed.younger > window && 'that are younger');
      if (!excess) continue;
      yield `${nameOf(wait)} is overtaken by too many tasks ${excess} until ${from}`;
      break;
    }
  }
}

function* unfinished({ lives }: Trace): Iterable<string> {
  for (const life of lives) if (life.to === Number.POSITIVE_INFINITY) yield `${nameOf(life)} never ends`;
}

const RULES: Record<Rule, (trace: Trace, tolerance: Tolerance) => Iterable<string>> = {
  concurrency,
  rate,
  exclusion,
  stop,
  idle,
  starvation,
  unfinished,
};

/** The first violation of each rule. */
export function judge(trace: Trace, tolerance = VIRTUAL): Finding[] {
  return (Object.keys(RULES) as Rule[]).flatMap((rule) => {
    const [text] = RULES[rule](trace, tolerance);
    return text === undefined ? [] : [{ rule, text }];
  });
}
