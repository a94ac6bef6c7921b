// A task that arrives as a message passes through pipeline.ts like a submitted one, and this file has the stages that
// differ. A manager and an agent may both submit the same message, so every stage is idempotent.

import { InvalidInput } from '../../../base/errors/errors.js';
import { isKnown, PartitionUnknown } from '../../../base/partitions.js';
import type { PublishedTask, Task } from '../../tasks/contract.js';
import type { TaskLookup } from '../task/lookup.js';
import type { Origin } from '../task/origin.js';
import { FROM_MESSAGE } from '../task/rules/from-message.js';
import type { ReadyTask } from '../task/store-types.js';
import type { Submission } from './pipeline.js';
import { asSubmitted, digestOfPublished, isSameTask, NO_LIMITS, prepareTask, type Stated } from './prepare.js';
import type { Placed, SubmitRequest } from './request.js';
import type { NewTask, NewTaskStore, SubmitAnswer } from './store.js';
import { hasTenantKeys, withStoredKeysOfOne } from './tenant-keys.js';
import { isForeign } from './tenant-names.js';
import { asNewest, asRestored, withoutDebounce } from './unique.js';
import type { Entrance } from './watermark.js';
import { isRejection, type TaskWriter } from './writer.js';

export interface Published
  extends Pick<NewTask, 'id' | 'hasMessage' | 'publishedIn' | 'fingerprint' | 'reply' | 'waitlisted' | 'source'> {
  /** Validated, and with the fields that its routing key supplies. */
  readonly task: PublishedTask;
  readonly stated: Stated;
  /**
   * new: another program has published it. begun: see bus-only/release-0.6/unasked-start.ts. restored: Muster has published
   * it. replayed: it comes from a dead letter.
   */
  readonly kind: 'new' | 'begun' | 'restored' | 'replayed';
  /** The time within which its first attempt must start. */
  readonly expiresInMs?: number | undefined;
  /** See SubmitContext. */
  readonly claimer?: string | undefined;
}

export type Adoption =
  /** `ready`: the task may start. The caller must dispatch it, unless it has a message or is assigned to the claimer. */
  | { readonly outcome: 'stored'; readonly ready: ReadyTask | undefined }
  /** Another call has stored it, with this trace. */
  | { readonly outcome: 'known'; readonly traceparent: string | undefined }
  /** Another task holds its unique key. */
  | { readonly outcome: 'deduplicated' }
  /** See SubmitAnswer. */
  | { readonly outcome: 'ended' }
  | { readonly outcome: 'early' }
  /** Another task or a run has its id. */
  | { readonly outcome: 'conflict' };

export class PublishedSubmission implements Submission<SubmitAnswer, Adoption> {
  readonly request: SubmitRequest;
  readonly #writer: TaskWriter;
  readonly #published: Published;

  constructor(writer: TaskWriter, published: Published) {
    const { id, task, kind } = published;
    this.request = { tasks: [task], terms: task, id, message: kind === 'restored' ? kind : 'published' };
    this.#writer = writer;
    this.#published = published;
  }

  async admit(origin: Origin): Promise<Origin> {
    const { id, task } = this.#published;
    if (!isKnown(id, this.#writer.deps.partitions)) throw PartitionUnknown(id);
    if (task.budget !== undefined && origin.root !== id)
      throw InvalidInput(
        'The task message',
        `its budget would belong to all of '${origin.root}'; use an id without a dot, or publish a run to the exchange 'submit'`,
      );
    return origin;
  }

  async build({ id, origin, tasks: [placed] }: Placed): Promise<NewTask[]> {
    const { tasks, limits, policies, storeTime } = this.#writer.deps;
    const { kind, hasMessage, publishedIn, fingerprint, reply, waitlisted, source, expiresInMs } = this.#published;
    let spec = placed!;
    if (kind !== 'restored' && hasTenantKeys(spec)) spec = await withStoredKeysOfOne(tasks, id, spec);
    const record = prepareTask(id, spec, origin.traceparent, limits, policies);
    if (waitlisted?.heldUntil !== undefined) Object.assign(record, { notBefore: waitlisted.heldUntil, isHeld: true });
    const arrival: Partial<NewTask> = {
      hasMessage,
      publishedIn,
      fingerprint,
      reply,
      waitlisted,
      source,
    };
    if (expiresInMs !== undefined) Object.assign(arrival, expirationOfMessage(record, await storeTime(), expiresInMs));
    Object.assign(record, arrival);
    if (kind === 'new') return [asNewest(record)];
    // A task that is running must not wait, because it would then run again.
    if (kind === 'begun') return [asRestored({ ...record, notBefore: undefined, orderKey: undefined })];
    return [kind === 'restored' ? asRestored(record) : withoutDebounce(record)];
  }

  store({ origin }: Placed, [record]: readonly NewTask[], { watermark }: Entrance): Promise<SubmitAnswer> {
    const { claimer } = this.#published;
    const mergeDigest = this.#mergeDigest();
    return this.#writer.store(record!, origin, { mode: 'published', mergeDigest, watermark, claimer });
  }

  /** Covers only what the publisher wrote, because each reader resolves a duration to another time. */
  #mergeDigest(): string | undefined {
    const { id, task, stated, kind } = this.#published;
    if (kind === 'replayed') return undefined;
    // Without a unique key, it differs from every submission that was merged.
    if (task.unique === undefined) return FROM_MESSAGE;
    const written = { ...task, assigned_to: stated.assigned_to };
    return digestOfPublished(prepareTask(id, written, '', NO_LIMITS, this.#writer.deps.policies));
  }

  async conclude(
    { origin }: Placed,
    records: readonly NewTask[],
    entrance: Entrance,
    answer: SubmitAnswer,
  ): Promise<Adoption> {
    const writer = this.#writer;
    const record = records[0]!;
    const { budget, on_budget_spent } = this.#published.task;
    await writer.save(record, origin, { digest: FROM_MESSAGE, budget, on_budget_spent }, answer.outcome);
    if (answer.outcome === 'erased' && this.#published.kind !== 'replayed') return { outcome: 'ended' };
    if (isRejection(answer)) throw await writer.errorOf(answer, origin, record, entrance);
    switch (answer.outcome) {
      case 'accepted':
        return { outcome: 'stored', ready: answer.ready };
      case 'ended':
      case 'early':
        return answer;
      case 'deduplicated':
        await writer.requireOwnHolder(answer.id, record);
        return { outcome: 'deduplicated' };
      case 'duplicate':
        if (answer.traceparent !== undefined) return this.#known(record, answer.traceparent);
    }
    const earlier = await findSame(writer.deps.tasks, record, this.#published.stated);
    return earlier === undefined ? { outcome: 'conflict' } : this.#known(record, earlier.traceparent);
  }

  async #known({ id, capability, reply }: NewTask, traceparent: string | undefined): Promise<Adoption> {
    if (reply !== undefined) await this.#writer.deps.backup?.replyOwed(id, capability, reply);
    return { outcome: 'known', traceparent };
  }
}

/**
 * The fields of a task whose message has `leftMs` of its expiration left. The time counts from a later start that the
 * publisher has asked for, unless it has passed already.
 */
export function expirationOfMessage(task: NewTask, now: number, leftMs: number): Partial<NewTask> {
  const { notBefore = 0, unique, expirationMs = leftMs } = task;
  const expiresInMs = Math.min(leftMs, expirationMs);
  const start = Math.max(notBefore, now + (unique?.debounce?.ms ?? 0));
  return { startBy: Math.floor((expiresInMs > 0 ? start : now) + expiresInMs), expirationMs: undefined };
}

/** The task that is stored under this id, unless it is another one. */
export async function findSame(
  tasks: NewTaskStore & TaskLookup,
  task: NewTask,
  stated: Stated,
): Promise<Task | undefined> {
  const [known, body] = await Promise.all([tasks.find(task.id), tasks.body(task.id)]);
  if (known === undefined || body === undefined || isForeign(known, task)) return undefined;
  // The body of a redriven, moved or debounced task may differ from its original message.
  if ((known.deaths ?? 0) > 0 || (known.merged ?? known.moved_from) !== undefined) return known;
  return isSameTask(asSubmitted(body, known), task, stated) ? known : undefined;
}
