// Learns which agents perform best for a capability, and whether preferring them beats least-load routing. Pure
// functions. Reliability comes first: speed is compared only between agents that fail about equally often.
//
// Whether or not learned routing is in use, some attempts go to the preferred agent and some to another. The split
// depends on load and chance, not on the task, so the two groups are comparable.

import type { Routing, RoutingMode } from './contract.js';

/** The percentage of tasks to route by cost, and the cost of a task at each agent. */
export interface Learned {
  readonly share: number | 'off';
  readonly costs: ReadonlyMap<string, number>;
  /** Applies instead to the tasks that have this label. Those with another value are routed by load. */
  readonly byLabel?: { readonly label: string; readonly values: ReadonlyMap<string, Omit<Learned, 'byLabel'>> };
}

/** The attempts an agent needs before it can be preferred. */
const MIN_AGENT_ATTEMPTS = 5;
/** The attempts each group needs before learned routing is enabled, and before it is disabled. */
const MIN_ATTEMPTS_TO_ENABLE = 50;
const MIN_ATTEMPTS_TO_DISABLE = 20;
/** The sums of a group, and of an agent, are halved at these counts so that recent attempts weigh more. */
const MAX_COMPARED = 400;
const MAX_OF_AGENT = 100;
/** A failure costs as much as 2^2 = 4 times the usual duration. */
const FAILURE = 2;
/** Learned choices must be faster by a factor of 2^0.15 = 1.11. */
const MIN_GAIN = 0.15;
/** The gain must also be at least this many standard errors. */
const MIN_STANDARD_ERRORS = 2;
/** Shares of failed attempts that differ by no more than this are similar. */
const SIMILAR_FAILURES = 0.02;
/**
 * The standard errors by which shares of failures must differ. A suspicion suffices to distrust speed, whereas moving
 * tasks to a slower agent needs proof.
 */
const SUSPECTED = 1.5;
const PROVEN = 3;
/** The percentage of tasks sent to the preferred agent. The rest keep the comparison and the statistics current. */
export const SHARE = 80;

/**
 * Sums over attempts. `cost`: log2 of each cost in ms. `squares`: its square. `log`: log2 of the ms of each success.
 */
export interface Sums {
  readonly n: number;
  readonly ok: number;
  readonly log: number;
  readonly cost: number;
  readonly squares: number;
}

export interface RoutingStats {
  readonly used: boolean;
  /** The time of the latest outcome, in ms since 1970. */
  readonly at: number;
  readonly agents: Readonly<Record<string, Sums>>;
  readonly learned: Sums;
  readonly others: Sums;
  /** The tasks that have the label of `routeBy` count here instead, in a comparison per value. The latest is last. */
  readonly byLabel?:
    | { readonly label: string; readonly values: readonly (readonly [string, RoutingStats])[] }
    | undefined;
}

const NOTHING: Sums = { n: 0, ok: 0, log: 0, cost: 0, squares: 0 };
export const EMPTY_STATS: RoutingStats = { used: false, at: 0, agents: {}, learned: NOTHING, others: NOTHING };
/** The least recently used agents are evicted. */
const MAX_AGENTS = 200;
/** So are the values of a label. */
const MAX_VALUES = 32;

export interface Outcome {
  readonly agent: string;
  /** The preferred agent. undefined if no agent had enough attempts. */
  readonly cheapest?: string;
  /** The duration. undefined if the attempt failed. */
  readonly ms?: number;
  readonly at: number;
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

/** Another label discards what was learned by the values of the earlier one. */
export const withLabel = (stats: RoutingStats, label: string | undefined): RoutingStats =>
  label === stats.byLabel?.label
    ? stats
    : { ...stats, byLabel: label === undefined ? undefined : { label, values: [] } };

/** Every comparison of a capability. `label`, such as 'language=go', is unset for the tasks that lack the label. */
export function comparisonsOf(stats: RoutingStats): { readonly label?: string; readonly stats: RoutingStats }[] {
  const { label, values = [] } = stats.byLabel ?? {};
  return [{ stats }, ...values.map(([value, own]) => ({ label: `${label}=${value}`, stats: own }))];
}

export function mapComparisons(stats: RoutingStats, map: (one: RoutingStats) => RoutingStats): RoutingStats {
  const { byLabel } = stats;
  if (byLabel === undefined) return map(stats);
  return { ...map(stats), byLabel: { ...byLabel, values: byLabel.values.map(([value, own]) => [value, map(own)]) } };
}

export function learnOutcome(stats: RoutingStats, outcome: Outcome): RoutingStats {
  const { byLabel } = stats;
  const { labels = {}, at } = outcome;
  if (byLabel === undefined || !Object.hasOwn(labels, byLabel.label)) return addOutcome(stats, outcome);
  const value = labels[byLabel.label]!;
  const values = new Map(byLabel.values);
  const own = addOutcome(values.get(value) ?? EMPTY_STATS, outcome);
  values.delete(value);
  return { ...stats, at, byLabel: { ...byLabel, values: [...values.set(value, own)].slice(-MAX_VALUES) } };
}

function addOutcome(stats: RoutingStats, { agent, cheapest, ms, at }: Outcome): RoutingStats {
  const { [agent]: own = NOTHING, ...others } = stats.agents;
  const usual = usualOf(stats);
  const add = (sums: Sums, max = MAX_COMPARED): Sums => addTo(sums.n < max ? sums : halved(sums), ms, usual);
  const agents = Object.fromEntries(
    [...Object.entries(others), [agent, add(own, MAX_OF_AGENT)] as const].slice(-MAX_AGENTS),
  );
  const next = { ...stats, at, agents };
  if (cheapest === undefined) return next;
  return cheapest === agent ? { ...next, learned: add(stats.learned) } : { ...next, others: add(stats.others) };
}

function addTo({ n, ok, log, cost, squares }: Sums, ms: number | undefined, usual: number): Sums {
  const took = ms === undefined ? 0 : Math.log2(Math.max(1, ms));
  const costs = ms === undefined ? usual + FAILURE : took;
  return {
    n: n + 1,
    ok: ok + (ms === undefined ? 0 : 1),
    log: log + took,
    cost: cost + costs,
    squares: squares + costs ** 2,
  };
}

const halved = ({ n, ok, log, cost, squares }: Sums): Sums => ({
  n: n / 2,
  ok: ok / 2,
  log: log / 2,
  cost: cost / 2,
  squares: squares / 2,
});

/** log2 of the typical duration in ms of a successful attempt, across all agents. */
function usualOf({ agents }: RoutingStats): number {
  const all = Object.values(agents);
  const ok = all.reduce((sum, one) => sum + one.ok, 0);
  return ok === 0 ? 0 : all.reduce((sum, one) => sum + one.log, 0) / ok;
}

/** Whether `one` fails more often than `other`, by more than this many standard errors. */
function failsMore(one: Sums, other: Sums, standardErrors: number): boolean {
  const pooled = (one.ok + other.ok) / (one.n + other.n);
  const error = Math.sqrt(pooled * (1 - pooled) * (1 / one.n + 1 / other.n));
  return other.ok / other.n - one.ok / one.n > Math.max(SIMILAR_FAILURES, standardErrors * error);
}

/** The cost of a task in ms, for each agent that may be preferred: it has enough attempts, and none is more reliable. */
export function costsOf({ agents }: RoutingStats): ReadonlyMap<string, number> {
  const known = Object.entries(agents).filter(([, { n }]) => n >= MIN_AGENT_ATTEMPTS);
  const reliable = known.filter(([, own]) => !known.some(([, other]) => failsMore(own, other, SUSPECTED)));
  return new Map(reliable.map(([agent, { n, cost }]) => [agent, Math.round(2 ** (cost / n) * 1000) / 1000]));
}

/** What the registry routes by. */
export function learnedOf(stats: RoutingStats): Learned {
  const own = { share: stats.used ? SHARE : 0, costs: costsOf(stats) };
  if (stats.byLabel === undefined) return own;
  const { label, values } = stats.byLabel;
  return { ...own, byLabel: { label, values: new Map(values.map(([value, one]) => [value, learnedOf(one)])) } };
}

/** log2 of the speedup of learned routing, and its standard error. undefined with fewer than `enough` attempts. */
function gainOf({ learned, others }: RoutingStats, enough: number): { gain: number; error: number } | undefined {
  if (learned.n < enough || others.n < enough) return undefined;
  const variance = ({ n, cost, squares }: Sums): number => Math.max(0, squares / n - (cost / n) ** 2) / n;
  return {
    gain: others.cost / others.n - learned.cost / learned.n,
    error: Math.sqrt(variance(learned) + variance(others)),
  };
}

/** Enables or disables learned routing. Each switch restarts the comparison, since it shifts the load. */
export function decide(stats: RoutingStats): RoutingStats {
  const found = gainOf(stats, stats.used ? MIN_ATTEMPTS_TO_DISABLE : MIN_ATTEMPTS_TO_ENABLE);
  if (found === undefined) return stats;
  const { gain, error } = found;
  const { used, learned, others } = stats;
  const isFaster = used ? gain > 0 : gain >= MIN_GAIN && gain >= MIN_STANDARD_ERRORS * error;
  const isMoreReliable = failsMore(others, learned, used ? 0 : PROVEN);
  const isBetter = isMoreReliable || (isFaster && !failsMore(learned, others, SUSPECTED));
  return isBetter === used ? stats : { ...stats, used: isBetter, learned: NOTHING, others: NOTHING };
}

/** The rounded speedup, or null if it is unknown. */
export function fasterOf(stats: RoutingStats): number | null {
  const found = gainOf(stats, MIN_ATTEMPTS_TO_DISABLE);
  return found === undefined ? null : Math.round(2 ** found.gain * 100) / 100;
}

export function routingOf(
  capability: string,
  stats: RoutingStats,
  set: { readonly mode: RoutingMode; readonly by: string } | undefined,
): Routing {
  const mode = set?.mode ?? 'auto';
  const used = mode === 'auto' && stats.used;
  const faster = fasterOf(stats);
  const missing = MIN_ATTEMPTS_TO_ENABLE - Math.min(stats.learned.n, stats.others.n);
  const says =
    mode === 'off'
      ? 'disabled: tasks go to the least loaded agent'
      : used
        ? 'tasks go to the best-performing agents while they remain more reliable or faster'
        : mode === 'shadow'
          ? 'only compared: an operator set shadow mode'
          : missing > 0
            ? `only compared: one group needs ${Math.ceil(missing)} more attempts`
            : 'only compared: learned routing is not clearly better';
  return {
    capability,
    mode,
    ...(set !== undefined && { set_by: set.by }),
    used,
    learned: shown(stats.learned),
    others: shown(stats.others),
    faster,
    says,
  };
}

const shown = ({ n, ok, log }: Sums): Routing['learned'] => ({
  attempts: Math.round(n),
  succeeded: n === 0 ? null : Math.round((ok / n) * 1000) / 1000,
  typical_ms: ok === 0 ? null : Math.round(2 ** (log / ok)),
});
