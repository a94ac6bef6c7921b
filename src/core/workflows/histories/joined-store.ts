// The WorkflowStore of an installation with PostgreSQL. Invariant: a history stays in the store in which it began,
// until it is deleted. New histories begin in PostgreSQL, so adding PostgreSQL loses nothing and repeats no step.
import { chronologicalKey } from '../../../base/paging.js';
import type { Remainder } from '../../../base/redis/remainder.js';
import type { Change, StoredWorkflow, SubmissionStore, WorkflowQuery, WorkflowStore } from './store.js';

type Page = Awaited<ReturnType<WorkflowStore['list']>>;
type Place = NonNullable<WorkflowQuery['after']>;

/**
 * Both stores can have an id if processes with and without PostgreSQL have handled it. PostgreSQL's history counts,
 * unless no attempt has written to it: its submitter saved it there, and an agent then ran it on Redis.
 */
const hasBegun = ({ hasTask, token }: StoredWorkflow): boolean => !hasTask || token > 0;

export class JoinedWorkflowStore implements WorkflowStore {
  readonly submissions: SubmissionStore;
  readonly #postgres: WorkflowStore;
  readonly #redis: WorkflowStore;
  readonly #remainder: Remainder;

  constructor(postgres: Required<WorkflowStore>, redis: WorkflowStore, remainder: Remainder) {
    this.submissions = postgres.submissions;
    this.#postgres = postgres;
    this.#redis = redis;
    this.#remainder = remainder;
  }

  async #storeOf(id: string, isExact = false): Promise<WorkflowStore> {
    if (!(await this.#remainder.has(id, isExact))) return this.#postgres;
    const other = await this.#postgres.find(id);
    return other !== undefined && hasBegun(other) ? this.#postgres : this.#redis;
  }

  /** Omits from histories that were read from a store those that count in the other one. */
  async #own(store: WorkflowStore, found: readonly StoredWorkflow[]): Promise<readonly StoredWorkflow[]> {
    const isRedis = store === this.#redis;
    const ids = found.filter((one) => isRedis || !hasBegun(one)).map(({ id }) => id);
    if (ids.length === 0) return found;
    const others = isRedis ? (await this.#postgres.findMany(ids)).filter(hasBegun) : await this.#redis.findMany(ids);
    const elsewhere = new Set(others.map(({ id }) => id));
    return found.filter(({ id }) => !elsewhere.has(id));
  }

  async write(id: string, change: Change) {
    const store = await this.#storeOf(id, change.creates !== undefined);
    if (store === this.#postgres) return store.write(id, change);
    // Redis stores no submissions.
    const { submission, set: { isSaved, ...set } = {}, ...rest } = change;
    return store.write(id, { ...rest, set });
  }

  async find(id: string) {
    return (await this.#storeOf(id)).find(id);
  }

  async findMany(ids: readonly string[]) {
    if (!(await this.#remainder.any())) return this.#postgres.findMany(ids);
    const [newer, older] = await Promise.all([this.#postgres.findMany(ids), this.#redis.findMany(ids)]);
    // For each id, the last one counts.
    return [...new Map([...newer, ...older, ...newer.filter(hasBegun)].map((one) => [one.id, one])).values()];
  }

  async log(id: string, after: number, limit: number) {
    return (await this.#storeOf(id)).log(id, after, limit);
  }

  async list(query: WorkflowQuery): Promise<Page> {
    if (!(await this.#remainder.any())) return this.#postgres.list(query);
    const read = async (store: WorkflowStore): Promise<Page> => {
      const page = await store.list(query);
      return { ...page, found: await this.#own(store, page.found) };
    };
    return mergePages(await Promise.all([this.#postgres, this.#redis].map(read)), query.limit);
  }

  async underway() {
    const counts = new Map(await this.#postgres.underway());
    if (await this.#remainder.any())
      for (const [type, count] of await this.#redis.underway()) counts.set(type, count + (counts.get(type) ?? 0));
    return counts;
  }

  async unfinished() {
    const newer = await this.#postgres.unfinished();
    if (!(await this.#remainder.any())) return newer;
    return [...new Map([...newer, ...(await this.#redis.unfinished())].map((one) => [one.id, one])).values()];
  }

  async due(limit: number) {
    if (!(await this.#remainder.any())) return this.#postgres.due(limit);
    const older = await this.#own(this.#redis, await this.#redis.due(limit));
    if (older.length === limit) return older;
    return [...older, ...(await this.#own(this.#postgres, await this.#postgres.due(limit - older.length)))];
  }

  async *scan(): ReturnType<WorkflowStore['scan']> {
    if (!(await this.#remainder.any())) return yield* this.#postgres.scan();
    for (const store of [this.#postgres, this.#redis])
      for await (const page of store.scan()) {
        const found = page.map(({ workflow }) => workflow);
        const own = new Set(await this.#own(store, found));
        yield page.filter(({ workflow }) => own.has(workflow));
      }
  }

  async scheduleCheck(id: string, at: number) {
    return (await this.#storeOf(id)).scheduleCheck(id, at);
  }

  async delete(id: string, startedAt?: number) {
    if (!(await this.#remainder.has(id))) return this.#postgres.delete(id, startedAt);
    const store = await this.#storeOf(id);
    const other = store === this.#redis ? this.#postgres : this.#redis;
    const [own, unused] = await Promise.all([store.find(id), other.find(id)]);
    if (own === undefined || (startedAt !== undefined && own.startedAt !== startedAt)) return;
    // First, since it would otherwise take the place of the deleted history, and be recovered as unfinished.
    if (unused !== undefined) await other.delete(id, unused.startedAt);
    await store.delete(id, own.startedAt);
  }
}

const placeOf = ({ id, startedAt }: StoredWorkflow): Place => ({ id, openedAt: startedAt });
const isNewer = (one: Place, other: Place): boolean => chronologicalKey(one) > chronologicalKey(other);
const newestFirst = (one: Place, other: Place): number => (isNewer(one, other) ? -1 : 1);

/** The merged page ends where the first of the pages ends, since that store may have more right after it. */
function mergePages(pages: readonly Page[], limit: number): Page {
  const [end] = pages.flatMap(({ next }) => next ?? []).sort(newestFirst);
  const all = pages
    .flatMap(({ found }) => found)
    .filter((one) => end === undefined || !isNewer(end, placeOf(one)))
    .sort((one, other) => newestFirst(placeOf(one), placeOf(other)));
  const next = all.length >= limit ? placeOf(all[limit - 1]!) : end;
  return { found: all.slice(0, limit), ...(next && { next }) };
}
