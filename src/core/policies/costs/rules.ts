// Pure rules of cost records: what a charge is, and how it becomes a row that Redis and PostgreSQL sum under.
import { mapValues } from '../../../base/objects.js';
import { type Amounts, exact } from '../budgets/contract.js';

export const DAY_MS = 86_400_000;
/** How long the totals of a day are kept after that day. */
export const KEPT_DAYS = 90;
/** A charge that is repeated within this time counts once. */
export const REPEAT_WINDOW_MS = 15 * 60_000;
/**
 * The values of an omitted dimension are summed apart from the rows, in a split. Each dimension has its own room, so none
 * displaces another. A split consists of buckets, so that no command reads much of it, and holds over 55,000 values.
 */
export const SPLIT_BUCKETS = 64;
/** The task that reports usage, and the model that it has paid. */
export interface Spender {
  readonly root: string;
  readonly task: string;
  readonly capability: string;
  readonly step?: string | undefined;
  /** The step of its handler whose code reports the usage. */
  readonly innerStep?: string | undefined;
  /** Replaces `innerStep` in reports: the developer's name for a step that a library has named. */
  readonly stepLabel?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly tenant?: string | undefined;
  readonly model?: string | undefined;
}

/** The spender for a stored task. */
export function spenderOf(
  task: Pick<Spender, 'capability' | 'step' | 'labels' | 'tenant'> & {
    id: string;
    run: string;
    root?: string | undefined;
  },
): Spender {
  const { id, run, root = run, capability, step, labels, tenant } = task;
  return { root, task: id, capability, step, labels, tenant };
}

/** One report of usage. */
export interface Charge extends Spender {
  /** Unique within the task. A repeated call has the same id. */
  readonly id: string;
  /** A repeat counts once until closeCharges() is called, for up to 30 days, instead of REPEAT_WINDOW_MS. */
  readonly isOpen?: boolean | undefined;
  /** Unix ms. Determines the day. */
  readonly at: number;
  readonly used: Amounts;
  /** The usage that a cache has avoided. Budgets ignore it. */
  readonly saved?: Amounts | undefined;
}

/** A dimension ('step', 'model', 'tenant' or 'label:<name>') and its value. false: omitted, because the day had too many rows. */
export type Dimension = readonly [name: string, value: string | false];
/** The name of the dimension that stands for all of them. */
export const EVERY_DIMENSION = '*';

/** The sum of the charges that agree in day, capability and dimensions. */
export interface CostRow {
  /** In UTC, such as 2026-01-31. */
  readonly day: string;
  readonly capability: string;
  readonly dimensions: readonly Dimension[];
  readonly used: Amounts;
  readonly saved?: Amounts;
}

/** Marks a charge that no provider has reported. It is a label, because stores of every release keep and sum labels. */
export const ESTIMATED = 'muster:estimated';

export const asEstimated = (charge: Charge): Charge => ({
  ...charge,
  labels: { ...charge.labels, [ESTIMATED]: 'true' },
});

/** What a store keeps of an estimated charge, so that a late report with the same id can replace it. */
export type Estimate = Pick<Charge, 'at' | 'used' | 'model' | 'innerStep' | 'stepLabel'>;

/** undefined: the charge is a report. */
export const estimateIn = ({ labels, at, used, model, innerStep, stepLabel }: Charge): Estimate | undefined =>
  labels?.[ESTIMATED] === undefined ? undefined : { at, used, model, innerStep, stepLabel };

/**
 * The charges that replace an estimate with a late report: the report, and the estimate with negative amounts. In that
 * order, so that a budget never has room that it loses again.
 */
export function correctionsOf(report: Charge, { at, used, model, innerStep, stepLabel }: Estimate): Charge[] {
  const negated = mapValues(used, (amount) => 0 - amount);
  // Open, because the report may be repeated for as long as its estimate is known.
  const late = { ...report, id: `${report.id}/late`, isOpen: true };
  return [
    late,
    asEstimated({ ...late, id: `${report.id}/void`, at, used: negated, model, innerStep, stepLabel, saved: undefined }),
  ];
}

/** The field `estimated` of a sum to which the row is added. It is absent if neither has an estimate. */
export function addEstimate(sum: { readonly estimated?: Amounts | undefined }, row: CostRow): { estimated?: Amounts } {
  const isEstimate = row.dimensions.some(([name]) => name === `label:${ESTIMATED}`);
  const estimated = isEstimate ? addAmounts(sum.estimated ?? {}, row.used) : sum.estimated;
  return estimated === undefined ? {} : { estimated };
}

export const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

/** The tasks of a fan-out, such as 'summarize 3', are summed as one step. So are the calls of a model: 'model 1.2'. */
export const stepGroup = (step: string): string => step.replace(/( \d+([./]\d+)*)+$/, '');

/** The group of a task's step, of a step in its handler, or of both: 'summarize / model'. */
export function stepPath(step: string | undefined, innerStep: string | undefined): string | undefined {
  const names = [step, innerStep].flatMap((name) => (name === undefined ? [] : [stepGroup(name)]));
  return names.length === 0 ? undefined : names.join(' / ');
}

/** The charge as the totals of its day record it. */
export const forDay = ({ innerStep, stepLabel, ...charge }: Charge): Charge => ({
  ...charge,
  step: stepPath(charge.step, stepLabel ?? innerStep),
});

/**
 * Marks the rows of a task that sum the usage of its inner steps. Each step has a record of its own, so that a charge
 * does not rewrite the sums of all other steps.
 */
export const IN_STEPS: Dimension = ['in_steps', ''];
export const isInSteps = ({ dimensions }: CostRow): boolean => dimensions.at(-1)?.[0] === IN_STEPS[0];

/** The dimension with `stepLabel`, which only the rows of inner steps have. */
export const STEP_LABEL = 'step_label';

export function rowOf({ at, capability, step, model, tenant, labels = {}, used, saved }: Charge): CostRow {
  const dimensions: Dimension[] = Object.keys(labels)
    .sort()
    .map((name) => [`label:${name}`, labels[name]!]);
  if (tenant !== undefined) dimensions.unshift(['tenant', tenant]);
  if (model !== undefined) dimensions.unshift(['model', model]);
  // record-cost.lua expects the step first.
  if (step !== undefined) dimensions.unshift(['step', step]);
  return { day: dayOf(at), capability, dimensions, used, ...(saved && { saved }) };
}

export function addAmounts(a: Amounts, b: Amounts): Amounts {
  // A Map, because a unit may be called 'constructor'.
  const sums = new Map(Object.entries(a));
  for (const [unit, amount] of Object.entries(b)) sums.set(unit, exact((sums.get(unit) ?? 0) + amount));
  return Object.fromEntries(sums);
}

/** The field `saved` of a sum. It is absent if neither part has it. */
export function addSavings(
  a: { readonly saved?: Amounts | undefined } | undefined,
  b: Pick<CostRow, 'saved'>,
): Pick<CostRow, 'saved'> {
  return (a?.saved ?? b.saved) === undefined ? {} : { saved: addAmounts(a?.saved ?? {}, b.saved ?? {}) };
}

export const totalOf = (rows: readonly Pick<CostRow, 'used'>[]): Amounts =>
  rows.reduce<Amounts>((sum, { used }) => addAmounts(sum, used), {});
