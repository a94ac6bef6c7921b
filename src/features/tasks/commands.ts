// Submits, cancels, approves and redrives tasks and runs. Available in every process with a Redis connection. Processes
// may run these commands concurrently and may crash at any point: each step is atomic in the store, and a manager
// finishes incomplete work.

import { inBackground } from '../../base/async/service.js';
import { ladderAtLeastMs } from '../../base/bus/delay-ladder.js';
import type { Bus } from '../../base/bus/port.js';
import { BrokerUnavailable, InvalidInput, Throttled } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { splitTaskId } from '../../base/names.js';
import {
  checkColocated,
  colocatedId,
  globalNeed,
  isKnown,
  isSpread,
  PartitionUnknown,
  type PlacedTask,
  partitionOf,
  spreadId,
} from '../../base/partitions.js';
import { PRIORITIES, type Priority, type PriorityInput, toClass } from '../../base/priority.js';
import { storeFull } from '../../base/redis/memory.js';
import type { Names } from '../../base/time/clock.js';
import type { Scope } from '../access/contract.js';
import type { BudgetTerms } from '../budgets/contract.js';
import { TooManyDescendants } from '../budgets/errors.js';
import { checkBudgetTerms, openBudget, openKeyedBudget } from '../budgets/open.js';
import { roundOfApproval } from '../budgets/rules.js';
import type { BudgetStore } from '../budgets/store.js';
import type { ChargeStore } from '../costs/store.js';
import type { Emitter } from '../emitter.js';
import { type Decider, type Decision, recordable } from '../journal/decisions.js';
import type { Journal } from '../journal/store.js';
import type { Partitioning } from '../stores.js';
import type { Values } from '../values/values.js';
import { checkApprovalData } from './approvals/data.js';
import { decisionAbout } from './approvals/decision.js';
import { applyAnswer } from './budget/answer.js';
import { cancelledText } from './cancellation/rules.js';
import { TreeCanceller } from './cancellation/sweep.js';
import { confine, refuseChosenId } from './confine.js';
import type { Labels, RunSpec, SingleTaskSpec, Task, TaskMessage, TaskReason, TaskSpec } from './contract.js';
import type { Dispatcher } from './dispatch/dispatcher.js';
import {
  DuplicateTask,
  IdempotencyConflict,
  OrderKeyFull,
  PriorityFixed,
  SubmissionInProgress,
  TaskNotFound,
  TreeCancelled,
  UnknownDependency,
} from './errors.js';
import { withInputOffloaded } from './large-input.js';
import { checkLabels, inherit, withDefaults } from './lineage.js';
import type { Outcomes } from './outcomes.js';
import { originOfParent } from './parent.js';
import {
  asSubmitted,
  digestOfPublished,
  isSameTask,
  type Limits,
  NO_LIMITS,
  oversize,
  prepareForeign,
  prepareRun,
  prepareTask,
  runIdOfKey,
  type Stated,
  withFreeKeys,
} from './prepare.js';
import type { SubmittedWith, TaskBackup } from './recovery/backup.js';
import { MAX_PER_ORDER_KEY } from './rules/order.js';
import { APPROVAL } from './rules/reserved-keys.js';
import type { TaskStore } from './store.js';
import type {
  ApprovalAnswer,
  NewRun,
  NewTask,
  ReadyTask,
  Redrive,
  RedriveAnswer,
  SettleAnswer,
  SubmitAnswer,
  SubmitContext,
} from './store-types.js';
import { withoutDebounce } from './unique.js';
import type { Untrusted } from './untrusted/contract.js';
import { UNTRUSTED_APPROVAL } from './untrusted/rules.js';
import type { Entrance, Watermark } from './watermark.js';

/** The request or handler that submits a task. A handler's tasks inherit its root, with `hops` increased by one. */
export interface Origin {
  readonly traceparent: string;
  readonly root?: string;
  readonly hops?: number;
  /** The length of the chain of nested requests that led to this one. */
  readonly asked?: number;
  /** The HTTP caller that requests name as their `source_agent`. */
  readonly source?: string;
  /** Scopes idempotency keys to an HTTP caller. Unset for SDK clients, which share one scope. */
  readonly caller?: string;
  /**
   * The name of an authenticated HTTP caller in sessions, votes and threads: its agent, or its credentials. Unset for
   * SDK clients.
   */
  readonly author?: string;
  /** The author is an agent without an instance: one that uses an API key or token, or a model over MCP. */
  readonly isAgent?: boolean;
  /** The scope of an HTTP caller, which restricts what it may submit. */
  readonly scope?: Scope | undefined;
  /** The task whose handler makes the call. */
  readonly parent?: string;
  /** What the new tasks inherit from `parent`; see originBelow(). */
  readonly ancestors?: string[] | undefined;
  readonly detachedAncestor?: string | undefined;
  readonly labels?: Labels | undefined;
  readonly budgeted?: boolean | undefined;
  readonly tenant?: string | undefined;
  readonly priority?: PriorityInput | undefined;
  /** Marks the new tasks; see untrustedFrom(). */
  readonly untrusted?: Untrusted | undefined;
  /** The task that a marked HTTP caller says it runs. Unlike `parent`, it passes nothing on to new tasks. */
  readonly forTask?: string | undefined;
  /** The submission belongs to accepted work although no task makes it, so a full Redis does not refuse it. */
  readonly isAccepted?: boolean | undefined;
  /** Called before the caller's client returns untrusted data. The client rejects if this does. */
  readonly onUntrusted?: ((mark: Untrusted) => Promise<void>) | undefined;
}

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

/** The person who decides an approval. `key` selects an approval that a handler is waiting for. */
export interface Approver extends Decider, Pick<ApprovalAnswer, 'key' | 'question' | 'risk' | 'isByAgent'> {
  /** Further details for the journal. */
  readonly details?: Decision['details'];
}

/** Copies decisions from the task store to the task's history, so that they survive the loss of the task store. */
export interface HistoryRecorder {
  answers(id: string, answers: readonly { key: string; text: string; isRefusal: boolean }[]): Promise<void>;
  /** Never rejects: a task can be cancelled while the history store is unavailable. */
  end(id: string): Promise<void>;
}

export interface TaskCommandsDeps {
  readonly bus: Bus;
  readonly tasks: TaskStore;
  readonly dispatcher: Dispatcher;
  readonly outcomes: Outcomes;
  readonly emitter: Emitter;
  readonly names: Names;
  /** The id of this instance, which is notified when its tasks finish. */
  readonly instance: string;
  readonly limits: Limits & { readonly maxHops: number; readonly maxDescendants: number };
  readonly budgets: BudgetStore;
  readonly charges?: ChargeStore | undefined;
  readonly journal: Journal;
  readonly values: Values;
  readonly watermark: Watermark;
  readonly history: HistoryRecorder;
  /** Closes the threads of a finished task's pending handoffs. Never rejects. */
  readonly closeHandoffs: (task: string) => Promise<void>;
  /** Set with PostgreSQL. */
  readonly backup?: TaskBackup | undefined;
  readonly partitions?: Partitioning | undefined;
  /** Whether the tasks of a capability may be in any partition. */
  readonly spreads: (capability: string) => boolean;
  readonly isTenantLimited: (tenant: string) => Promise<boolean>;
}

interface StoreOptions {
  readonly adopted?: boolean;
  readonly counts?: boolean;
  readonly mergeDigest?: string;
  readonly watermark?: number | undefined;
}

/** The number of dependents released per store call. */
const RELEASE = 250;
const MAX_APPENDED = 500;

export class TaskCommands {
  readonly #deps: TaskCommandsDeps;
  readonly trees: TreeCanceller;

  constructor(deps: TaskCommandsDeps) {
    this.#deps = deps;
    const { tasks, emitter, backup } = deps;
    this.trees = new TreeCanceller({ tasks, emitter, backup, cancel: (...args) => this.cancel(...args) });
  }

  /**
   * Stores and dispatches a task. Once this resolves, the task cannot be lost. With `deduplicated`, nothing was stored,
   * because the task with the returned id holds the same unique key, or held it when this idempotency key was first
   * used. `chosenId` also serves as the idempotency key.
   */
  async submit(spec: SingleTaskSpec, origin: Origin, key?: string, chosenId?: string): Promise<Submitted> {
    this.#checkAccepting();
    // Backpressure: while RabbitMQ confirms slowly, callers wait before their tasks are stored.
    await this.#deps.dispatcher.waitForCapacity();
    if (chosenId !== undefined && !isKnown(chosenId, this.#deps.partitions)) throw PartitionUnknown(chosenId);
    const idempotencyKey = chosenId ?? key;
    let id = chosenId ?? this.#newRun([spec], origin, key);
    if (isSpread(id)) id = await this.#atTenantLimits(id, [spec], origin, chosenId === undefined);
    checkColocated(id, [spec]);
    const { budget, on_budget_spent } = spec;
    checkBudgetTerms(spec);
    const submitted_by = submitterOf(origin);
    checkLabels(origin.labels, spec.labels);
    const isPlain = (submitted_by ?? origin.parent ?? origin.untrusted ?? spec.labels) === undefined;
    refuseChosenId(origin.scope, chosenId);
    const filled = confine(withDefaults(spec, origin), origin.scope);
    const template = isPlain ? filled : { ...filled, ...inherit(origin, spec.labels), submitted_by };
    let task = prepareTask(id, template, origin.traceparent, NO_LIMITS);
    const isLarge = oversize(task, this.#deps.limits) !== undefined;
    if (isLarge) task = await withInputOffloaded(this.#deps, task, this.#context(id, origin, {}).root);
    const { backup } = this.#deps;
    if (backup !== undefined) await backup.prepare(task, idempotencyKey !== undefined);
    const entrance = await this.#deps.watermark.entrance(id, origin, budget !== undefined);
    if (budget !== undefined && entrance.full === undefined)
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
    const outcome =
      answer.outcome === 'conflict' && (await this.#isAdopted(task, origin, spec)) ? 'duplicate' : answer.outcome;
    if (outcome === 'conflict') throw IdempotencyConflict(idempotencyKey ?? id, { details: { id } });
    if (backup !== undefined) await this.#save(task, origin, { digest, budget, on_budget_spent }, outcome);
    return answer.outcome === 'deduplicated' ? { id: answer.id, deduplicated: true } : { id, deduplicated: false };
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
    if (known === undefined || body === undefined) return undefined;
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
      { ...context, ...(mergeDigest !== '' && { mergeDigest }), ...(watermark !== undefined && { watermark }) },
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
    const origin = parent === undefined ? caller : await originOfParent(this.#deps.tasks, parent, caller);
    let run = appendTo ?? id ?? this.#newRun(spec.tasks, origin, key);
    if (isSpread(run)) run = await this.#atTenantLimits(run, spec.tasks, origin, (appendTo ?? id) === undefined);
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
    refuseChosenId(origin.scope, id);
    const owned = { ...spec, tasks: spec.tasks.map((task) => confine(withDefaults(task, origin), origin.scope)) };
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
    if (spec.budget !== undefined && full === undefined)
      await this.#openBudget(run, origin, spec, repeatable && appendTo === undefined);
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
          this.dispatchReleased({ outcome: 'settled', ready: answer.ready, ended: [], more: answer.more === true }),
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
      return this.dispatchReleased({ outcome: 'settled', ready: answer.ready, ended: [], more: answer.more === true });
    // A concurrent call has added them.
    if ((await findLost()).length === 0) return;
    throw InvalidInput(
      `Run '${run.run}'`,
      `Redis has lost it, and only its workflows were recovered; submit its other ${lost.length} tasks as a new run`,
    );
  }

  /** The id of a new run. If the run may be in any partition, the id encodes the partition. */
  #newRun(tasks: readonly PlacedTask[], { hops = 0, root, caller }: Origin, key: string | undefined): string {
    const { names, partitions, spreads } = this.#deps;
    // A key must always map to the same partition, even if partitions are added.
    if (key !== undefined) return runIdOfKey(key, caller);
    const id = names.runId();
    if (partitions === undefined) return id;
    // Handlers wait for the tasks they submit, and a script sees only one partition, usually the root's.
    if (hops > 0 && root !== undefined) return colocatedId(root, id);
    const mayMove = (task: PlacedTask): boolean => spreads(task.capability) && globalNeed(task) === undefined;
    return partitions.used > 1 && tasks.every(mayMove) ? spreadId(id, partitions.used) : id;
  }

  /**
   * Limits apply only in the first partition, so the new run of a tenant with a limit gets an id that is not spread.
   * Throws INVALID_INPUT if the run cannot move. A tree that began before its tenant had a limit may continue.
   */
  async #atTenantLimits(run: string, tasks: readonly PlacedTask[], origin: Origin, isNew: boolean): Promise<string> {
    const isBelow = (origin.hops ?? 0) > 0 && origin.root !== undefined;
    for (const tenant of new Set(tasks.map((task) => task.tenant ?? origin.tenant))) {
      if (tenant === undefined || (isBelow && tenant === origin.tenant)) continue;
      if (!(await this.#deps.isTenantLimited(tenant))) continue;
      if (isNew && !isBelow) return this.#deps.names.runId();
      throw InvalidInput(
        `The task of the tenant '${tenant}'`,
        `the tenant's limit has no effect because run '${run}' may be in any partition; submit the task as a new run`,
      );
    }
    return run;
  }

  /** The keys and labels of the run that tasks are added to. New tasks inherit the labels and the budget. */
  async #joined(run: string): Promise<{ keys: ReadonlySet<string>; labels: RunSpec['labels']; budgeted?: boolean }> {
    const { tasks } = this.#deps;
    const [ids, found] = await Promise.all([tasks.runTasks(run), tasks.findRun(run)]);
    if (ids.length === 0) throw TaskNotFound(run);
    return { keys: new Set(ids.map((id) => splitTaskId(id).key)), labels: found?.labels, budgeted: found?.budgeted };
  }

  /**
   * Ends an unfinished task. Its dependents fail, are skipped or continue according to their failure rules. `by` is the
   * requester.
   */
  async cancel(
    id: string,
    reason: TaskReason = 'cancelled_by_request',
    note?: string,
    by?: string,
  ): Promise<{ cancelled: boolean; state: string }> {
    const state = reason === 'deadline' || reason === 'timeout' ? 'dead' : 'cancelled';
    const { tasks, backup } = this.#deps;
    let answer = await tasks.cancel(id, { state, reason, note });
    if (answer.outcome === 'unknown' && backup !== undefined) {
      if (await backup.hasCompleted(id)) return { cancelled: false, state: 'completed' };
      if (await backup.recover(id)) answer = await tasks.cancel(id, { state, reason, note });
    }
    if (answer.outcome === 'unknown') throw TaskNotFound(id);
    if (answer.outcome === 'already_final') return { cancelled: false, state: answer.state };
    const capability = answer.capability ?? '';
    if (state === 'cancelled')
      this.#deps.emitter.emit('task.cancelled', { task: id, capability, reason, ...(by !== undefined && { by }) });
    else this.#deps.emitter.emit('task.dead', { task: id, capability, reason, attempt: 0, error: reason });
    await Promise.all([this.#deps.history.end(id), this.dispatchReleased(answer.released)]);
    if (answer.state === 'suspended' || answer.state === 'running') await this.#deps.closeHandoffs(id);
    return { cancelled: true, state };
  }

  /** Resolves to the previous priority. Rejects with TASK_NOT_FOUND or PRIORITY_FIXED. */
  async setPriority(id: string, priority: Priority, by: string): Promise<Priority> {
    const { tasks, backup, emitter } = this.#deps;
    let answer = await tasks.setPriority(id, toClass(priority));
    if (answer.outcome === 'unknown' && (await backup?.recover(id)))
      answer = await tasks.setPriority(id, toClass(priority));
    if (answer.outcome === 'refused') throw PriorityFixed(id, answer.state);
    if (answer.outcome !== 'set')
      throw answer.outcome === 'unknown' ? TaskNotFound(id) : PriorityFixed(id, 'published');
    const { capability, ready, delayed } = answer;
    if (delayed !== undefined) this.#deps.dispatcher.delay(delayed.task, ladderAtLeastMs(delayed.afterMs));
    this.release(ready);
    const previous = PRIORITIES[answer.previous];
    if (previous !== priority) emitter.emit('task.priority_changed', { task: id, capability, priority, previous, by });
    return previous;
  }

  /**
   * Marks a task that can never start as dead, with `error` in its dead letter: a ready task whose message RabbitMQ
   * always refuses, or a limited task in a deadlock. No-op if the task is not in `state`.
   */
  async giveUp(id: string, error: unknown, state: 'ready' | 'limited' = 'ready'): Promise<void> {
    const { code, message: note } = errorRecord(error);
    const reason = 'not_retryable';
    const only = state === 'ready' ? { onlyReady: true } : { onlyLimited: true };
    const answer = await this.#deps.tasks.cancel(id, { state: 'dead', reason, code, note, ...only });
    if (answer.outcome !== 'cancelled') return;
    const capability = answer.capability ?? '';
    this.#deps.emitter.emit('task.dead', { task: id, capability, reason, attempt: 0, error: note });
    await this.dispatchReleased(answer.released);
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

  /** Returns false if the task is not waiting for this approval. */
  async approve(id: string, given: Approver & Pick<ApprovalAnswer, 'note' | 'data'>): Promise<boolean> {
    const { by, note } = given;
    await checkApprovalData(this.#deps.tasks, id, given, this.#deps.limits.maxPayload);
    return this.#answerApproval(id, given, (about) =>
      this.#deps.emitter.emit('task.approved', { ...about, by, ...(note === undefined ? {} : { note }) }),
    );
  }

  /**
   * Refuses an approval. A task that needs it in order to start is cancelled; a handler that waits for it resumes.
   * Returns false if the task is not waiting for this approval.
   */
  async refuse(id: string, { reason, ...approver }: Approver & { readonly reason: string }): Promise<boolean> {
    const { tasks, emitter } = this.#deps;
    const { key, by, question } = approver;
    const refusal = { ...approver, refuse: true, note: reason };
    if (await this.#answerApproval(id, refusal, (about) => emitter.emit('task.refused', { ...about, by, reason })))
      return true;
    if (question !== undefined) return false;
    if ((key ?? APPROVAL) !== APPROVAL) return false;
    const note = `${by} refused it: ${reason}`;
    const decision = await this.#decision(id, refusal);
    const ended = await tasks.cancel(id, {
      state: 'cancelled',
      reason: 'refused',
      note,
      onlyUnapproved: true,
      decision,
    });
    if (ended.outcome !== 'cancelled') return false;
    const about = { task: id, capability: ended.capability ?? '' };
    emitter.emit('task.refused', { ...about, by, reason });
    emitter.emit('task.cancelled', { ...about, reason: 'refused' });
    await Promise.all([this.#deps.history.end(id), this.dispatchReleased(ended.released), this.#deps.journal.flush()]);
    return true;
  }

  #decision(id: string, { refuse, note, data, details, ...decider }: Approver & ApprovalAnswer): Promise<Decision> {
    return decisionAbout(this.#deps, id, {
      ...decider,
      action: refuse === true ? 'task.refuse' : 'task.approve',
      object: id,
      reason: note,
      details: { ...details, data: recordable(data) },
    });
  }

  async #answerApproval(
    id: string,
    given: Approver & ApprovalAnswer,
    announce: (about: { task: string; capability: string; approval?: string }) => void,
  ): Promise<boolean> {
    const { tasks, backup } = this.#deps;
    const described = async () => ({ ...given, decision: await this.#decision(id, given) });
    let how = await described();
    let answered = await tasks.approve(id, how);
    if (answered.outcome === 'unknown' && (await backup?.recover(id))) {
      how = await described();
      answered = await tasks.approve(id, how);
    }
    const { outcome, ready, capability, answers } = answered;
    if (outcome === 'unknown') throw TaskNotFound(id);
    this.release(ready);
    if (outcome === 'not_waiting' && how.isByAgent === true) await this.#checkMayDecide(id, capability, how.key);
    if (outcome === 'not_waiting' && !(await backup?.answer(id, capability, how))) return false;
    announce({ task: id, capability, ...((how.key ?? APPROVAL) === APPROVAL ? {} : { approval: how.key! }) });
    const isRefusal = outcome === 'refused';
    for (const { key, text } of answers ?? []) {
      const round = roundOfApproval(key);
      if (round === undefined) continue;
      const root = (await tasks.find(id))?.root ?? splitTaskId(id).run;
      this.release(await applyAnswer(this.#deps, root, { round, text, isRefusal }));
    }
    await this.#deps.journal.flush();
    if (answers !== undefined)
      await this.#deps.history.answers(
        id,
        answers.map((answer) => ({ ...answer, isRefusal })),
      );
    else if (outcome === 'approved') await backup?.approved(id, capability);
    return true;
  }

  /** Throws FORBIDDEN if an agent has tried to admit an untrusted task. */
  async #checkMayDecide(id: string, capability: string, key: string | undefined): Promise<void> {
    const held = UNTRUSTED_APPROVAL + capability;
    if ((key ?? held) !== held || (await this.#deps.tasks.question(id, held)) === undefined) return;
    throw Forbidden(`Approving task '${id}'`, `it is untrusted, so a person must run 'muster task approve ${id}'`);
  }

  /**
   * Makes a dead task ready again and dispatches it. Dependents that ended because of it are blocked on it again.
   * Rejects with TASK_NOT_FOUND, and resolves to any other store result.
   */
  async redrive(redrive: Redrive): Promise<Exclude<RedriveAnswer, { outcome: 'more' | 'unknown' }>> {
    const { tasks, emitter, dispatcher } = this.#deps;
    await dispatcher.waitForCapacity();
    for (;;) {
      const answer = await tasks.redrive(redrive);
      if (answer.outcome === 'unknown') throw TaskNotFound(redrive.id);
      if (answer.outcome === 'more') continue;
      if (answer.outcome === 'redriven') {
        // If the task's limit is reached, the task waits and `ready` is empty.
        const [{ capability, attempt } = await this.#waiting(redrive.id)] = answer.ready;
        emitter.emit('task.redriven', { task: redrive.id, capability, attempt });
        this.release(answer.ready);
        await this.#deps.backup?.replayed(redrive.id, capability);
      }
      return answer;
    }
  }

  /**
   * Call this before `workflow` submits a new task for a step whose task `id` failed. Idempotent.
   * 'replayed': an operator replayed the task first, so wait for it instead.
   * 'retired': the task will not run again, and its dead letter is removed.
   */
  async retire(id: string, workflow: string): Promise<'retired' | 'replayed'> {
    const answer = await this.#deps.tasks.retire(id, workflow);
    return answer.outcome === 'not_dead' && answer.state !== 'cancelled' ? 'replayed' : 'retired';
  }

  async #waiting(id: string): Promise<{ capability: string; attempt: number }> {
    const task = await this.#deps.tasks.find(id);
    return { capability: task?.capability ?? '', attempt: (task?.attempt ?? 0) + 1 };
  }

  /** Emits task.ready and dispatches the tasks. `elsewhere` avoids their previous agent, which is unresponsive. */
  release(ready: readonly ReadyTask[], { elsewhere = false } = {}): void {
    if (ready.length === 0) return;
    const { emitter, dispatcher } = this.#deps;
    for (const task of ready) emitter.emit('task.ready', { task: task.id, capability: task.capability });
    dispatcher.dispatch(elsewhere ? ready.map((task) => ({ ...task, elsewhere })) : ready);
  }

  /**
   * Carries out the consequences of a settlement: publishes a delayed retry, dispatches dependents that became ready,
   * emits events for those that failed with the task, and releases the remaining dependents in batches.
   */
  async dispatchReleased(answer: SettleAnswer): Promise<void> {
    if (answer.delayed !== undefined) this.#deps.dispatcher.delay(answer.delayed.task, answer.delayed.afterMs);
    const { tasks, dispatcher } = this.#deps;
    for (let step: SettleAnswer = answer; ; step = await tasks.release(RELEASE, dispatcher.assigns)) {
      this.release(step.ready);
      for (const end of step.ended) {
        const { id: task, capability, reason } = end;
        this.#deps.backup?.ended(task, capability);
        if (end.state === 'dead')
          this.#deps.emitter.emit('task.dead', { task, capability, reason, attempt: 0, error: reason });
        else this.#deps.emitter.emit('task.cancelled', { task, capability, reason });
      }
      if (!step.more) return;
      // Backpressure: while RabbitMQ confirms slowly, the remaining dependents wait in Redis, not in memory.
      await dispatcher.waitForCapacity();
    }
  }

  /** Releases the tasks that are due now, such as those of a gate that has opened, without waiting for a manager. */
  releaseDue(): Promise<void> {
    return this.dispatchReleased({ outcome: 'settled', ready: [], ended: [], more: true });
  }

  /** Whether the store may assign newly ready tasks to agents with free slots. */
  get assigns(): boolean {
    return this.#deps.dispatcher.assigns;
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
    });
  }

  async #refused({ root = '', parent = '' }: Origin, top: string): Promise<Error> {
    await this.trees.cancelRefused(root, parent);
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
      ? { ...context, maxDescendants: this.#deps.limits.maxDescendants }
      : context;
  }
}
