// Decides what belongs to a tenant. Most records name their tenant. Some events, and some records of release 0.2, name
// only a task, a session, a thread or a vote, and are attributed through that.
import { TASK_ID_PATTERN } from '../../../../base/names.js';
import type { JournalEntry } from '../../../../core/journal/store.js';
import { tenantOf } from '../../../../core/policies/breakers/contract.js';
import { NOTIFY_CAPABILITY } from '../../../../core/ports/reserved-names.js';
import type { TaskLookup } from '../../../../core/queue/task/lookup.js';
import type { TaskListing } from '../../../../core/tasks/queries/store.js';
import { type NotifiedItem, sealedNotification } from '../../../automation/notifications/contract.js';
import type { TenantData } from './redis-store.js';
import type { Conversation, Fields } from './store.js';

type Tasks = TaskListing & TaskLookup;

/** Events about one task come close together, so a small cache saves most reads. */
const MAX_CACHED = 10_000;
const PAGE = 500;

export class Ownership {
  readonly tenant: string;
  readonly #tasks: Tasks;
  readonly #data: TenantData;
  readonly #cache = new Map<string, Promise<boolean>>();
  /** The tasks that the feed shows to be the tenant's. Events can outlast their task. */
  readonly #announced = new Set<unknown>();

  constructor(tenant: string, tasks: Tasks, data: TenantData) {
    this.tenant = tenant;
    this.#tasks = tasks;
    this.#data = data;
  }

  learnFrom({ tenant, task }: Fields): void {
    if (tenant !== this.tenant || this.#announced.has(task)) return;
    this.#announced.add(task);
    this.#cache.delete(`task ${task}`);
  }

  task(id: unknown): Promise<boolean> {
    return this.#cached('task', id, async (task) => {
      const found = TASK_ID_PATTERN.test(task) ? await this.#tasks.find(task) : undefined;
      return found === undefined ? this.#announced.has(task) : found.tenant === this.tenant;
    });
  }

  /** A task, or a run that has only tasks of the tenant. */
  async work(id: unknown): Promise<boolean> {
    return (await this.task(id)) || this.#cached('run', id, (run) => this.#ownsRun(run));
  }

  async #ownsRun(run: string): Promise<boolean> {
    if (!TASK_ID_PATTERN.test(run)) return false;
    // Most runs are another tenant's, which their first task shows.
    let page = await this.#tasks.page({ run, outline: true, limit: 1 });
    if (page.tasks.length === 0) return false;
    while (page.tasks.every(({ tenant }) => tenant === this.tenant)) {
      if (page.next === undefined) return true;
      page = await this.#tasks.page({ run, outline: true, limit: PAGE }, page.next);
    }
    return false;
  }

  conversation(kind: Conversation, id: unknown): Promise<boolean> {
    return this.#cached(kind, id, async (name) => {
      const { tenant, task } = await this.#data.originOf(kind, name);
      return tenant === undefined ? this.task(task) : tenant === this.tenant;
    });
  }

  event(fields: Fields): Promise<boolean> {
    if (fields.capability !== NOTIFY_CAPABILITY) return this.#subject(fields);
    return this.#cached('notification', fields.task, async (id) =>
      this.message((TASK_ID_PATTERN.test(id) && (await this.#tasks.find(id))) || {}),
    );
  }

  /** An event, or an item of a notification. The most specific thing that it names decides. */
  async #subject(fields: Fields): Promise<boolean> {
    const { tenant, breaker, letter, task, workflow, top, run, root } = fields;
    if (typeof tenant === 'string') return tenant === this.tenant;
    if (typeof breaker === 'string' && tenantOf(breaker)?.tenant === this.tenant) return true;
    for (const kind of ['thread', 'vote', 'session'] as const)
      if (await this.conversation(kind, fields[kind])) return true;
    const id = task ?? workflow ?? (typeof letter === 'string' ? letter.replace(/:\d+$/, '') : undefined);
    return id === undefined ? this.work(top ?? run ?? root) : this.task(id);
  }

  async decision({ action, object, details }: JournalEntry): Promise<boolean> {
    if (details?.erased === true) return false;
    if (details?.tenant !== undefined) return details.tenant === this.tenant;
    return action.startsWith('session.') && this.conversation('session', object.split(/[\s/]/, 1)[0]);
  }

  /** The body of a task message. A notification counts if it reports on any of the tenant's work. */
  async message({ tenant, capability, parameters }: Fields): Promise<boolean> {
    if (tenant !== undefined || capability !== NOTIFY_CAPABILITY) return tenant === this.tenant;
    const items = sealedNotification.safeParse(parameters).data?.notification.items ?? [];
    return (await this.divide(items)).own.length > 0;
  }

  async divide(items: readonly NotifiedItem[]): Promise<Record<'own' | 'others', NotifiedItem[]>> {
    const isOwn = await Promise.all(items.map((item) => this.#subject(item)));
    return { own: items.filter((_, i) => isOwn[i]), others: items.filter((_, i) => !isOwn[i]) };
  }

  async #cached(kind: string, id: unknown, decide: (id: string) => Promise<boolean>): Promise<boolean> {
    if (typeof id !== 'string') return false;
    const key = `${kind} ${id}`;
    if (!this.#cache.has(key)) {
      if (this.#cache.size >= MAX_CACHED) this.#cache.clear();
      this.#cache.set(key, decide(id));
    }
    return this.#cache.get(key)!;
  }
}
