// A spent budget that asks for more. The first task that it stops becomes the asker, and requests an ordinary approval.
// The others are suspended until the round ends. They also resume if the asker is cancelled, and one takes its place.
import { partitionOf } from '../../../../base/partitions.js';
import type { CoreInstance } from '../../../instance.js';
import type { AttemptEnd } from '../../../queue/attempt/rules/verdict.js';
import { membersOf } from '../../../queue/graph/cancellation/members.js';
import { LeaseLost } from '../../../queue/task/errors.js';
import { hasUndoKey } from '../../../queue/task/rules/of-workflow.js';
import { APPROVAL, REFUSAL } from '../../../queue/task/rules/reserved-keys.js';
import type { TaskStore } from '../../../stores.js';
import { isFinal } from '../../../tasks/contract.js';
import type { RequestedApproval } from '../../../tasks/effects/store.js';
import type { Amounts } from '../contract.js';
import { approvalKeyOf, budgetTarget, isSpent, offerOf, raiseSchemaOf, type TreeProgress } from '../rules.js';
import type { StoredBudget } from '../store.js';
import { tenantBudget } from '../tenant.js';
import { applyAnswer } from './answer.js';
import { showInStream } from './notice.js';

export interface BudgetedAttempt {
  readonly id: string;
  readonly token: number;
  readonly root: string;
  readonly tenant?: string | undefined;
}

export type Suspension = Extract<AttemptEnd, { kind: 'suspended' }>;

/** A script cannot see a budget or asker in another partition, so such a task also checks for itself. */
const OTHER_PARTITION_MS = 30_000;
const MIN_REFRESH_MS = 1000;
/** The asker checks in at least this often, which keeps the budget from expiring. */
const MAX_REFRESH_MS = 86_400_000;

/**
 * Returns the suspension with which the attempt must end, or undefined if the budget has changed since it was read.
 * `wanted`: a reservation that does not fit. Safe to repeat.
 */
export async function awaitAnswer(
  instance: CoreInstance,
  attempt: BudgetedAttempt,
  budget: StoredBudget,
  wanted: Amounts = {},
): Promise<Suspension | undefined> {
  const { budgets, tasks } = instance.ports;
  const { id, root } = attempt;
  const { asker, round, tenant } = budget;
  // A tenant's budget asks nobody: its tasks wait for a change of the budget, or for the next period.
  if (tenant !== undefined) {
    const untilResetMs = Math.max(1, tenant.resetsAt - instance.ports.clock.now());
    const afterMs = partitionOf(id) === 0 ? untilResetMs : Math.min(untilResetMs, OTHER_PARTITION_MS);
    return { kind: 'suspended', for: [budgetTarget(tenantBudget(tenant.name), round)], any: true, afterMs };
  }
  if (asker !== undefined && asker !== id) {
    const status = (await tasks.find(asker))?.status;
    if (status !== undefined && !isFinal(status)) {
      const isNear = (other: string): boolean => partitionOf(other) === partitionOf(id);
      const targets = [budgetTarget(root, round), ...(isNear(asker) ? [asker] : [])];
      const afterMs = isNear(root) && isNear(asker) ? undefined : OTHER_PARTITION_MS;
      return { kind: 'suspended', for: targets, any: true, afterMs };
    }
    // Only the reservation of the finished asker did not fit, so its question is withdrawn.
    if (!isSpent({ ...budget, asker: undefined }, wanted)) {
      await budgets.raise(root, {}, round);
      instance.taskCommands.release(await tasks.resumeFor(budgetTarget(root, round)));
      return undefined;
    }
  }
  const elected = await budgets.ask(root, { task: id, round, replaces: asker });
  return elected.isChanged ? ask(instance, attempt, elected, wanted, asker !== id) : undefined;
}

async function ask(
  instance: CoreInstance,
  { id, token, root }: BudgetedAttempt,
  budget: StoredBudget,
  wanted: Amounts,
  isNew: boolean,
): Promise<Suspension | undefined> {
  const { ports, emitter, taskCommands } = instance;
  const { budgets, tasks, clock } = ports;
  const { round } = budget;
  const key = approvalKeyOf(round);
  const observe = async (keys: readonly string[], approvals?: readonly RequestedApproval[]) => {
    const seen = await tasks.observe({ id, token, keys, approvals });
    if (seen.outcome !== 'seen') throw LeaseLost(id);
    return seen.values;
  };
  // The approver's process may have died before it applied its answer.
  const [approval, refusal] = await observe([`${APPROVAL}:${key}`, `${REFUSAL}:${key}`]);
  if (approval !== undefined || refusal !== undefined) {
    const answer = { round, text: (approval ?? refusal)!, isRefusal: approval === undefined };
    taskCommands.release(await applyAnswer({ ...ports, emitter }, root, answer));
    return undefined;
  }
  const { isMoving, ...progress } = await progressOf(tasks, root, id);
  const last = budget.offers.at(-1);
  // A refresh no longer knows the reservation that it asks for, so the offer keeps it.
  const needs = isNew || Object.keys(wanted).length > 0 ? wanted : (last?.wanted ?? {});
  const offer = { ...offerOf(budget, progress, needs), wanted: needs, since: last?.since ?? clock.now() };
  // The previous wording stays, since it may be approved in this moment.
  const offers = last === undefined || last.question === offer.question ? [offer] : [last, offer];
  if (!(await budgets.ask(root, { task: id, round, offers })).isChanged) return undefined;
  const { question } = offer;
  await observe([], [{ key, question, schema: { json: raiseSchemaOf(budget), isOptional: true } }]);
  // A raise withdraws the approval, but only if it was requested by then.
  if ((await budgets.find(root))?.round !== round) return void (await observe([], []));
  await showInStream(ports, id, round, { state: 'waiting', question });
  if (isNew || last === undefined) emitter.emit('budget.asked', { root, task: id, question });
  // Running tasks still change the figures, so the question is worded again after increasing delays.
  const refreshMs = isMoving ? Math.max(MIN_REFRESH_MS, clock.now() - offer.since) : MAX_REFRESH_MS;
  const targets = [`${APPROVAL}:${key}`, budgetTarget(root, round)];
  return { kind: 'suspended', for: targets, any: true, afterMs: Math.min(MAX_REFRESH_MS, refreshMs) };
}

/** Counts the tasks that do the work: those without children, other than compensation tasks. */
async function progressOf(
  tasks: TaskStore,
  root: string,
  asker: string,
): Promise<TreeProgress & { isMoving: boolean }> {
  const members = await membersOf(tasks, root);
  const parents = new Set(members.flatMap(({ parent }) => parent ?? []));
  const counted = members.filter(({ id, status }) => {
    const hasFailed = status === 'dead' || status === 'cancelled';
    return id === asker || !(parents.has(id) || hasFailed || hasUndoKey(id));
  });
  return {
    done: counted.filter(({ status }) => status === 'completed').length,
    total: counted.length,
    isMoving: members.some(({ id, status }) => status === 'running' && id !== asker),
  };
}
