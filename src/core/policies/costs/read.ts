// Answers a cost query: from the rows of one tree, or from the totals of each day.
import type { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { TaskNotFound } from '../../queue/task/errors.js';
import type { CoreStores } from '../../stores.js';
import type { Task } from '../../tasks/contract.js';
import { endAbandoned, type SweptStores } from '../budgets/abandoned.js';
import type { Amounts } from '../budgets/contract.js';
import { tenantBudget } from '../budgets/tenant.js';
import type { CostReport, costQuery } from './contract.js';
import { CostSums, type LabelFilter } from './report.js';
import { DAY_MS, dayOf, isInSteps, KEPT_DAYS, rowOf, spenderOf } from './rules.js';

const DEFAULT_DAYS = 30;

type Query = Omit<z.output<typeof costQuery>, 'label'>;
export type CostStores = Pick<CoreStores, 'costs' | 'charges'> & SweptStores;

/** Throws INVALID_INPUT, or TASK_NOT_FOUND for an unknown `root`. */
export async function readCosts(
  stores: CostStores,
  query: Query,
  labels: LabelFilter,
  now: number,
): Promise<CostReport> {
  const { by, root, from, to, limit } = query;
  if (from !== undefined && from > (to ?? dayOf(now)))
    throw InvalidInput('The query', `from: ${from} is after ${to ?? 'today'}`);
  if (query.tenant !== undefined) await endAbandoned(stores, tenantBudget(query.tenant));
  const sums = new CostSums(by, labels, query.tenant);
  const scope = await (root === undefined
    ? addDays(stores, query, labels, now, sums)
    : addTree(stores, root, query, sums));
  return { ...scope, ...sums.report(limit) };
}

async function addTree(stores: CostStores, member: string, { by, from, to }: Query, sums: CostSums) {
  const { costs, charges, tasks } = stores;
  const { run, key } = splitTaskId(member);
  const task = (await tasks.find(member)) ?? (key === '' ? (await tasks.list({ run, limit: 1 }))[0] : undefined);
  const root = task?.root ?? run;
  await endAbandoned(stores, root);
  const rows = await costs.ofRoot(root);
  // Costs outlive their tasks: in Redis, or else as charges.
  const record = task === undefined && rows.length === 0 ? await charges?.record(root) : undefined;
  const parts =
    record?.charges.map((charge) => ({ ...rowOf(charge), task: charge.task, innerStep: charge.innerStep })) ??
    (by === 'step' ? [...rows.filter((row) => !isInSteps(row)), ...(await costs.ofSteps(root))] : rows);
  if (task === undefined && !parts.some((row) => key === '' || row.task === member)) throw TaskNotFound(member);
  sums.add(parts.filter(({ day }) => day >= (from ?? day) && day <= (to ?? day)));
  return { root, ...(from && { from }), ...(to && { to }) };
}

async function addDays({ costs, charges }: CostStores, query: Query, labels: LabelFilter, now: number, sums: CostSums) {
  if (query.by === 'task') throw InvalidInput('The query', "by: costs by task are kept per tree; also give 'root'");
  const [today, oldest] = [dayOf(now), dayOf(now - KEPT_DAYS * DAY_MS)];
  for (const field of ['from', 'to'] as const) {
    if ((query[field] ?? today) < oldest)
      throw InvalidInput('The query', `${field}: costs are kept for ${KEPT_DAYS} days; use ${oldest} or a later day`);
  }
  const last = Math.min(Date.parse(query.to ?? today), Date.parse(today));
  const first = Math.max(
    Date.parse(oldest),
    query.from === undefined ? last - (DEFAULT_DAYS - 1) * DAY_MS : Date.parse(query.from),
  );
  const wanted = { by: query.by, tenant: query.tenant, labels };
  await charges?.drain();
  // Each charge is in one of the two stores. Redis has those of processes without PostgreSQL.
  for (let day = first; day <= last; day += DAY_MS) {
    sums.add(await costs.ofDay(dayOf(day), wanted));
    sums.add((await charges?.ofDay(dayOf(day), wanted)) ?? [], true);
  }
  return { from: dayOf(first), to: query.to ?? today };
}

/** The field `cost` of a task's view: what the task itself has reported, if anything. */
export async function ownCost({ costs }: Pick<CoreStores, 'costs'>, task: Task): Promise<{ cost?: Amounts }> {
  const cost = (await costs.ofTasks(spenderOf(task).root, [task.id])).get(task.id);
  return cost === undefined ? {} : { cost };
}
