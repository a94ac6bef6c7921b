// Validates and stores new tasks and runs, including those that another program has published or Redis has lost.

import { inBackground } from '../../../base/async/service.js';
import { BrokerUnavailable, InvalidInput, Throttled } from '../../../base/errors/errors.js';
import { extended } from '../../../base/extended.js';
import { digestOf } from '../../../base/json/digest.js';
import { splitTaskId } from '../../../base/names.js';
import { checkColocated, isKnown, isSpread, PartitionUnknown, partitionOf } from '../../../base/partitions.js';
import { PRIORITIES, toClass } from '../../../base/priority.js';
import { storeFull } from '../../../base/redis/memory.js';
import { isDenied } from '../../../base/redis/store-errors.js';
import type { BudgetTerms } from '../budgets/contract.js';
import { TooManyDescendants } from '../budgets/errors.js';
import { checkBudgetTerms, openBudget, openKeyedBudget } from '../budgets/open.js';
import { cancelledText } from './cancellation/rules.js';
import type { TaskCommands, TaskCommandsDeps } from './commands.js';
import { confine, refuseChosenId } from './confine.js';
import type { RunSpec, SingleTaskSpec, Task, TaskMessage, TaskSpec } from './contract.js';
import {
  DuplicateTask,
  IdempotencyConflict,
  OrderKeyFull,
  SubmissionInProgress,
  TaskNotFound,
  TreeCancelled,
  UnknownDependency,
} from './errors.js';
import { withInputOffloaded } from './large-input.js';
import { checkLabels, inherit, withDefaults } from './lineage.js';
import type { Origin } from './origin.js';
import { mayJoinPayer, originBelowPayer, originOfParent } from './parent.js';
import { atTenantLimits, newRunId } from './placement.js';
import {
  asSubmitted,
  digestOfPublished,
  isSameTask,
  NO_LIMITS,
  oversize,
  prepareForeign,
  prepareRun,
  prepareTask,
  type Stated,
  withFreeKeys,
} from './prepare.js';
import type { SubmittedWith } from './recovery/backup.js';
import { MAX_PER_ORDER_KEY } from './rules/order.js';
import type { NewRun, NewTask, ReadyTask, SubmitAnswer, SubmitContext } from './store-types.js';
import { findOwner, hasTenantKeys, mayCollide, storedIdempotencyKey, withStoredKeys } from './tenant-keys.js';
import { isForeign, nameTaken, type Owned, ownedBy, requireOwn } from './tenant-names.js';
import { withoutDebounce } from './unique.js';
import type { Entrance } from './watermark.js';

/** Stored with a task, so that an agent can later prove that it started a workflow. */
const submitterOf = ({ isAgent, author }: Origin): string | undefined => (isAgent === true ? author : undefined);

/** A step name is not part of a digest: after an upgrade, a workflow repeats submissions that had none. */
const withoutStep = (task: TaskSpec): TaskSpec => (task.step === undefined ? task : { ...task, step: undefined });

export interface Submitted {
  readonly id: string;
  readonly deduplicated: boolean;
}

export type Adoption =
  /** `ready`: this call stored the task, and it may start. `earlier`: another call stored it. */
  | { readonly outcome: 'stored'; readonly ready?: ReadyTask | undefined; readonly earlier?: Task }
  /** Another task holds its unique key. */
  | { readonly outcome: 'deduplicated' }
  /** Another task or a run has its id. */
  | { readonly outcome: 'conflict' };

/** The data needed to restore a lost task. */
export type LostTask = Pick<ReadyTask, 'id' | 'body' | 'traceparent' | 'root' | 'hops'>;

interface StoreOptions {
  readonly adopted?: boolean;
  readonly counts?: boolean;
  readonly mergeDigest?: string;
  readonly watermark?: number | undefined;
}

const MAX_APPENDED = 500;

export class Submissions {
  readonly #deps: TaskCommandsDeps;
  readonly #commands: Pick<TaskCommands, 'trees' | 'dispatchReleased'>;

  constructor(deps: TaskCommandsDeps, commands: Pick<TaskCommands, 'trees' | 'dispatchReleased'>) {
    this.#deps = deps;
    this.#commands = commands;
  }

  /**
   * Stores and dispatches a task. Once this resolves, the task cannot be lost. With `deduplicated`, nothing was stored,
   * because the task with the returned id holds the same unique key, or held it when this idempotency key was first
   * used. `chosenId` also serves as the idempotency key.
   */
  async submit(spec: SingleTaskSpec, caller: Origin, key?: string, chosenId?: string): Promise<Submitted> {
    this.#checkAccepting();
    const origin = mayJoinPayer(caller, spec) ? await originBelowPayer(this.#deps.tasks, caller) : caller;
    // Backpressure: while RabbitMQ confirms slowly, callers wait before their tasks are stored.
    await this.#deps.dispatcher.waitForCapacity();
    if (chosenId !== undefined && !isKnown(chosenId, this.#deps.partitions)) throw PartitionUnknown(chosenId);
    const idempotencyKey = chosenId ?? key;
    refuseChosenId(origin.scope, chosenId);
    let filled = confine(withDefaults(spec, origin), origin.scope);
    const { tasks } = this.#deps;
    const storedKey = mayCollide(key, filled, origin) ? await storedIdempotencyKey(tasks, key, filled, origin) : key;
    let id = chosenId ?? newRunId(this.#deps, [spec], origin, storedKey);
    if (isSpread(id)) id = await atTenantLimits(this.#deps, id, [spec], origin, chosenId === undefined);
    checkColocated(id, [spec]);
    const { budget, on_budget_spent } = spec;
    checkBudgetTerms(spec);
    const submitted_by = submitterOf(origin);
    checkLabels(origin.labels, spec.labels);
    const isPlain = (submitted_by ?? origin.parent ?? origin.untrusted ?? spec.labels) === undefined;
    // A repeated submission is not refused because another tenant has taken its unique key since.
    if (hasTenantKeys(filled))
      filled = await withStoredKeys(tasks, id, [filled], origin).then(
        ([stored]) => stored!,
        async (error) => ((await findOwner(tasks, id)) === undefined ? Promise.reject(error) : filled),
      );
    const template = isPlain ? filled : extended(extended(filled, inherit(origin, spec.labels)), { submitted_by });
    let task = prepareTask(id, template, origin.traceparent, NO_LIMITS);
    const isLarge = oversize(task, this.#deps.limits) !== undefined;
    if (isLarge) task = await withInputOffloaded(this.#deps, task, this.#context(id, origin, {}).root);
    const { backup } = this.#deps;
    if (backup !== undefined) await backup.prepare(task, idempotencyKey !== undefined);
    const entrance = await this.#deps.watermark.entrance(id, origin, budget !== undefined);
    if (
      (budget !== undefined || (idempotencyKey !== undefined && origin.root === undefined)) &&
      entrance.full === undefined
    )
      await this.#openBudget(id, origin, spec, idempotencyKey !== undefined);
    const digest = idempotencyKey === undefined ? '' : digestOf(withoutStep(spec));
    const answer = await this.#storeCounted(task, origin, digest, entrance);
    // No task refers to this input, so the erasure of its tenant would not find it.
    if (isLarge && answer.outcome === 'deduplicated' && answer.id !== id)
      await this.#deps.values.discard(JSON.parse(task.body).parameters_blob);
    if (answer.outcome === 'full') throw storeFull(entrance.full ?? answer.memory);
    if (answer.outcome === 'order_full') throw OrderKeyFull(task.orderKey!, MAX_PER_ORDER_KEY);
    if (answer.outcome === 'too_many') throw this.#tooMany(origin);
    if (answer.outcome === 'tree_cancelled') throw await this.#refused(origin, answer.top);
    if (answer.outcome === 'duplicate' || answer.outcome === 'conflict') await this.#requireOwnId(id, key, task);
    if (answer.outcome === 'deduplicated') await this.#requireOwnHolder(answer.id, task);
    const outcome =
      answer.outcome === 'conflict' && (await this.#isAdopted(task, origin, spec)) ? 'duplicate' : answer.outcome;
    if (outcome === 'conflict') throw IdempotencyConflict(idempotencyKey ?? id, { details: { id } });
    if (backup !== undefined) await this.#save(task, origin, { digest, budget, on_budget_spent }, outcome);
    return answer.outcome === 'deduplicated' ? { id: answer.id, deduplicated: true } : { id, deduplicated: false };
  }

  /** For a submission whose id was taken, by an earlier one or concurrently. */
  async #requireOwnId(id: string, key: string | undefined, owner: Owned): Promise<void> {
    if (owner.tenant !== undefined && isForeign(await findOwner(this.#deps.tasks, id), owner))
      throw nameTaken(key === undefined ? 'id' : 'idempotency key', key ?? id, { id });
  }

  async #requireOwnHolder(holder: string, task: NewTask): Promise<void> {
    if (task.tenant === undefined || task.unique?.debounce !== undefined) return;
    const [found] = await this.#deps.tasks.findTreeTasks([holder]);
    requireOwn('unique key', (JSON.parse(task.body) as TaskMessage).unique!.key, found, task);
  }

  /**
   * Whether this task was restored from its message after Redis lost it. The message lacks the submission digest, so
   * the bodies are compared instead.
   */
  async #isAdopted(task: NewTask, origin: Origin, stated: Stated): Promise<boolean> {
    const [known, body] = await Promise.all([this.#deps.tasks.find(task.id), this.#deps.tasks.body(task.id)]);
    if (body === undefined || !isSameTask(asSubmitted(body, known), task, stated)) return false;
    const { outcome } = await this.#store(task, origin, 'adopted');
    return outcome === 'duplicate' || outcome === 'accepted';
  }

  /** Copies a task to the backup if `outcome` shows that it is stored. */
  async #save(
    task: NewTask,
    origin: Origin,
    how: Pick<SubmittedWith, 'digest' | 'labels' | keyof BudgetTerms>,
    outcome: SubmitAnswer['outcome'],
  ): Promise<void> {
    if (outcome !== 'accepted' && outcome !== 'duplicate') return;
    const { traceparent, root, hops } = this.#context(task.id, origin, {});
    await this.#deps.backup?.save(task, { ...how, traceparent, root, hops }, outcome === 'duplicate');
  }

  /** Stores a task and counts it in its root's budget. If both are in the same partition, one script does both. */
  #storeCounted(task: NewTask, origin: Origin, digest: string, { watermark }: Entrance): Promise<SubmitAnswer> {
    const { maxDescendants: max, root } = this.#context(task.id, origin, { counts: true });
    if (max === undefined || partitionOf(root) === partitionOf(task.id))
      return this.#store(task, origin, digest, { counts: true, mergeDigest: digest, watermark });
    return this.#counted(root, 1, max, () => this.#store(task, origin, digest, { mergeDigest: digest }));
  }

  /** Counts tasks in their root's budget, then stores them. Duplicate and rejected tasks are subtracted again. */
  async #counted<Answer extends { readonly outcome: string }>(
    root: string,
    tasks: number,
    max: number | undefined,
    store: () => Promise<Answer>,
  ): Promise<Answer | { readonly outcome: 'too_many' }> {
    if (max === undefined) return store();
    const { budgets } = this.#deps;
    if (!(await budgets.descend(root, tasks, max))) return { outcome: 'too_many' };
    const answer = await store();
    if (answer.outcome !== 'accepted') await budgets.descend(root, -tasks, max);
    return answer;
  }

  /** Stores a task published by another program. It does not dispatch the task, which already has a message. */
  async adopt(task: NewTask, origin: Origin, stated: Stated): Promise<Adoption> {
    if (!isKnown(task.id, this.#deps.partitions)) throw PartitionUnknown(task.id);
    await this.#deps.backup?.prepare(task, true);
    const mergeDigest = digestOfPublished(task);
    const hasPriorityOfKey = stated.priority === undefined && task.priority !== toClass(undefined);
    const { watermark, full } = await this.#deps.watermark.entrance(task.id, origin, false);
    const how = { adopted: true, mergeDigest, watermark };
    const answer = await this.#store({ ...task, hasPriorityOfKey }, origin, 'adopted', how);
    if (answer.outcome === 'full') throw storeFull(full ?? answer.memory);
    const { outcome } = answer;
    await this.#save(task, origin, { digest: 'adopted' }, outcome);
    if (outcome === 'order_full') throw OrderKeyFull(task.orderKey!, MAX_PER_ORDER_KEY);
    if (answer.outcome === 'accepted') return { outcome: 'stored', ready: answer.ready };
    if (answer.outcome === 'deduplicated') await this.#requireOwnHolder(answer.id, task);
    if (outcome === 'deduplicated') return { outcome };
    const earlier = await this.#findSame(task, stated);
    return earlier === undefined ? { outcome: 'conflict' } : { outcome: 'stored', earlier };
  }

  /** Whether the task stored under this id is the same task, not another one with the same id. */
  async isStored(task: NewTask, stated: Stated): Promise<boolean> {
    return (await this.#findSame(task, stated)) !== undefined;
  }

  async #findSame(task: NewTask, stated: Stated): Promise<Task | undefined> {
    const { tasks } = this.#deps;
    const [known, body] = await Promise.all([tasks.find(task.id), tasks.body(task.id)]);
    if (known === undefined || body === undefined || isForeign(known, task)) return undefined;
    // The body of a redriven or debounced task may differ from its original message.
    if ((known.deaths ?? 0) > 0 || known.merged !== undefined) return known;
    return isSameTask(asSubmitted(body, known), task, stated) ? known : undefined;
  }

  /** Whether the stored task with this id matches `spec`. Dependencies are not compared. */
  async isInRun(id: string, spec: Omit<SingleTaskSpec, 'budget'>): Promise<boolean> {
    const { labels } = await this.#joined(splitTaskId(id).run);
    const task = prepareTask(id, { ...spec, workflow_type: labels?.workflow_type }, '', NO_LIMITS);
    if (await this.isStored(task, spec)) return true;
    const { tasks } = this.#deps;
    const [handoffs, body, known] = await Promise.all([tasks.handoffs(id), tasks.body(id), tasks.find(id)]);
    if (handoffs.length === 0 || body === undefined) return false;
    // A handoff changes these two fields.
    const { capability, assigned_to } = JSON.parse(task.body) as TaskMessage;
    return isSameTask(JSON.stringify({ ...JSON.parse(asSubmitted(body, known)), capability, assigned_to }), task, spec);
  }

  async #store(
    task: NewTask,
    origin: Origin,
    digest: string,
    { adopted = false, counts = false, mergeDigest = '', watermark }: StoreOptions = {},
  ): Promise<SubmitAnswer> {
    const { tasks, outcomes, dispatcher, emitter } = this.#deps;
    if (!adopted) outcomes.expect(task.id);
    // The caller that adopts a task already has its message.
    // A restored descendant goes through a claim, which checks whether its tree was cancelled.
    const isRestoredChild = digest === 'adopted' && task.lineage?.parent !== undefined;
    const assigns = !adopted && !isRestoredChild && dispatcher.assigns;
    const context = this.#context(task.id, origin, { adopted, counts });
    const answer = await tasks.submit(
      task,
      extended(context, { mergeDigest: mergeDigest || undefined, watermark }),
      digest,
      assigns,
    );
    if (answer.outcome === 'accepted') {
      emitter.emit(
        'task.submitted',
        {
          task: task.id,
          capability: task.capability,
          priority: PRIORITIES[task.priority],
          ...ownedBy(task.tenant),
          ...(origin.parent !== undefined && { parent: origin.parent }),
        },
        { message: task.body },
      );
      if (answer.ready !== undefined && !adopted) dispatcher.dispatch([answer.ready]);
    } else if (!adopted) {
      outcomes.unexpect(task.id);
    }
    if (answer.outcome === 'deduplicated') {
      const debounced = task.unique?.debounce !== undefined;
      if (debounced) await this.#deps.backup?.inputReplaced(answer.id, task.capability);
      if (answer.isRepeat) return answer;
      emitter.emit('task.deduplicated', {
        task: answer.id,
        capability: task.capability,
        ...(debounced && { debounced }),
      });
    }
    return answer;
  }

  /**
   * Stores all tasks of a run or none. Resolves to the run id and the task ids in submission order. With `appendTo`,
   * adds up to 500 tasks to an existing run, and `spec.labels` applies only to them.
   */
  async submitRun(
    spec: RunSpec,
    caller: Origin,
    appendTo?: string,
  ): Promise<{ run: string; tasks: readonly string[] }> {
    this.#checkAccepting();
    if (appendTo !== undefined && spec.tasks.length > MAX_APPENDED) {
      throw InvalidInput(
        'The run',
        `at most ${MAX_APPENDED} tasks can be added to a run per call, but ${spec.tasks.length} were given; add them in batches`,
      );
    }
    const { id, idempotency_key: key, parent } = spec;
    const named = parent === undefined ? caller : await originOfParent(this.#deps.tasks, parent, caller);
    const joinsPayer = appendTo === undefined && mayJoinPayer(named, spec);
    const origin = joinsPayer ? await originBelowPayer(this.#deps.tasks, named) : named;
    refuseChosenId(origin.scope, id);
    const filled = spec.tasks.map((task) => confine(withDefaults(task, origin), origin.scope));
    const owner = { tenant: filled[0]?.tenant };
    const { tasks } = this.#deps;
    const storedKey =
      id === undefined && mayCollide(key, owner, origin) ? await storedIdempotencyKey(tasks, key, owner, origin) : key;
    let run = appendTo ?? id ?? newRunId(this.#deps, spec.tasks, origin, storedKey);
    if (isSpread(run)) run = await atTenantLimits(this.#deps, run, spec.tasks, origin, (appendTo ?? id) === undefined);
    checkColocated(run, spec.tasks);
    checkBudgetTerms(spec);
    const { backup } = this.#deps;
    if (backup !== undefined && appendTo !== undefined && (await this.#deps.tasks.runTasks(run)).length === 0)
      await backup.recoverUnfinished(run);
    const joined = appendTo === undefined ? undefined : await this.#joined(run);
    // A new run may repeat a label of its submitter, such as workflow_type. Only the run itself gets the new value.
    if (joined !== undefined) checkLabels({ ...joined.labels, ...origin.labels }, spec.labels);
    const inherited = inherit(origin, { ...spec.labels, ...joined?.labels });
    if (origin.root === undefined) inherited.budgeted = joined?.budgeted;
    const owned = {
      ...spec,
      tasks: filled.some(hasTenantKeys) ? await withStoredKeys(tasks, run, filled, origin) : filled,
    };
    const prepared = prepareRun(
      run,
      joined === undefined ? owned : withFreeKeys({ ...owned, labels: joined.labels }, this.#deps.names),
      origin.traceparent,
      NO_LIMITS,
      joined?.keys,
      { ...inherited, submitted_by: submitterOf(origin) },
    );
    const repeatable = key !== undefined || id !== undefined;
    const context = this.#context(run, origin, { counts: true });
    for (const [i, task] of prepared.entries())
      if (oversize(task, this.#deps.limits) !== undefined)
        prepared[i] = await withInputOffloaded(this.#deps, task, context.root);
    if (backup !== undefined) await Promise.all(prepared.map((task) => backup.prepare(task, repeatable)));
    const { watermark, full } = await this.#deps.watermark.entrance(run, origin, spec.budget !== undefined);
    const mayBeKnown = repeatable && appendTo === undefined;
    if ((spec.budget !== undefined || (mayBeKnown && origin.root === undefined)) && full === undefined)
      await this.#openBudget(run, origin, spec, mayBeKnown);
    const stored = {
      run,
      tasks: prepared,
      labels: spec.labels ?? {},
      digest: repeatable ? digestOf({ ...spec, tasks: spec.tasks.map(withoutStep), traceparent: undefined }) : '',
      append: appendTo !== undefined,
      leaveRest: true,
      assigns: this.#deps.dispatcher.assigns,
    };
    const answer = await this.#counted(context.root, prepared.length, context.maxDescendants, () =>
      this.#deps.tasks.submitRun(stored, watermark === undefined ? context : { ...context, watermark }),
    );
    if (answer.outcome === 'too_many') throw this.#tooMany(origin);
    if (answer.outcome === 'duplicate' || answer.outcome === 'conflict')
      await this.#requireOwnId(run, id === undefined ? key : undefined, owner);
    switch (answer.outcome) {
      case 'accepted':
        this.#deps.emitter.emit('run.submitted', {
          run,
          tasks: prepared.length,
          ...(origin.parent !== undefined && { parent: origin.parent }),
        });
        // The rest of a large run is released in the background. If this process dies, a manager continues.
        inBackground(
          this.#deps.emitter,
          'release',
          this.#commands.dispatchReleased({
            outcome: 'settled',
            ready: answer.ready,
            ended: [],
            more: answer.more === true,
          }),
        );
        break;
      case 'duplicate':
        if (backup !== undefined) await this.#addLost(stored, context);
        break;
      case 'conflict':
        throw IdempotencyConflict(key ?? run, { details: { id: run } });
      case 'full':
        throw storeFull(full ?? answer.memory);
      case 'busy':
        throw SubmissionInProgress(run);
      case 'tree_cancelled':
        throw await this.#refused(origin, answer.top);
      case 'no_run':
        throw TaskNotFound(run);
      case 'order_full':
        throw OrderKeyFull(answer.key, MAX_PER_ORDER_KEY);
      case 'task_exists':
        throw DuplicateTask(answer.key);
      case 'unknown_dependency':
        throw UnknownDependency(answer.task, answer.dependency);
    }
    if (backup !== undefined) {
      const { budget, on_budget_spent } = spec;
      const how = { digest: stored.digest, labels: joined?.labels ?? stored.labels, budget, on_budget_spent };
      await Promise.all(prepared.map((task) => this.#save(task, origin, how, answer.outcome)));
    }
    return { run, tasks: prepared.map((task) => task.id) };
  }

  /** A recovered run contains only its workflows. Resubmitting the run adds the other tasks. */
  async #addLost(run: NewRun, context: SubmitContext): Promise<void> {
    const { tasks } = this.#deps;
    const findLost = async (): Promise<NewTask[]> => {
      const known = new Set(await tasks.runTasks(run.run));
      return run.tasks.filter(({ id }) => !known.has(id));
    };
    const lost = await findLost();
    if (lost.length === 0) return;
    const answer =
      lost.length > MAX_APPENDED ? undefined : await tasks.submitRun({ ...run, tasks: lost, append: true }, context);
    if (answer?.outcome === 'accepted')
      return this.#commands.dispatchReleased({
        outcome: 'settled',
        ready: answer.ready,
        ended: [],
        more: answer.more === true,
      });
    // A concurrent call has added them.
    if ((await findLost()).length === 0) return;
    throw InvalidInput(
      `Run '${run.run}'`,
      `Redis has lost it, and only its workflows were recovered; submit its other ${lost.length} tasks as a new run`,
    );
  }

  /** The keys and labels of the run that tasks are added to. New tasks inherit the labels and the budget. */
  async #joined(run: string): Promise<{ keys: ReadonlySet<string>; labels: RunSpec['labels']; budgeted?: boolean }> {
    const { tasks } = this.#deps;
    const [ids, found] = await Promise.all([tasks.runTasks(run), tasks.findRun(run)]);
    if (ids.length === 0) throw TaskNotFound(run);
    return { keys: new Set(ids.map((id) => splitTaskId(id).key)), labels: found?.labels, budgeted: found?.budgeted };
  }

  /**
   * Stores and dispatches a task whose record no longer exists, under the same id. Of several concurrent calls, only
   * one returns 'accepted'.
   */
  async resubmit(
    task: NewTask,
    origin: Origin,
  ): Promise<Exclude<SubmitAnswer['outcome'], 'too_many' | 'tree_cancelled' | 'order_full' | 'full'>> {
    await this.#deps.dispatcher.waitForCapacity();
    const answer = await this.#store(withoutDebounce(task), origin, 'adopted');
    if (answer.outcome === 'tree_cancelled') throw await this.#refused(origin, answer.top);
    if (answer.outcome === 'full') throw storeFull(answer.memory);
    const { outcome } = answer;
    if (outcome === 'too_many') throw this.#tooMany(origin);
    if (outcome === 'order_full') throw OrderKeyFull(task.orderKey!, MAX_PER_ORDER_KEY);
    await this.#save(task, origin, { digest: 'adopted' }, outcome);
    return outcome;
  }

  /** Restores a task that was among the store's lost writes. A task from a run is restored as a standalone task. */
  async storeAgain({ id, body, traceparent, root, hops }: LostTask): Promise<void> {
    const task = prepareForeign(id, JSON.parse(body) as TaskMessage, traceparent, this.#deps.limits);
    await this.#deps.backup?.prepare(task, true);
    await this.resubmit(task, { traceparent, root, hops });
  }

  /** Rejects a submission while RabbitMQ is unavailable. Called first, so that a rejected task is never stored. */
  #checkAccepting(): void {
    const { bus } = this.#deps;
    if (bus.state === 'blocked') throw Throttled('its memory or disk alarm is on');
    if (bus.state !== 'ready') throw BrokerUnavailable('the configured address', `the connection is ${bus.state}`);
  }

  /**
   * Sets the budget of a new root. Throws INVALID_INPUT if the submitter is a handler. With `mayBeKnown`, a task or run
   * with this id may already exist, and then keeps its budget.
   */
  async #openBudget(id: string, { root, hops = 0 }: Origin, terms: BudgetTerms, mayBeKnown: boolean): Promise<void> {
    if (hops > 0 && root !== undefined)
      throw InvalidInput('The budget', `tasks that a handler submits share the budget of their root '${root}'`);
    const { tasks, budgets } = this.#deps;
    const owner = root ?? splitTaskId(id).run;
    if (!mayBeKnown) return openBudget(budgets, owner, terms);
    const isKnown = async (each: string) => ((await tasks.find(each)) ?? (await tasks.findRun(each))) !== undefined;
    await openKeyedBudget(budgets, owner, terms, async (isUsed) => {
      if ((await isKnown(id)) || (owner !== id && (await isKnown(owner)))) return true;
      // A recovery restores the budget before it stores the task.
      return isUsed && (await this.#deps.backup?.recover(owner)) === true;
    }).catch((error) => {
      // The Redis users of releases without budgets may not read them, and must still be able to submit.
      if (terms.budget !== undefined || !isDenied(error)) throw error;
    });
  }

  async #refused({ root = '', parent = '' }: Origin, top: string): Promise<Error> {
    await this.#commands.trees.cancelRefused(root, parent);
    return TreeCancelled(parent, cancelledText({ top }));
  }

  #tooMany({ root = '' }: Origin): Error {
    return TooManyDescendants(root, this.#deps.limits.maxDescendants);
  }

  /** `adopted`: no instance is notified when the task finishes. `counts`: a handler's task counts towards its root. */
  #context(id: string, origin: Origin, { adopted = false, counts = false }): SubmitContext {
    const hops = origin.hops ?? 0;
    if (hops > this.#deps.limits.maxHops) {
      throw InvalidInput(
        'The task',
        `it is ${hops} submissions away from its root${origin.root === undefined ? '' : ` '${origin.root}'`}, the limit is ${this.#deps.limits.maxHops} (MUSTER_MAX_HOPS): agents may be submitting to each other in a cycle`,
      );
    }
    const context = {
      owner: adopted ? '' : this.#deps.instance,
      traceparent: origin.traceparent,
      root: origin.root ?? splitTaskId(id).run,
      hops,
    };
    return counts && hops > 0 && origin.root !== undefined
      ? extended(context, { maxDescendants: this.#deps.limits.maxDescendants })
      : context;
  }
}
