// Sums up the requests of a release, and judges a canary by them. Pure functions.

import { mapValues } from '../../../base/objects.js';
import { formatDuration } from '../../../base/time/duration.js';
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { addAmounts } from '../../../core/policies/costs/rules.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { Comparison, RollbackRule, Side } from './contract.js';

const MIN_REQUESTS = 20;
/** A canary that has crashed on this many requests may never reach the minimum. */
const MIN_LOST = 3;
/** The rule is applied again and again, so chance alone would meet a higher bound sooner or later. */
const MAX_CHANCE = 0.0001;

export interface Request {
  readonly status: Task['status'];
  /** Its duration if it has completed, or its age if it is overdue. */
  readonly ms?: number | undefined;
  readonly isLost?: boolean;
  readonly isImpaired?: boolean;
}

export const median = (values: readonly number[]): number | undefined =>
  values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];

/** `costs`: of some finished requests. */
export function sideOf(requests: readonly Request[], costs: readonly Amounts[]): Side {
  const medianMs = median(requests.flatMap(({ ms }) => ms ?? []));
  const total = costs.reduce((sum: Amounts, cost) => addAmounts(sum, cost), {});
  const alive = requests.filter(({ status }) => status !== 'dead');
  const unfinished = alive.filter(({ status }) => status !== 'completed').length;
  return {
    requests: requests.length - unfinished,
    failed: requests.length - alive.length,
    unfinished,
    impaired: alive.filter(({ isImpaired }) => isImpaired).length,
    lost: requests.filter(({ isLost }) => isLost).length,
    ...(medianMs !== undefined && { median_ms: Math.round(medianMs) }),
    cost: mapValues(total, (sum) => rounded(sum / costs.length, 6)),
  };
}

const rounded = (value: number, digits: number): number => Number(value.toPrecision(digits));

/** Why the canary must be rolled back. undefined: it is within the limits, or too little is known. */
export function breachOf(rule: RollbackRule, comparison: Comparison): string | undefined {
  const { capability, canary, current, breaker_open: isOpen } = comparison;
  const have = (count: (side: Side) => number): boolean =>
    Math.min(count(canary), count(current)) >= (rule.min_requests ?? MIN_REQUESTS);
  const haveFinished = have(({ requests }) => requests);
  const isCutShort = isOpen === true || (canary.lost ?? 0) >= MIN_LOST;
  const breach =
    (haveFinished && failures(rule, dead(canary), dead(current), 'failed')) ||
    ((isCutShort || have((side) => harmed(side).of)) &&
      failures(
        rule,
        harmed(canary),
        harmed(current),
        isOpen ? 'failed until its breaker opened' : 'failed, lost their agent or are overdue',
      )) ||
    (have(({ requests, impaired = 0, unfinished = 0 }) => requests + Math.min(impaired, unfinished)) &&
      duration(rule, canary, current)) ||
    (haveFinished && cost(rule, canary, current));
  return breach ? `in ${capability}, ${breach} on the current release` : undefined;
}

interface Fraction {
  readonly count: number;
  readonly of: number;
}

const dead = ({ failed, requests }: Side): Fraction => ({ count: failed, of: requests });
const harmed = ({ failed, impaired = 0, requests, unfinished = 0 }: Side): Fraction => ({
  count: failed + impaired,
  of: requests + unfinished,
});

function failures(
  { max_extra_failures: max }: RollbackRule,
  own: Fraction,
  usual: Fraction,
  verb: string,
): string | undefined {
  const isOver = max !== undefined && (own.count / own.of - usual.count / usual.of) * 100 > max;
  if (!isOver || chanceOf(own, usual) > MAX_CHANCE) return undefined;
  return `${own.count} of ${own.of} requests ${verb}, against ${usual.count} of ${usual.of}`;
}

/** How likely identical code would get at least this many of all failures: Fisher's exact test. */
function chanceOf(own: Fraction, usual: Fraction): number {
  const all = own.of + usual.of;
  const failed = own.count + usual.count;
  const logFactorials = [0];
  for (let n = 1; n <= all; n++) logFactorials.push(logFactorials[n - 1]! + Math.log(n));
  const logWays = (n: number, k: number): number => logFactorials[n]! - logFactorials[k]! - logFactorials[n - k]!;
  let chance = 0;
  for (let k = own.count; k <= Math.min(failed, own.of); k++)
    chance += Math.exp(logWays(own.of, k) + logWays(usual.of, failed - k) - logWays(all, failed));
  return chance;
}

function duration({ max_duration_ratio: max }: RollbackRule, canary: Side, current: Side): string | undefined {
  const [own, usual] = [canary.median_ms, current.median_ms];
  if (max === undefined || own === undefined || usual === undefined || own <= max * Math.max(1, usual))
    return undefined;
  return `the median request took ${formatDuration(own)}, against ${formatDuration(usual)}`;
}

/** If there are prices, they decide: a cheaper model may use more tokens. */
function cost({ max_cost_ratio: max }: RollbackRule, canary: Side, current: Side): string | undefined {
  if (max === undefined) return undefined;
  const units = canary.cost.usd && current.cost.usd ? ['usd'] : Object.keys(current.cost);
  const unit = units.find((each) => current.cost[each]! > 0 && (canary.cost[each] ?? 0) > max * current.cost[each]!);
  return unit && `a request cost ${rounded(canary.cost[unit]!, 3)} ${unit}, against ${rounded(current.cost[unit]!, 3)}`;
}
