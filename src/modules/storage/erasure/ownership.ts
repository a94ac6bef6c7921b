// Decides which records belong to the trees of an erasure. Most name a task, a run or a root. Work that is no longer
// stored, and a message that was refused, can also be recognized by its labels.
import { fieldsOfBody } from '../../../base/json/body.js';
import { splitTaskId } from '../../../base/names.js';
import type { JournalEntry } from '../../../core/journal/store.js';
import type { LabelsOfInput } from '../../../core/queue/dead-letters/labels.js';
import { readLetter } from '../../../core/queue/dead-letters/letter.js';
import type { LabelEntry } from '../../../core/queue/task/labels.js';
import type { Labels } from '../../../core/tasks/contract.js';
import { parametersOf } from '../../dead-letters/large-input.js';
import type { QueuedLetter } from '../../dead-letters/walk.js';
import { Ownership } from '../../tenancy/tenants/data/ownership.js';
import type { TenantData } from '../../tenancy/tenants/data/redis-store.js';
import type { Conversation, Fields } from '../../tenancy/tenants/data/store.js';
import type { TenantHost } from '../../tenancy/tenants/ports.js';
import { NotErasable } from './errors.js';

export class TreeOwnership extends Ownership {
  /** The ids of runs, which stand for all their tasks, and of single tasks. */
  readonly ids = new Set<string>();
  /** The tasks of its dead letters that are no longer stored. */
  readonly expired = new Set<string>();
  /** The votes that its workflows have opened. */
  readonly votes = new Set<unknown>();
  /** The ids of its refused messages that no stored work has. */
  readonly refused = new Set<string>();
  readonly labels: Labels | undefined;
  readonly #instance: TenantHost;

  constructor(name: string, instance: TenantHost, data: TenantData, labels: Labels | undefined) {
    super(name, instance.ports.tasks, data);
    this.labels = labels;
    this.#instance = instance;
  }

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
    const { task, root = body.root } = letter;
    if (task === undefined) return this.#refusal({ letter, message }, root);
    const hasLabels = this.#hasLabels(letter.labels ?? body.labels);
    const isExpired = (await this.tasks.missing([task])).length > 0;
    const isOwn = (await this.message({ ...body, id: task, root })) || (isExpired && hasLabels);
    if (isOwn && isExpired) this.expired.add(task);
    return isOwn;
  }

  /** Throws NOT_ERASABLE for a run in which only some tasks would have had the labels. */
  async #refusal({ letter, message }: QueuedLetter, root: unknown): Promise<boolean> {
    const { inputLabels, ports } = this.#instance;
    const id = letter.published_as?.id ?? letter.message_id;
    const hasLabelsWith = (isUsed: (label: LabelEntry) => boolean): boolean => {
      const ofInput: LabelsOfInput = (capability, input) => inputLabels.labelsOf(capability, input).filter(isUsed);
      return this.#hasLabels(readLetter(message, letter.queue, ofInput).labels ?? fieldsOfBody(message).labels);
    };
    const isOwn =
      hasLabelsWith(() => true) ||
      // Its capability may have stopped declaring the label since.
      this.#hasLabels((await ports.letters.find(letter.id))?.labels) ||
      (await this.task(root)) ||
      (await this.task(id));
    if (!isOwn && hasLabelsWith(([name, value]) => this.labels?.[name] === value))
      throw NotErasable(
        `the refused run in the dead letter '${letter.id}' also has tasks whose labels have other values`,
        'discard that dead letter, and repeat this',
      );
    const published = letter.published_as?.id;
    if (isOwn && published !== undefined && !(await this.#isStored(published))) this.refused.add(published);
    return isOwn;
  }

  async #isStored(id: string): Promise<boolean> {
    const { tasks } = this.#instance.ports;
    return ((await tasks.find(id)) ?? (await tasks.findRun(id))) !== undefined;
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
