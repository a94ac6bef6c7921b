// client.budgets: reads and raises the budget of a tree.

import { InvalidInput } from '../../../../base/errors/errors.js';
import type { ErrorRecord } from '../../../../base/errors/record.js';
import { inBatches } from '../../../../base/in-batches.js';
import { splitTaskId, taskId } from '../../../../base/names.js';
import { checkOptions } from '../../../../base/validation/options.js';
import { validate } from '../../../../base/validation/validate.js';
import type { CallerContext } from '../../../context/caller-context.js';
import type { CoreInstance } from '../../../instance.js';
import { positionIn } from '../../../queue/dead-letters/position.js';
import { membersOf } from '../../../queue/graph/cancellation/members.js';
import { TaskNotFound } from '../../../queue/task/errors.js';
import type { CoreStores } from '../../../stores.js';
import { requireDecider } from '../../../tasks/approvals/deciders.js';
import { decisionAbout } from '../../../tasks/approvals/decision.js';
import { isFinal } from '../../../tasks/contract.js';
import { Ancestry } from '../../../tasks/replay/ancestry.js';
import { replayIfWanted } from '../../../tasks/replay/superseded.js';
import { endAbandoned } from '../abandoned.js';
import { type Amounts, amounts, type Budget, type RaisedBudget } from '../contract.js';
import { toStoredBudget } from '../fields.js';
import { approvalKeyOf, budgetTarget, toBudget } from '../rules.js';
import { NO_BUDGET } from '../store.js';

export interface RaiseOptions {
  /** Also replay the tasks of the tree that died because the budget was spent. */
  readonly replay?: boolean | undefined;
  /** Who raises the budget. Default: the name of this client. */
  readonly by?: string | undefined;
  /** A display name that the journal records beside `by`. */
  readonly byLabel?: string | undefined;
}

/** A task or run, or its id. */
type Member = string | { readonly id: string };

const REPLAY_BATCH_SIZE = 100;
const idOf = (member: Member): string => validate(taskId, typeof member === 'object' ? member?.id : member, 'The id');

/** The budgets of task trees, as `client.budgets`. See docs/guides/budgets.md. */
export class Budgets {
  readonly #instance: CoreInstance;
  readonly #identity: string;
  readonly #caller: CallerContext;

  constructor(instance: CoreInstance, identity: string, caller: CallerContext) {
    this.#instance = instance;
    this.#identity = identity;
    this.#caller = caller;
  }

  /** The budget of the tree that a task or run belongs to. Rejects with TASK_NOT_FOUND. */
  async get(member: Member): Promise<Budget> {
    const { ports, pendingTasks } = this.#instance;
    return pendingTasks.orRelayed(idOf(member), () => readBudget(ports, idOf(member)));
  }

  /**
   * Raises limits to these amounts, and resumes the tasks that wait for the budget. Safe to repeat. Rejects with
   * INVALID_INPUT for an amount below the current limit, or a unit that the budget does not limit.
   */
  async raise(member: Member, limits: Amounts, options: RaiseOptions = {}): Promise<RaisedBudget> {
    await requireDecider(this.#instance.ports, this.#caller, 'budgets.raise');
    checkOptions('budgets.raise', options, { replay: true, by: true, byLabel: true });
    const { ports, emitter, taskCommands } = this.#instance;
    const { by = this.#identity, byLabel, replay = false } = options;
    const wanted = validate(amounts, limits, 'The new budget');
    const before = await this.get(member);
    const { root } = before;
    checkRaise(before, wanted);
    const decision = await decisionAbout(ports, root, {
      by,
      byLabel,
      action: 'budget.raise',
      object: root,
      details: { limits: wanted, previous_limits: before.limits, spent: before.spent, replay },
    });
    const budget = await ports.budgets.raise(root, wanted, undefined, decision);
    await Promise.all([ports.charges?.flush(root), ports.journal.flush()]);
    if (budget.isChanged) emitter.emit('budget.raised', { root, limits: budget.limits, by });
    // Also if nothing has changed, since an earlier call may have stopped here.
    const round = budget.round - 1;
    if (budget.asked !== undefined) {
      const answer = { key: approvalKeyOf(round), by, note: 'raised the budget' };
      taskCommands.release((await ports.tasks.approve(budget.asked, answer)).ready);
    }
    if (round >= 0) taskCommands.release(await ports.tasks.resumeFor(budgetTarget(root, round)));
    return { ...toBudget(root, budget), replayed: replay ? await this.#replay(root) : 0 };
  }

  /** Children first, so that a replayed parent waits for them instead of seeing their failure again. */
  async #replay(root: string): Promise<number> {
    const { ports, taskCommands } = this.#instance;
    const allDead = (await membersOf(ports.tasks, root)).filter(({ status }) => status === 'dead');
    // A raise does not revive a part of the tree that was cancelled.
    const covered = await ports.tasks.covered(
      root,
      allDead.map(({ id }) => id),
    );
    const cancelled = new Set(covered.map(({ id }) => id));
    const dead = allDead.filter(({ id }) => !cancelled.has(id));
    const ancestry = new Ancestry(ports);
    const replayOne = async (id: string): Promise<boolean> => {
      const task = await ports.tasks.find(id);
      if (task?.error === undefined || !isCausedByBudget(task.error as ErrorRecord)) return false;
      const position = positionIn(id, await ports.tasks.body(id));
      const replay = await replayIfWanted({ ancestry, clock: ports.clock }, id, position, async (premises) => {
        const { outcome } = await taskCommands.redrive({ id, death: task.deaths, premises });
        return outcome;
      });
      return replay !== 'undecided' && 'result' in replay && replay.result === 'redriven';
    };
    let replayed = 0;
    for (const depth of [...new Set(dead.map(({ path }) => path.length))].sort((a, b) => b - a)) {
      const ids = dead.filter(({ path }) => path.length === depth).map(({ id }) => id);
      for (const some of inBatches(ids, REPLAY_BATCH_SIZE))
        replayed += (await Promise.all(some.map(replayOne))).filter(Boolean).length;
    }
    return replayed;
  }
}

/** `id`: any task or run of the tree. Throws TASK_NOT_FOUND. */
export async function readBudget(stores: CoreStores, id: string): Promise<Budget> {
  const { budgets, tasks } = stores;
  const task =
    (await tasks.find(id)) ?? (id.includes('.') ? undefined : (await tasks.outlines({ run: id, limit: 1 }))[0]);
  const root = task?.root ?? splitTaskId(id).run;
  let budget = await budgets.find(root);
  // A budget outlives its tasks: in Redis, or else in PostgreSQL.
  const record = task === undefined && budget === undefined ? await stores.charges?.record(root) : undefined;
  if (record !== undefined) budget = toStoredBudget(new Map(Object.entries(record.fields)));
  if (task === undefined && (budget === undefined || id !== root)) throw TaskNotFound(id);
  if (Object.keys(budget?.reserved ?? {}).length > 0) {
    await endAbandoned(stores, root);
    budget = await budgets.find(root);
  }
  const asker = budget?.asker === undefined ? undefined : await tasks.find(budget.asker);
  // If the whole tree has ended, no task has taken over the question.
  const isAsking = asker !== undefined && !isFinal(asker.status);
  return toBudget(root, { ...(budget ?? NO_BUDGET), asker: isAsking ? asker.id : undefined });
}

function checkRaise({ root, limits }: Budget, wanted: Amounts): void {
  const refuse = (why: string) => InvalidInput('The new budget', why);
  const units = Object.keys(limits);
  if (units.length === 0) throw refuse(`'${root}' has no budget to raise; a budget is set when its root is submitted`);
  if (Object.keys(wanted).length === 0) throw refuse(`it is empty; give a new limit for ${units.join(' or ')}`);
  for (const [unit, amount] of Object.entries(wanted)) {
    if (!units.includes(unit)) throw refuse(`the budget of '${root}' limits only ${units.join(' and ')}, not ${unit}`);
    if (amount < limits[unit]!)
      throw refuse(`${amount} ${unit} is below the current limit of ${limits[unit]}; give the new total`);
  }
}

export const isCausedByBudget = ({ code, cause, errors = [] }: ErrorRecord): boolean =>
  code === 'BUDGET_SPENT' || [...(cause === undefined ? [] : [cause]), ...errors].some(isCausedByBudget);
