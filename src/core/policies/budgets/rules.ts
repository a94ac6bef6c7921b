// Pure rules of budgets: when one is spent, what fits, and what it asks for.

import type { ErrorRecord } from '../../../base/errors/record.js';
import { mapValues } from '../../../base/objects.js';
import { type Amounts, type Budget, exact } from './contract.js';
import { BudgetReserved, BudgetSpent } from './errors.js';
import type { Fit, Offer, StoredBudget } from './store.js';
import { tenantBudget, tenantOfBudget } from './tenant.js';

/** A unit may be called 'constructor'. */
export const amountOf = (amounts: Amounts, unit: string): number => (Object.hasOwn(amounts, unit) ? amounts[unit]! : 0);

/** Such as '3 of 5 usd', for each limit. */
export const usageTexts = ({ limits, spent }: StoredBudget): string[] =>
  Object.entries(limits).map(([unit, limit]) => `${amountOf(spent, unit)} of ${limit} ${unit}`);

/** The units that are used up, or that have less than `wanted` left. */
function shortUnits({ limits, spent }: StoredBudget, wanted: Amounts): string[] {
  return Object.keys(limits).filter((unit) => {
    const used = amountOf(spent, unit);
    return (used > 0 && used >= limits[unit]!) || exact(used + amountOf(wanted, unit)) > limits[unit]!;
  });
}

/** Whether the budget admits no new work, or none that needs `wanted`. An open or refused question stops all work. */
export function isSpent(budget: StoredBudget, wanted: Amounts = {}): boolean {
  return budget.asker !== undefined || budget.refused !== undefined || shortUnits(budget, wanted).length > 0;
}

/** Whether tasks wait, for an approval or the next period, instead of failing once the budget is spent. */
export const suspends = ({ onSpent, refused }: StoredBudget): boolean => onSpent !== 'fail' && refused === undefined;

/** The first of an attempt's budgets that has no room for `wanted`. */
export const firstSpent = (budgets: readonly StoredBudget[], wanted: Amounts = {}): StoredBudget | undefined =>
  budgets.find((budget) => isSpent(budget, wanted));

/** The budgets of an attempt as one: for each unit, the limit and usage of the budget that has the least left. */
export function tightest(budgets: readonly StoredBudget[]): StoredBudget {
  const deciding = new Map<string, StoredBudget>();
  for (const budget of budgets)
    for (const [unit, left] of Object.entries(leftOf(budget)))
      if (!deciding.has(unit) || left < leftOf(deciding.get(unit)!)[unit]!) deciding.set(unit, budget);
  const tree = budgets.at(-1)!;
  const merged = (field: 'limits' | 'spent'): Amounts =>
    Object.fromEntries(
      budgets.flatMap((budget) =>
        Object.entries(budget[field]).filter(([unit]) => (deciding.get(unit) ?? tree) === budget),
      ),
    );
  const onSpent = [...deciding.values()].find(suspends)?.onSpent ?? 'fail';
  return { ...tree, limits: merged('limits'), spent: merged('spent'), onSpent };
}

export const isExceeded = ({ limits, spent }: StoredBudget): boolean =>
  Object.entries(limits).some(([unit, limit]) => amountOf(spent, unit) > limit);

/** Compensation may use this multiple of each limit, so that undoing can cost as much as doing. usage.lua has it too. */
const COMPENSATION_FACTOR = 2;

/** The budget as it applies to compensation, which no open or refused question stops. */
export const forCompensation = (budget: StoredBudget): StoredBudget => ({
  ...budget,
  limits: mapValues(budget.limits, (limit) => limit * COMPENSATION_FACTOR),
  asker: undefined,
  refused: undefined,
});

export function fitOf(budget: StoredBudget, wanted: Amounts): Fit {
  if (isSpent(budget, wanted)) return 'spent';
  const isBlocked = Object.entries(budget.limits).some(([unit, limit]) => {
    const amount = amountOf(wanted, unit);
    return amount > 0 && exact(amountOf(budget.spent, unit) + amountOf(budget.reserved, unit) + amount) > limit;
  });
  return isBlocked ? 'blocked' : 'granted';
}

/** The limits less the usage. Negative if a limit is exceeded. */
export const leftOf = ({ limits, spent }: StoredBudget): Amounts =>
  mapValues(limits, (limit, unit) => exact(limit - amountOf(spent, unit)));

/** For each unit: `most`, or what is left beside `held` if that is less, but at least `needed`. */
export function withinBudget({ limits, spent }: StoredBudget, held: Amounts, needed: Amounts, most: Amounts): Amounts {
  const within = (unit: string, amount: number): number => {
    if (!Object.hasOwn(limits, unit)) return amount;
    // One step below the limit, and with few digits, so that rounding errors neither exceed it nor stay reserved.
    const step = 10 ** (Math.floor(Math.log10(limits[unit]! || 1)) - 9);
    const steps = Math.floor((limits[unit]! - amountOf(spent, unit) - amountOf(held, unit)) / step) - 1;
    return Math.max(amountOf(needed, unit), Math.min(amount, exact(steps * step)));
  };
  return mapValues(most, (amount, unit) => within(unit, amount));
}

export function spentError(root: string, budget: StoredBudget, wanted: Amounts = {}): Error {
  const [unit = Object.keys(budget.limits)[0]!] = shortUnits(budget, wanted);
  const amount = amountOf(wanted, unit);
  const problem = isSpent(budget)
    ? 'is spent'
    : `has ${leftOf(budget)[unit]} ${unit} left, too little to reserve ${amount}`;
  const refused = budget.refused === undefined ? '' : ` ${budget.refused}`;
  const usage = `${amountOf(budget.spent, unit)} of ${budget.limits[unit]} ${unit}`;
  const { tenant } = budget;
  if (tenant === undefined)
    return BudgetSpent(
      ownerOf(root),
      problem,
      `${usage}.${refused}`,
      `muster budget raise ${root} ${unit}=AMOUNT --replay`,
    );
  const period = tenant.per === 'day' ? 'today' : 'this month';
  const resets = `It resets at ${new Date(tenant.resetsAt).toISOString()}.`;
  return BudgetSpent(
    ownerOf(tenantBudget(tenant.name)),
    problem,
    `${usage} ${period}. ${resets}`,
    raiseCommand(budget, wanted),
  );
}

export const stalledError = (budgetId: string, stalledMs: number): Error =>
  BudgetReserved(ownerOf(budgetId), `no reservation has ended for ${Math.round(stalledMs / 1000)} s`);

/** Names a root or a tenantBudget() in a message. */
export function ownerOf(id: string): string {
  const tenant = tenantOfBudget(id);
  return tenant === undefined ? `'${id}'` : `the tenant '${tenant}'`;
}

/** For the budget of a tenant. */
export function raiseCommand(budget: StoredBudget, wanted: Amounts = {}): string {
  const short = shortUnits(budget, wanted);
  const options = (short.length > 0 ? short : Object.keys(budget.limits)).map((unit) => `--budget ${unit}=AMOUNT`);
  return `muster tenant set ${budget.tenant!.name} ${options.join(' ')}`;
}

/** The tenant whose budget has caused an error, and the command that raises it. Agents pass on only code and message. */
export function spentTenantOf({ code, message, cause, errors = [] }: ErrorRecord): SpentTenant | undefined {
  const [, command, tenant] =
    (code === 'BUDGET_SPENT' && /run '(muster tenant set ([\w.:-]+)( --budget [\w.=+-]+)+)'/.exec(message)) || [];
  if (tenant !== undefined) return { tenant, command: command! };
  return [...(cause === undefined ? [] : [cause]), ...errors].map(spentTenantOf).find(Boolean);
}

interface SpentTenant {
  readonly tenant: string;
  readonly command: string;
}

export function toBudget(root: string, stored: StoredBudget): Budget {
  const { descendants, limits, spent, reserved, onSpent, asker, refused } = stored;
  const status =
    refused !== undefined ? 'refused' : asker !== undefined ? 'asking' : isSpent(stored) ? 'spent' : 'available';
  const on_budget_spent = onSpent === 'ask' ? onSpent : 'fail';
  return { root, descendants, limits, spent, reserved, status, on_budget_spent, ...(asker && { asker }) };
}

// ---------------------------------------------------------------- the question

/** The wait target of the tasks that are suspended until a round ends. suspended.lua reads it too. */
export const budgetTarget = (root: string, round: number): string => `#budget:${root}:${round}`;

export function readBudgetTarget(target: string): { readonly root: string; readonly round: number } | undefined {
  const [, root, round] = /^#budget:(.+):(\d+)$/.exec(target) ?? [];
  return root === undefined ? undefined : { root, round: Number(round) };
}

/** The key of the approval with which a round asks. */
export const approvalKeyOf = (round: number): string => `#budget-${round + 1}`;

export function roundOfApproval(key: string): number | undefined {
  const number = /^#budget-(\d+)$/.exec(key)?.[1];
  return number === undefined ? undefined : Number(number) - 1;
}

export interface TreeProgress {
  readonly done: number;
  readonly total: number;
}

/** Each approval adds at least this share of a limit, so that a tree which grows task by task does not ask each time. */
const MIN_GROWTH = 0.5;
const MAX_LIMIT = 1e12;

/**
 * Words the question. It assumes that the remaining tasks cost as much on average as the finished ones. Until a task
 * has finished there is no estimate, and approving doubles the limit. `wanted`: a reservation that does not fit.
 */
export function offerOf(
  budget: StoredBudget,
  { done, total }: TreeProgress,
  wanted: Amounts,
): Pick<Offer, 'question' | 'limits'> {
  const short = shortUnits(budget, wanted);
  const units = Object.entries(budget.limits).map(([unit, limit]) => {
    const spent = amountOf(budget.spent, unit);
    const estimate = done === 0 ? 0 : (spent / done) * (total - done);
    const needed = roundUp(Math.max(estimate, amountOf(wanted, unit)));
    const least = Math.max(limit, spent) * (done === 0 ? 2 : 1 + MIN_GROWTH);
    const isShort = short.includes(unit) || spent + estimate > limit;
    const raised = Math.min(MAX_LIMIT, roundUp(Math.max(spent + needed, least), 3));
    return { unit, spent, needed, limit: isShort ? raised : undefined };
  });
  const raised = units.filter(({ limit }) => limit !== undefined);
  const list = (some: typeof units, field: 'spent' | 'needed' | 'limit'): string =>
    some.map((one) => `${Number(one[field]!.toPrecision(6))} ${unitName(one.unit)}`).join(' and ');
  const estimate = done === 0 || raised.length === 0 ? '' : `, about ${list(raised, 'needed')} more needed`;
  const approving = raised.length === 0 ? 'continues' : `raises the budget to ${list(raised, 'limit')}`;
  return {
    question: `${list(units, 'spent')} spent, ${done} of ${total} tasks done${estimate}. Approving ${approving}.`,
    limits: Object.fromEntries(raised.map(({ unit, limit }) => [unit, limit!])),
  };
}

const unitName = (unit: string): string => (['usd', 'eur', 'gbp'].includes(unit) ? unit.toUpperCase() : unit);

function roundUp(amount: number, digits = 2): number {
  if (amount === 0) return 0;
  const step = 10 ** (Math.floor(Math.log10(amount)) - digits + 1);
  return exact(Math.ceil(Number((amount / step).toPrecision(12))) * step);
}

/** The JSON Schema of an approver's data: new limits, each above what is spent, and not below the current one. */
export const raiseSchemaOf = ({ limits, spent }: StoredBudget): object => ({
  type: 'object',
  properties: Object.fromEntries(
    Object.entries(limits).map(([unit, limit]) => {
      const used = amountOf(spent, unit);
      const least = used < limit ? { minimum: limit } : { exclusiveMinimum: used };
      return [unit, { type: 'number', ...least, maximum: MAX_LIMIT }];
    }),
  ),
  additionalProperties: false,
});
