// Decides what a walk visits. Most records name their tenant. Some events, and some records of release 0.2, name
// only a task, a session, a thread or a vote, and are attributed through that.
import { fieldsOfBody } from '../../../../base/json/body.js';
import { TASK_ID_PATTERN } from '../../../../base/names.js';
import type { JournalEntry } from '../../../../core/journal/store.js';
import { tenantOf } from '../../../../core/policies/breakers/contract.js';
import { NOTIFY_CAPABILITY } from '../../../../core/ports/reserved-names.js';
import type { TaskLookup } from '../../../../core/queue/task/lookup.js';
import type { TaskListing } from '../../../../core/tasks/queries/store.js';
import { type NotifiedItem, sealedNotification } from '../../../automation/notifications/contract.js';
import { tenantOfRow } from '../../../database/outbox/contract.js';
import { parametersOf } from '../../../dead-letters/large-input.js';
import type { QueuedLetter } from '../../../dead-letters/walk.js';
import type { TenantData } from './redis-store.js';
import type { Conversation, Fields } from './store.js';

type Tasks = TaskListing & TaskLookup;

/** Events about one task come close together, so a small cache saves most reads. */
const MAX_CACHED = 10_000;
const PAGE = 500;

/** Whether a record belongs to the subject of a walk, which is a tenant or some trees. */
export abstract class Ownership {
  /** The subject, as the journal names it. */
  readonly name: string;
  protected readonly tasks: Tasks;
  protected readonly data: TenantData;
  protected readonly cache = new Map<string, Promise<boolean>>();

  constructor(name: string, tasks: Tasks, data: TenantData) {
    this.name = name;
    this.tasks = tasks;
    this.data = data;
  }

  abstract task(id: unknown): Promise<boolean>;
  /** A task, or a whole run. */
  abstract work(id: unknown): Promise<boolean>;
  abstract conversation(kind: Conversation, id: unknown): Promise<boolean>;
  abstract decision(entry: JournalEntry): Promise<boolean>;
  abstract letter(queued: QueuedLetter): Promise<boolean>;
  /** A row of the outbox. `ownsTask` also knows the tasks of earlier rows. */
  abstract row(row: unknown, ownsTask: (id: unknown) => Promise<boolean>): Promise<boolean>;
  /** An event, or an item of a notification. */
  protected abstract subject(fields: Fields): Promise<boolean>;
  /** The body of a task message that is no notification. */
  protected abstract body(fields: Fields): Promise<boolean>;

  /** Called with each event of the feed, in order. */
  learnFrom(_event: Fields): void {}

  event(fields: Fields): Promise<boolean> {
    if (fields.capability !== NOTIFY_CAPABILITY) return this.subject(fields);
    return this.cached('notification', fields.task, async (id) =>
      this.message((TASK_ID_PATTERN.test(id) && (await this.tasks.find(id))) || {}),
    );
  }

  /** The body of a task message. A notification counts if it reports on any of the subject's work. */
  async message(fields: Fields): Promise<boolean> {
    if (fields.tenant !== undefined || fields.capability !== NOTIFY_CAPABILITY) return this.body(fields);
    const items = sealedNotification.safeParse(fields.parameters).data?.notification.items ?? [];
    return (await this.divide(items)).own.length > 0;
  }

  async divide(items: readonly NotifiedItem[]): Promise<Record<'own' | 'others', NotifiedItem[]>> {
    const isOwn = await Promise.all(items.map((item) => this.subject(item)));
    return { own: items.filter((_, i) => isOwn[i]), others: items.filter((_, i) => !isOwn[i]) };
  }

  /** The most specific thing that an event names decides. */
  protected async named(fields: Fields): Promise<boolean> {
    const { letter, task, workflow, top, run, root } = fields;
    for (const kind of ['thread', 'vote', 'session'] as const)
      if (await this.conversation(kind, fields[kind])) return true;
    const id = task ?? workflow ?? (typeof letter === 'string' ? letter.replace(/:\d+$/, '') : undefined);
    return id === undefined ? this.work(top ?? run ?? root) : this.task(id);
  }

  protected async cached(kind: string, id: unknown, decide: (id: string) => Promise<boolean>): Promise<boolean> {
    if (typeof id !== 'string') return false;
    const key = `${kind} ${id}`;
    if (!this.cache.has(key)) {
      if (this.cache.size >= MAX_CACHED) this.cache.clear();
      this.cache.set(key, decide(id));
    }
    return this.cache.get(key)!;
  }
}

export class TenantOwnership extends Ownership {
  /** The tasks that the feed shows to be the tenant's. Events can outlast their task. */
  readonly #announced = new Set<unknown>();

  override learnFrom({ tenant, task }: Fields): void {
    if (tenant !== this.name || this.#announced.has(task)) return;
    this.#announced.add(task);
    this.cache.delete(`task ${task}`);
  }

  task(id: unknown): Promise<boolean> {
    return this.cached('task', id, async (task) => {
      const found = TASK_ID_PATTERN.test(task) ? await this.tasks.find(task) : undefined;
      return found === undefined ? this.#announced.has(task) : found.tenant === this.name;
    });
  }

  async work(id: unknown): Promise<boolean> {
    return (await this.task(id)) || this.cached('run', id, (run) => this.#ownsRun(run));
  }

  async #ownsRun(run: string): Promise<boolean> {
    if (!TASK_ID_PATTERN.test(run)) return false;
    // Most runs are another tenant's, which their first task shows.
    let page = await this.tasks.page({ run, outline: true, limit: 1 });
    if (page.tasks.length === 0) return false;
    while (page.tasks.every(({ tenant }) => tenant === this.name)) {
      if (page.next === undefined) return true;
      page = await this.tasks.page({ run, outline: true, limit: PAGE }, page.next);
    }
    return false;
  }

  conversation(kind: Conversation, id: unknown): Promise<boolean> {
    return this.cached(kind, id, async (name) => {
      const { tenant, task } = await this.data.originOf(kind, name);
      return tenant === undefined ? this.task(task) : tenant === this.name;
    });
  }

  async decision({ action, object, details }: JournalEntry): Promise<boolean> {
    if (details?.erased === true) return false;
    if (details?.tenant !== undefined) return details.tenant === this.name;
    return action.startsWith('session.') && this.conversation('session', object.split(/[\s/]/, 1)[0]);
  }

  async letter({ letter, message }: QueuedLetter): Promise<boolean> {
    if (letter.source === 'outbox') return this.row(parametersOf(message.body), (id) => this.task(id));
    return (
      letter.published_as?.tenant === this.name ||
      (await this.message(fieldsOfBody(message))) ||
      this.task(letter.task ?? letter.message_id)
    );
  }

  /** A row without a tenant belongs to that of its parent, or of the workflow that it is sent to. */
  async row(row: unknown, ownsTask: (id: unknown) => Promise<boolean>): Promise<boolean> {
    const stated = tenantOfRow(row);
    if (stated !== undefined) return stated === this.name;
    const { options, origin } = Object(row);
    return ownsTask(options?.workflow ?? origin?.parent);
  }

  protected async subject(fields: Fields): Promise<boolean> {
    const { tenant, breaker } = fields;
    if (typeof tenant === 'string') return tenant === this.name;
    return (typeof breaker === 'string' && tenantOf(breaker)?.tenant === this.name) || this.named(fields);
  }

  protected async body({ tenant }: Fields): Promise<boolean> {
    return tenant === this.name;
  }
}
