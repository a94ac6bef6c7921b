// Decides which records belong to the trees of an erasure. Most name a task, a run or a root. Work that is no longer
// stored, and a message that was refused, can also be recognized by its labels.
import { fieldsOfBody } from '../../../base/json/body.js';
import { splitTaskId } from '../../../base/names.js';
import type { JournalEntry } from '../../../core/journal/store.js';
import type { Labels } from '../../../core/tasks/contract.js';
import { parametersOf } from '../../dead-letters/large-input.js';
import type { QueuedLetter } from '../../dead-letters/walk.js';
import { Ownership } from '../../tenancy/tenants/data/ownership.js';
import type { Conversation, Fields } from '../../tenancy/tenants/data/store.js';

export class TreeOwnership extends Ownership {
  /** The ids of runs, which stand for all their tasks, and of single tasks. */
  readonly ids = new Set<string>();
  /** The tasks of its dead letters that are no longer stored. */
  readonly expired = new Set<string>();
  /** The votes that its workflows have opened. */
  readonly votes = new Set<unknown>();
  labels: Labels | undefined;

  async task(id: unknown): Promise<boolean> {
    return typeof id === 'string' && (this.ids.has(id) || this.ids.has(splitTaskId(id).run) || this.expired.has(id));
  }

  work(id: unknown): Promise<boolean> {
    return this.task(id);
  }

  async conversation(kind: Conversation, id: unknown): Promise<boolean> {
    if (kind !== 'thread') return kind === 'vote' && this.votes.has(id);
    return this.cached(kind, id, async (thread) => this.task((await this.data.originOf(kind, thread)).task));
  }

  decision({ details = {} }: JournalEntry): Promise<boolean> {
    return this.subject(details);
  }

  async letter({ letter, message }: QueuedLetter): Promise<boolean> {
    if (letter.source === 'outbox') {
      const row = Object(parametersOf(message.body));
      return this.#hasLabels(row.options?.labels) || this.row(row, (id) => this.task(id));
    }
    const body = fieldsOfBody(message);
    const { task, root = body.root, published_as: refused, message_id: messageId } = letter;
    const hasLabels = this.#hasLabels(letter.labels ?? body.labels);
    if (task === undefined) return hasLabels || (await this.task(root)) || this.task(refused?.id ?? messageId);
    const isExpired = (await this.tasks.missing([task])).length > 0;
    const isOwn = (await this.message({ ...body, id: task, root })) || (isExpired && hasLabels);
    if (isOwn && isExpired) this.expired.add(task);
    return isOwn;
  }

  async row(row: unknown, ownsTask: (id: unknown) => Promise<boolean>): Promise<boolean> {
    const { id, options, origin } = Object(row);
    return (await this.task(id)) || (await this.task(origin?.root)) || ownsTask(options?.workflow ?? origin?.parent);
  }

  protected async subject(fields: Fields): Promise<boolean> {
    const { labels, root, id } = fields;
    return this.#hasLabels(labels) || (await this.task(root)) || (await this.task(id)) || this.named(fields);
  }

  /** Labels do not count here, because a queued task with them is new work. */
  protected async body({ id, root }: Fields): Promise<boolean> {
    return (await this.task(id)) || this.task(root);
  }

  #hasLabels(labels: unknown): boolean {
    return (
      this.labels !== undefined && Object.entries(this.labels).every(([name, value]) => Object(labels)[name] === value)
    );
  }
}
