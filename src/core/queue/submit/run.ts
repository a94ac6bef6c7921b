// The stages of pipeline.ts that are specific to a new run, or to tasks that join an existing one.

import { inBackground } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import { splitTaskId } from '../../../base/names.js';
import { toClass } from '../../../base/priority.js';
import { isoTime } from '../../../base/time/clock.js';
import type { Labels, Run, RunSpec, TaskSpec } from '../../tasks/contract.js';
import { OutOfTurn } from '../deliver/arrival-order.js';
import { oweOutcomeOfRun } from '../replies/owe.js';
import { DuplicateTask, SubmissionInProgress, TaskNotFound, UnknownDependency } from '../task/errors.js';
import { statedLabels } from '../task/labels.js';
import { checkLabels, inherit } from '../task/lineage.js';
import type { Origin } from '../task/origin.js';
import { undoneBy } from '../task/rules/of-workflow.js';
import type { QueueStore } from '../task/store.js';
import { conflictOf, runDifferences } from './conflict.js';
import { mayJoinPayer, originBelowPayer, originOfParent } from './parent.js';
import type { Submission } from './pipeline.js';
import { NO_LIMITS, prepareRun, withFreeKeys } from './prepare.js';
import { expirationOfMessage } from './published.js';
import { isRepeatable, type Placed, type SubmitRequest } from './request.js';
import type { NewRun, NewTask, RunTerms, SubmitRunAnswer } from './store.js';
import { hasTenantKeys, withStoredKeys } from './tenant-keys.js';
import { digestOfRunKey } from './unique.js';
import type { Entrance } from './watermark.js';
import { contextOf, isRejection, submitterOf, type TaskWriter, withoutStep } from './writer.js';

const MAX_APPENDED = 500;

export interface SubmittedRun {
  readonly run: string;
  /** The task ids in submission order. */
  readonly tasks: readonly string[];
  /** Nothing was stored, because this run holds the same unique key. */
  readonly deduplicated?: true;
}

/** For a published run. */
export interface RunArrival extends Pick<RunTerms, 'isEarly'> {
  /** The tasks that could start immediately are delayed until this time. */
  readonly heldUntil?: number | undefined;
  /** The time within which its tasks without dependencies must start. */
  readonly expiresInMs?: number | undefined;
}

type Answer = SubmitRunAnswer | { readonly outcome: 'too_many' };

type JoinedRun = Partial<Omit<Run, 'labels'>> & {
  readonly labels: Labels | undefined;
  readonly keys: ReadonlySet<string>;
};

/** The run that tasks are added to, and its keys. New tasks inherit its labels, budget, priority and deadline. */
export async function readJoined(tasks: QueueStore, run: string): Promise<JoinedRun> {
  const [ids, found] = await Promise.all([tasks.runTasks(run), tasks.findRun(run)]);
  if (ids.length === 0) throw TaskNotFound(run);
  return {
    ...found,
    labels: statedLabels(found?.labels, found?.added_labels),
    keys: new Set(ids.map((id) => splitTaskId(id).key)),
  };
}

export class RunSubmission implements Submission<Answer, SubmittedRun> {
  readonly request: SubmitRequest;
  readonly #writer: TaskWriter;
  readonly #spec: RunSpec;
  readonly #arrival: RunArrival;
  #terms: RunTerms = {};
  #digest = '';
  #joined: JoinedRun | undefined;

  constructor(writer: TaskWriter, spec: RunSpec, appendTo: string | undefined, arrival: RunArrival) {
    const { tasks, id, unique } = spec;
    this.request = {
      tasks,
      terms: spec,
      unique,
      id,
      key: id === undefined ? spec.idempotency_key : undefined,
      appendTo,
    };
    this.#writer = writer;
    this.#spec = spec;
    this.#arrival = arrival;
  }

  async admit(caller: Origin): Promise<Origin> {
    const { tasks } = this.#writer.deps;
    const spec = this.#spec;
    const isNew = this.request.appendTo === undefined;
    if (!isNew && spec.tasks.length > MAX_APPENDED) {
      throw InvalidInput(
        'The run',
        `at most ${MAX_APPENDED} tasks can be added to a run per call, but ${spec.tasks.length} were given; add them in batches`,
      );
    }
    const named = spec.parent === undefined ? caller : await originOfParent(tasks, spec.parent, caller);
    return isNew && mayJoinPayer(named, spec) ? originBelowPayer(tasks, named) : named;
  }

  async build({ id: run, origin, tasks: placed }: Placed): Promise<NewTask[]> {
    const { tasks, backup, names } = this.#writer.deps;
    const spec = this.#spec;
    if (this.request.appendTo !== undefined) {
      if (backup !== undefined && (await tasks.runTasks(run)).length === 0) await backup.recoverUnfinished(run);
      this.#joined = await readJoined(tasks, run);
      // A new run may repeat a label of its submitter, such as workflow_type. Only the run itself gets the new value.
      checkLabels({ ...this.#joined.labels, ...statedLabels(origin.labels, origin.addedLabels) }, spec.labels);
    }
    const joined = this.#joined;
    const inherited = inherit(origin, { ...spec.labels, ...joined?.labels });
    if (origin.root === undefined) inherited.budgeted = joined?.budgeted;
    if (joined?.replaceable || spec.unique?.replace) inherited.replaceable = true;
    const deadlineAt = await this.#deadline();
    const specs = this.#withTermsOfRun(placed, deadlineAt);
    const owned = {
      ...spec,
      tasks: specs.some(hasTenantKeys) ? await withStoredKeys(tasks, run, specs) : [...specs],
    };
    const records = prepareRun(
      run,
      joined === undefined ? owned : withFreeKeys({ ...owned, labels: joined.labels }, names),
      origin.traceparent,
      NO_LIMITS,
      this.#writer.deps.policies,
      joined?.keys,
      { ...inherited, submitted_by: submitterOf(origin) },
    );
    if (isRepeatable(this.request))
      this.#digest = digestOf({ ...spec, tasks: spec.tasks.map(withoutStep), traceparent: undefined });
    const { heldUntil, isEarly } = this.#arrival;
    if (joined === undefined)
      this.#terms = {
        name: spec.name,
        priority: spec.priority === undefined ? undefined : toClass(spec.priority),
        deadlineAt,
        unique: spec.unique && digestOfRunKey(spec.unique.key, records, origin),
        replaces: spec.unique?.replace,
        reply: origin.reply && JSON.stringify(origin.reply),
        isEarly,
      };
    return this.#expiring(heldUntil === undefined ? records : await this.#held(records, heldUntil));
  }

  async #expiring(records: NewTask[]): Promise<NewTask[]> {
    const { expiresInMs } = this.#arrival;
    if (expiresInMs === undefined) return records;
    const now = await this.#writer.deps.storeTime();
    return records.map((record) =>
      record.dependencies.length > 0 ? record : { ...record, ...expirationOfMessage(record, now, expiresInMs) },
    );
  }

  /** Tasks that are added after the deadline of their run are new work, and do not get it. */
  async #deadline(): Promise<number | undefined> {
    const { storeTime } = this.#writer.deps;
    const { deadline_at: time, deadline_ms: ms } = this.#spec;
    const ofJoined = this.#joined?.deadline_at;
    if (ofJoined !== undefined) return Date.parse(ofJoined) > (await storeTime()) ? Date.parse(ofJoined) : undefined;
    if (ms === undefined) return time === undefined ? undefined : Date.parse(time);
    if (time !== undefined)
      throw InvalidInput(
        'The run',
        "it has both 'deadline_ms' and 'deadline_at' (deadlineMs and deadlineAt); use one of them",
      );
    return Math.ceil((await storeTime()) + ms);
  }

  /** The priority of the run takes precedence over that of its submitter. Compensation must outlive the run's deadline. */
  #withTermsOfRun(placed: readonly TaskSpec[], deadlineAt: number | undefined): readonly TaskSpec[] {
    const { priority } = this.#joined ?? this.#spec;
    if (priority === undefined && deadlineAt === undefined) return placed;
    return placed.map((task, i) => {
      if (undoneBy(task.parameters) !== undefined) return task;
      const own = task.deadline_at === undefined ? Number.POSITIVE_INFINITY : Date.parse(task.deadline_at);
      return {
        ...task,
        priority: this.#spec.tasks[i]!.priority ?? priority ?? task.priority,
        ...(deadlineAt !== undefined && deadlineAt < own && { deadline_at: isoTime(deadlineAt) }),
      };
    });
  }

  async #held(records: readonly NewTask[], until: number): Promise<NewTask[]> {
    const now = await this.#writer.deps.storeTime();
    const mayStart = ({ dependencies, requiresApproval, notBefore = 0 }: NewTask): boolean =>
      dependencies.length === 0 && !requiresApproval && notBefore <= now;
    return records.map((record) => (mayStart(record) ? { ...record, notBefore: until, isHeld: true } : record));
  }

  store({ id, origin }: Placed, records: readonly NewTask[], { watermark }: Entrance): Promise<Answer> {
    const { deps } = this.#writer;
    const context = contextOf(deps, id, origin, true);
    return this.#writer.counted(context, records.length, () =>
      deps.tasks.submitRun(
        { ...this.#newRun(id, records), ...this.#terms },
        watermark === undefined ? context : { ...context, watermark },
      ),
    );
  }

  async conclude(
    placed: Placed,
    records: readonly NewTask[],
    entrance: Entrance,
    answer: Answer,
  ): Promise<SubmittedRun> {
    const writer = this.#writer;
    const { emitter, backup } = writer.deps;
    const { id: run, origin } = placed;
    if (answer.outcome === 'duplicate' || answer.outcome === 'conflict')
      await writer.requireOwnId(run, this.request.key, placed.tasks[0] ?? {});
    if (isRejection(answer)) throw await writer.errorOf(answer, origin, records[0]!, entrance);
    // A new run makes its own request due when it ends. The caller that stores an early run also records its request.
    const isRepeat = answer.outcome === 'duplicate' || answer.outcome === 'deduplicated';
    if (origin.reply !== undefined && isRepeat && this.#arrival.isEarly !== true)
      await oweOutcomeOfRun(
        writer.deps.tasks,
        run,
        origin.reply,
        answer.outcome === 'deduplicated' ? answer.id : undefined,
      );
    switch (answer.outcome) {
      case 'accepted':
        emitter.emit('run.submitted', {
          run,
          tasks: records.length,
          ...(origin.parent !== undefined && { parent: origin.parent }),
        });
        // The rest of a large run is released in the background. If this process dies, a manager continues.
        inBackground(emitter, 'release', this.#release(answer));
        if (this.#terms.replaces === true) await writer.commands.replacements.begin(this.#terms.unique!);
        break;
      case 'deduplicated':
        return { run: answer.id, tasks: await writer.deps.tasks.runTasks(answer.id), deduplicated: true };
      case 'early':
        throw new OutOfTurn();
      case 'duplicate':
        if (backup !== undefined) await this.#addLost(placed, records);
        break;
      case 'conflict': {
        const differences = await runDifferences(writer.deps.tasks, run, records, this.#spec.tasks);
        throw conflictOf(this.#spec.idempotency_key ?? run, run, differences, this.#spec);
      }
      case 'busy':
        throw SubmissionInProgress(run);
      case 'no_run':
        throw TaskNotFound(run);
      case 'replaced':
        throw InvalidInput('The task', `run '${run}' was replaced by '${answer.id}', and accepts no further tasks`);
      case 'task_exists':
        throw DuplicateTask(answer.key);
      case 'unknown_dependency':
        throw UnknownDependency(answer.task, answer.dependency);
    }
    if (backup !== undefined) {
      const { budget, on_budget_spent, labels = {} } = this.#spec;
      const how = { digest: this.#digest, labels: this.#joined?.labels ?? labels, budget, on_budget_spent };
      await Promise.all(records.map((task) => writer.save(task, origin, how, answer.outcome)));
    }
    return { run, tasks: records.map((task) => task.id) };
  }

  #newRun(run: string, tasks: readonly NewTask[], append = this.request.appendTo !== undefined): NewRun {
    return {
      run,
      tasks,
      labels: this.#spec.labels ?? {},
      digest: this.#digest,
      append,
      leaveRest: true,
      assigns: this.#writer.deps.dispatcher.assigns,
    };
  }

  #release({ ready, more = false }: Extract<Answer, { outcome: 'accepted' }>): Promise<void> {
    return this.#writer.commands.dispatchReleased({ outcome: 'settled', ready, ended: [], more });
  }

  /** A recovered run contains only its workflows. Resubmitting the run adds the other tasks. */
  async #addLost({ id: run, origin }: Placed, records: readonly NewTask[]): Promise<void> {
    const { deps } = this.#writer;
    const findLost = async (): Promise<NewTask[]> => {
      const known = new Set(await deps.tasks.runTasks(run));
      return records.filter(({ id }) => !known.has(id));
    };
    const lost = await findLost();
    if (lost.length === 0) return;
    if (lost.length <= MAX_APPENDED) {
      const answer = await deps.tasks.submitRun(this.#newRun(run, lost, true), contextOf(deps, run, origin, true));
      if (answer.outcome === 'accepted') return this.#release(answer);
    }
    // A concurrent call has added them.
    if ((await findLost()).length === 0) return;
    throw InvalidInput(
      `Run '${run}'`,
      `Redis has lost it, and only its workflows were recovered; submit its other ${lost.length} tasks as a new run`,
    );
  }
}
