// The stages of pipeline.ts that are specific to a standalone task.

import { digestOf } from '../../../base/json/digest.js';
import { isKnown, PartitionUnknown, partitionOf } from '../../../base/partitions.js';
import type { SingleTaskSpec } from '../../tasks/contract.js';
import { oweOutcome, oweStored } from '../replies/owe.js';
import { statedLabels } from '../task/labels.js';
import { checkLabels, inherit } from '../task/lineage.js';
import type { Origin } from '../task/origin.js';
import { conflictOf, taskDifferences } from './conflict.js';
import { mayJoinPayer, originBelowPayer } from './parent.js';
import type { Submission } from './pipeline.js';
import { asSubmitted, isSameTask, NO_LIMITS, prepareTask } from './prepare.js';
import { isRepeatable, type Placed, type SubmitRequest } from './request.js';
import type { NewTask, SubmitAnswer } from './store.js';
import { hasTenantKeys, withStoredKeysOfOne } from './tenant-keys.js';
import { asNewest } from './unique.js';
import type { Entrance } from './watermark.js';
import { contextOf, isRejection, submitterOf, type TaskWriter, withoutStep } from './writer.js';

export interface Submitted {
  readonly id: string;
  readonly deduplicated: boolean;
}

export class SingleSubmission implements Submission<SubmitAnswer, Submitted> {
  readonly request: SubmitRequest;
  readonly #writer: TaskWriter;
  readonly #spec: SingleTaskSpec;
  #digest = '';
  /** The record before its input could move to the blob store. */
  #built: NewTask | undefined;

  constructor(writer: TaskWriter, spec: SingleTaskSpec, key: string | undefined, id: string | undefined) {
    this.request = { tasks: [spec], terms: spec, id, key };
    this.#writer = writer;
    this.#spec = spec;
  }

  async admit(caller: Origin): Promise<Origin> {
    const { tasks, dispatcher, partitions } = this.#writer.deps;
    const origin = mayJoinPayer(caller, this.#spec) ? await originBelowPayer(tasks, caller) : caller;
    // Backpressure: while RabbitMQ confirms slowly, callers wait before their tasks are stored.
    await dispatcher.waitForCapacity();
    const { id } = this.request;
    if (id !== undefined && !isKnown(id, partitions)) throw PartitionUnknown(id);
    return origin;
  }

  async build({ id, origin, tasks: specs }: Placed): Promise<NewTask[]> {
    const { tasks } = this.#writer.deps;
    const { labels } = this.#spec;
    checkLabels(statedLabels(origin.labels, origin.addedLabels), labels);
    let spec = specs[0]!;
    if (hasTenantKeys(spec)) spec = await withStoredKeysOfOne(tasks, id, spec);
    const submitted_by = submitterOf(origin);
    const source_id = origin.sourceId;
    const isPlain =
      (submitted_by ?? source_id ?? origin.parent ?? origin.untrusted ?? origin.traceExtras ?? labels) === undefined;
    const template = isPlain ? spec : { ...spec, ...inherit(origin, labels), submitted_by, source_id };
    this.#built = asNewest(prepareTask(id, template, origin.traceparent, NO_LIMITS, this.#writer.deps.policies));
    if (origin.reply !== undefined) Object.assign(this.#built, { reply: JSON.stringify(origin.reply) });
    if (isRepeatable(this.request)) this.#digest = digestOf(withoutStep(this.#spec));
    return [this.#built];
  }

  /** Also counts the task in its root's budget. If both are in the same partition, one script does both. */
  store({ id, origin }: Placed, records: readonly NewTask[], { watermark }: Entrance): Promise<SubmitAnswer> {
    const writer = this.#writer;
    const task = records[0]!;
    const digest = this.#digest;
    const context = contextOf(writer.deps, id, origin, true);
    if (context.maxDescendants === undefined || partitionOf(context.root) === partitionOf(id))
      return writer.store(task, origin, { mode: 'new', digest, counts: true, mergeDigest: digest, watermark });
    return writer.counted(context, 1, () =>
      writer.store(task, origin, { mode: 'new', digest, counts: false, mergeDigest: digest }),
    );
  }

  async conclude(
    { id, origin }: Placed,
    records: readonly NewTask[],
    entrance: Entrance,
    answer: SubmitAnswer,
  ): Promise<Submitted> {
    const writer = this.#writer;
    const task = records[0]!;
    const { key } = this.request;
    if (isRejection(answer)) throw await writer.errorOf(answer, origin, task, entrance);
    switch (answer.outcome) {
      case 'deduplicated':
        // No task refers to this input, so the erasure of its tenant would not find it.
        if (task !== this.#built && answer.id !== id)
          await writer.deps.values.discard(JSON.parse(task.body).parameters_blob);
        await writer.requireOwnHolder(answer.id, task);
        if (origin.reply !== undefined) await oweOutcome(writer.deps.tasks, id, origin.reply);
        return { id: answer.id, deduplicated: true };
      case 'duplicate':
        await writer.requireOwnId(id, key, task);
        break;
      case 'conflict':
        await writer.requireOwnId(id, key, task);
        if (!(await this.#wasRestored(task, origin))) {
          const differences = await taskDifferences(writer.deps.tasks, task, this.#spec);
          throw conflictOf(this.request.id ?? key ?? id, id, differences, this.#spec);
        }
    }
    if (writer.deps.backup !== undefined) {
      const { budget, on_budget_spent } = this.#spec;
      const outcome = answer.outcome === 'accepted' ? 'accepted' : 'duplicate';
      await writer.save(task, origin, { digest: this.#digest, budget, on_budget_spent }, outcome);
    }
    // A new task makes its own request due when it ends, unless a debounced input takes the request away.
    const isKept = answer.outcome === 'accepted' && task.unique?.debounce === undefined;
    if (origin.reply !== undefined && !isKept)
      await oweStored(writer.deps.tasks, writer.deps.backup, task, origin.reply);
    return { id, deduplicated: false };
  }

  /**
   * Whether this task was restored from its message after Redis lost it. The message lacks the submission digest, so
   * the bodies are compared instead.
   */
  async #wasRestored(task: NewTask, origin: Origin): Promise<boolean> {
    const { tasks } = this.#writer.deps;
    const [known, body] = await Promise.all([tasks.find(task.id), tasks.body(task.id)]);
    if (body === undefined || !isSameTask(asSubmitted(body, known), task, this.#spec)) return false;
    const { outcome } = await this.#writer.store(task, origin, { mode: 'restored' });
    return outcome === 'duplicate' || outcome === 'accepted';
  }
}
