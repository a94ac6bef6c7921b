// On whose behalf a client acts: the tenant, the payer and the untrusted mark of its caller.
// They come from the origin that the client was made for, or else from the running work.

import { NotSupported } from '../../base/errors/errors.js';
import { compact } from '../../base/objects.js';
import { type Marked, markOfTasks, type OnRead } from '../policies/untrusted/marked.js';
import type { ListenerContext } from '../ports/listener-context.js';
import { isForeign, type Owned, storedName } from '../queue/submit/tenant-names.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { Carried, Origin } from '../queue/task/origin.js';
import { strictest, type Untrusted } from '../queue/task/untrusted/contract.js';
import { currentWork, type RunningWork, refusal, runAs } from './running-work.js';

interface Stated extends Owned {
  readonly parent: string | undefined;
  /** The tasks have a budget, or join a run and share its budget. */
  readonly hasBudget: boolean;
}

/** undefined: the client that this context belongs to. */
type ClientFor<Client> = (origin: Omit<Origin, 'traceparent'> | undefined) => Client;

/** What a feature needs to resolve the names that each tenant has for itself. */
export type Namer = Pick<CallerContext, 'tenant' | 'namerFor'>;
export const OPERATOR: Namer = { tenant: undefined, namerFor: () => ({}) };

/** Bounds the memory of a loop that a handler has left running. */
const MAX_STARTED = 100_000;

export class CallerContext<Client = unknown> {
  readonly #store: TaskLookup;
  readonly #origin: Partial<Origin> | undefined;
  readonly #clientFor: ClientFor<Client> | undefined;

  /** `clientFor`: needed for listeners. */
  constructor(store: TaskLookup, origin?: Partial<Origin>, clientFor?: ClientFor<Client>) {
    this.#store = store;
    this.#clientFor = clientFor;
    this.#origin = origin;
  }

  /** The mark of what the caller writes now. Do not keep it: one client serves many handlers. */
  get mark(): Untrusted | undefined {
    return strictest([this.#origin?.untrusted, currentWork()?.untrusted]);
  }

  /** The caller to which idempotency keys are scoped. */
  get keyScope(): string | undefined {
    return this.#origin?.caller;
  }

  /** undefined: the caller is no handler, so its login decides. */
  get mayDecide(): boolean | undefined {
    return this.#origin?.mayDecide ?? currentWork()?.mayDecide;
  }

  /** The client is that of a handler or tenant, whichever work is running. */
  get #isBound(): boolean {
    return (this.#origin?.tenant ?? this.#origin?.parent ?? this.#origin?.isResponder) !== undefined;
  }

  /** Call before starting work that would not draw on the budget of the handler's tree. Throws NOT_SUPPORTED. */
  requireTreeBudget(): void {
    const work = currentWork();
    if (this.#origin !== undefined || work?.context === undefined || !work.isBudgeted || work.hasReturned) return;
    throw refusal(
      NotSupported(
        "This call would escape the budget of the running task, because it does not use the task's client",
        "Use context.client, or submit a task with its own 'budget'",
      ),
    );
  }

  /**
   * The tenant for which a call creates records and resolves names. The client of a task has that task's, wherever it is used.
   *
   * Any other client throws NOT_SUPPORTED in a tenant's handler or listener: a limiter that they share can run one tenant's
   * code in the asynchronous context of another.
   */
  get tenant(): string | undefined {
    const { tenant } = this.apparent;
    if (this.#origin !== undefined || tenant === undefined) return tenant;
    const [kind, next] =
      currentWork()!.context === undefined
        ? ['listener', 'Take the client from its second argument, as in (event, { client }) => client.submit(...)']
        : ['handler', "Use context.client, or add 'tenant: context.tenant' to a call that has the option"];
    throw refusal(
      NotSupported(
        `The tenant of this call is uncertain, because it comes from a tenant's ${kind} and does not use the ${kind}'s client`,
        next,
      ),
    );
  }

  /**
   * The tenant that the caller seems to have. It may be another's, so use it only to refuse a call, and never to choose a record.
   *
   * Code that outlives its handler may continue that tenant's work, or may serve all tenants, as a lazily started poller
   * does. It never gets the tenant, and this throws NOT_SUPPORTED, so that it does not escape it either.
   */
  get apparent(): Owned {
    if (this.#isBound) return { tenant: this.#origin!.tenant };
    const work = currentWork();
    if (work?.tenant === undefined || !work.hasReturned) return { tenant: work?.tenant };
    throw NotSupported(
      "The tenant of this call is unknown, because it comes from code that a tenant's handler or listener has left running",
      "For that tenant's work, await the call or use context.client. Start code that serves all tenants outside handlers",
    );
  }

  /** Whose names a call uses that may state a tenant. A caller without a tenant of its own remains an operator. */
  namerFor(stated: string | undefined): Owned {
    const isStated = stated !== undefined && this.#origin === undefined && this.apparent.tenant !== undefined;
    return { tenant: isStated ? stated : this.tenant };
  }

  /** The task whose handler calls. */
  get task(): string | undefined {
    return this.#origin?.parent ?? currentWork()?.tasks[0];
  }

  /** The task for which the request was sent whose handler calls. */
  get payer(): string | undefined {
    if (this.#isBound) return this.#origin!.payer;
    const work = currentWork();
    return this.#origin?.payer ?? (work?.hasReturned ? undefined : work?.payer);
  }

  get carried(): Carried {
    return { untrusted: this.mark, tenant: this.tenant };
  }

  /** For new tasks. What their submission states wins over the running work. */
  carriedTo({ parent, tenant, hasBudget }: Stated): Carried {
    const isNamed = (parent ?? tenant) !== undefined;
    const inherited = isNamed ? this.#origin?.tenant : this.tenant;
    if (parent === undefined && !hasBudget) this.requireTreeBudget();
    return { untrusted: this.mark, tenant: inherited, payer: this.payer };
  }

  /** The records of a list that are not another tenant's. */
  visible<R extends Owned>(records: readonly R[]): R[] {
    return records.filter((record) => !isForeign(record, this));
  }

  /** The stored form of the idempotency key of a thread or vote. The keys of steps begin with the id of their task. */
  async storedKey(key: string, find: (stored: string) => Promise<Owned | undefined>): Promise<string> {
    return this.owns(key.split('/', 1)[0]!) ? key : storedName('idempotency key', key, this, find);
  }

  /** false: reading cannot mark the caller, so there is no need to look up a mark. */
  get isReader(): boolean {
    return this.#origin?.onUntrusted !== undefined || currentWork() !== undefined;
  }

  /** Marks the caller if `mark` is set. Rejects if a guard keeps the data from the caller. */
  async read(mark: Untrusted | undefined): Promise<void> {
    if (mark === undefined) return;
    await Promise.all([this.#origin?.onUntrusted?.(mark), currentWork()?.onUntrusted(mark)]);
  }

  /** Resolves to the record or records, once the caller has their mark. */
  async pass<T extends Marked | readonly Marked[] | undefined>(found: T): Promise<T> {
    const records: readonly (Marked | undefined)[] = Array.isArray(found) ? found : [found];
    await this.read(strictest(records.map((record) => record?.untrusted)));
    return found;
  }

  readonly readTasks: OnRead = async (ids) => {
    if (!this.isReader) return;
    // A concurrent read may have marked the caller, and still be waiting for its guard.
    const { mark } = this;
    await this.read(mark?.read_by === undefined ? strictest([mark, await markOfTasks(this.#store, ids)]) : mark);
  };

  /**
   * Wraps a listener, so that each delivery is work of its own with the mark and tenant of its record. While the work
   * that registers the listener is running, a delivery is also part of that work, which gets no records of other
   * tenants. With `isShared` no other listener would get them, so they are delivered apart from that work.
   */
  listener<R extends Marked & Owned>(
    handler: (record: R, context: ListenerContext<Client>) => void | Promise<void>,
    { isShared = false, tenantOf = (record: R) => record.tenant } = {},
  ): (record: R) => void | Promise<void> {
    const bound = { tenant: this.#origin?.tenant };
    const work = currentWork();
    const registrar = this.#isBound && work?.tenant !== bound.tenant ? undefined : work;
    return (record) => {
      const owner = registrar?.isOver === false ? registrar : undefined;
      const isOfOther = isForeign(record, owner ?? bound);
      if (isOfOther && !isShared) return;
      const delivery = new Delivery(isOfOther ? undefined : owner, tenantOf(record));
      const call = () => handler(record, this.#contextOf(delivery));
      return delivery.run(() => (record.untrusted === undefined ? call() : this.read(record.untrusted).then(call)));
    };
  }

  #contextOf(delivery: Delivery): ListenerContext<Client> {
    const { tenant } = delivery;
    const bind = (): Client => {
      // The work of a listener that a running handler has registered stays in the tree and budget of that handler.
      const ofHandler = (delivery.context as { readonly client?: Client } | undefined)?.client;
      if (ofHandler !== undefined) return ofHandler;
      if (this.#isBound && (tenant ?? this.#origin!.tenant) === this.#origin!.tenant)
        return this.#clientFor!(undefined);
      const { author, isAgent } = this.#origin ?? {};
      const own = { tenant, isResponder: true, untrusted: delivery.untrusted };
      return this.#clientFor!({
        ...own,
        ...compact({ author, isAgent }),
        onUntrusted: (mark) => delivery.onUntrusted(mark),
      });
    };
    let client: Client | undefined;
    return {
      tenant,
      get client() {
        client ??= bind();
        return client;
      },
    };
  }

  /** Records tasks that the caller has submitted. Those with a parent are known by their lineage. */
  recordStarted(ids: readonly string[]): void {
    const work = currentWork();
    if (work === undefined || this.#origin?.parent !== undefined) return;
    work.started ??= new Set();
    for (const id of ids) if (work.started.size < MAX_STARTED) work.started.add(id);
  }

  /** Whether the caller runs this task, or has submitted it without a parent. */
  owns(id: string): boolean {
    const work = currentWork();
    if (id === this.#origin?.parent || id === this.#origin?.forTask) return true;
    return work !== undefined && (work.tasks.includes(id) || work.started?.has(id) === true);
  }
}

/** One call of a listener. Its mark is not stored anywhere, and ends with it. */
class Delivery implements RunningWork {
  readonly isOver = true;
  readonly tenant: string | undefined;
  readonly #owner: RunningWork | undefined;
  #own: Untrusted | undefined;
  #hasEnded = false;

  constructor(owner: RunningWork | undefined, tenant: string | undefined) {
    this.#owner = owner;
    this.tenant = tenant ?? owner?.tenant;
  }

  run(listener: () => void | Promise<void>): void | Promise<void> {
    const end = (): void => {
      this.#hasEnded = true;
    };
    let result: void | Promise<void> | undefined;
    try {
      result = runAs(this, listener);
      return result;
    } finally {
      void Promise.resolve(result).then(end, end);
    }
  }

  get hasReturned(): boolean {
    return this.#hasEnded && (this.#owner?.tenant === undefined || this.#owner.hasReturned === true);
  }

  get untrusted(): Untrusted | undefined {
    return strictest([this.#owner?.untrusted, this.#own]);
  }

  get context(): object | undefined {
    const owner = this.#owner;
    return owner?.tenant === this.tenant && !owner?.hasReturned ? owner?.context : undefined;
  }

  get isBudgeted(): boolean {
    return this.#owner?.isBudgeted === true;
  }

  get payer(): string | undefined {
    return this.#owner?.payer;
  }

  get tasks(): readonly string[] {
    return this.#owner?.tasks ?? [];
  }

  async onUntrusted(mark: Untrusted): Promise<void> {
    this.#own = strictest([this.#own, mark]);
    await this.#owner?.onUntrusted(mark);
  }
}
