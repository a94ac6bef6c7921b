// The stages of pipeline.ts that are specific to a new run, or to tasks that join an existing one.

import { inBackground } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import { splitTaskId } from '../../../base/names.js';
import type { RunSpec } from '../../tasks/contract.js';
import { DuplicateTask, SubmissionInProgress, TaskNotFound, UnknownDependency } from '../task/errors.js';
import { checkLabels, inherit } from '../task/lineage.js';
import type { Origin } from '../task/origin.js';
import type { QueueStore } from '../task/store.js';
import { conflictOf, runDifferences } from './conflict.js';
import { mayJoinPayer, originBelowPayer, originOfParent } from './parent.js';
import type { Submission } from './pipeline.js';
import { NO_LIMITS, prepareRun, withFreeKeys } from './prepare.js';
import { isRepeatable, type Placed, type SubmitRequest } from './request.js';
import type { NewRun, NewTask, SubmitRunAnswer } from './store.js';
import { hasTenantKeys, withStoredKeys } from './tenant-keys.js';
import type { Entrance } from './watermark.js';
import { contextOf, isRejection, submitterOf, type TaskWriter, withoutStep } from './writer.js';

const MAX_APPENDED = 500;

export interface SubmittedRun {
  readonly run: string;
  /** The task ids in submission order. */
  readonly tasks: readonly string[];
}

type Answer = SubmitRunAnswer | { readonly outcome: 'too_many' };

interface JoinedRun {
  readonly keys: ReadonlySet<string>;
  readonly labels: RunSpec['labels'];
  readonly budgeted?: boolean;
}

/** The keys and labels of the run that tasks are added to. New tasks inherit the labels and the budget. */
export async function readJoined(tasks: QueueStore, run: string): Promise<JoinedRun> {
  const [ids, found] = await Promise.all([tasks.runTasks(run), tasks.findRun(run)]);
  if (ids.length === 0) throw TaskNotFound(run);
  return { keys: new Set(ids.map((id) => splitTaskId(id).key)), labels: found?.labels, budgeted: found?.budgeted };
}

export class RunSubmission implements Submission<Answer, SubmittedRun> {
  readonly request: SubmitRequest;
  readonly #writer: TaskWriter;
  readonly #spec: RunSpec;
  readonly #heldUntil: number | undefined;
  #digest = '';
  #joined: JoinedRun | undefined;

  constructor(writer: TaskWriter, spec: RunSpec, appendTo: string | undefined, heldUntil?: number) {
    const { tasks, id } = spec;
    this.request = { tasks, terms: spec, id, key: id === undefined ? spec.idempotency_key : undefined, appendTo };
    this.#writer = writer;
    this.#spec = spec;
    this.#heldUntil = heldUntil;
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

  async build({ id: run, origin, tasks: specs }: Placed): Promise<NewTask[]> {
    const { tasks, backup, names } = this.#writer.deps;
    const spec = this.#spec;
    if (this.request.appendTo !== undefined) {
      if (backup !== undefined && (await tasks.runTasks(run)).length === 0) await backup.recoverUnfinished(run);
      this.#joined = await readJoined(tasks, run);
      // A new run may repeat a label of its submitter, such as workflow_type. Only the run itself gets the new value.
      checkLabels({ ...this.#joined.labels, ...origin.labels }, spec.labels);
    }
    const joined = this.#joined;
    const inherited = inherit(origin, { ...spec.labels, ...joined?.labels });
    if (origin.root === undefined) inherited.budgeted = joined?.budgeted;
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
    return this.#heldUntil === undefined ? records : this.#held(records, this.#heldUntil);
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
      deps.tasks.submitRun(this.#newRun(id, records), watermark === undefined ? context : { ...context, watermark }),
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
    switch (answer.outcome) {
      case 'accepted':
        emitter.emit('run.submitted', {
          run,
          tasks: records.length,
          ...(origin.parent !== undefined && { parent: origin.parent }),
        });
        // The rest of a large run is released in the background. If this process dies, a manager continues.
        inBackground(emitter, 'release', this.#release(answer));
        break;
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
