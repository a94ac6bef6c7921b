// The WorkflowStore on Redis. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { countOf } from '../../../base/counts.js';
import { inBatches } from '../../../base/in-batches.js';
import { chronologicalKey } from '../../../base/paging.js';
import { writeAll } from '../../../base/redis/commands.js';
import { readHash, recordOf } from '../../../base/redis/fields.js';
import { batchedOn } from '../../../base/redis/in-process.js';
import { scanHash, scanMembers } from '../../../base/redis/scan-members.js';
import {
  type Argument,
  counted,
  jsonForLua,
  loadScript,
  type Reply,
  type ScriptRunner,
  scriptRunner,
} from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { readExisting } from '../../tasks/queries/reading.js';
import type { StateData, Status } from './contract.js';
import { WORKFLOW } from './keys.js';
import {
  type Change,
  DETAILS,
  type Details,
  type ListPlace,
  MAX_BYTES,
  MAX_ENTRIES,
  type StoredEntry,
  type StoredWorkflow,
  type WorkflowQuery,
  type WorkflowStore,
  type Written,
} from './store.js';

const script = (name: string) => loadScript('core/workflows/histories', name);
const scripts = { write: script('write'), due: script('due'), delete: script('delete'), list: script('list') };

/** The approximate size limit of one page of a history. */
const PAGE_BYTES = 1024 * 1024;

export interface WorkflowStoreOptions {
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

/** The maximum number of changes per script call. */
const BATCH = 25;
/** The number of ids that one command checks. Most tasks have no history. */
const FIND_BATCH = 100;
const PLACE_BATCH = 1000;

export class RedisWorkflowStore implements WorkflowStore {
  readonly #write: (change: readonly Argument[]) => Promise<Reply>;
  readonly #find: (id: string) => Promise<StoredWorkflow | undefined>;
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #run: ScriptRunner<typeof scripts>;

  constructor(redis: Redis, keys: CoreKeys, options: WorkflowStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, options.now);
    this.#write = batchedOn(redis, BATCH, (changes) => this.#run('write', counted(changes)) as Promise<Reply[]>);
    this.#find = batchedOn(redis, FIND_BATCH, (ids) => this.#findEach(ids), Number.POSITIVE_INFINITY);
  }

  async write(id: string, change: Change): Promise<Written> {
    const { creates, owner = '', once = '', forgets = [], checkInMs = '', entries = [], set = {} } = change;
    const { token = '', batch = '', isFence, version = '' } = change;
    const { state, status = '', isPaused } = set;
    const fields = plainFields(set);
    const creation = [
      id,
      creates?.ifExists ?? '',
      creates?.type ?? '',
      flagOf(creates?.hasTask),
      flagOf(creates?.isHidden),
    ];
    const conditions = [owner, token, batch, flagOf(isFence), version, once, checkInMs, MAX_ENTRIES, MAX_BYTES];
    const values = [
      state === undefined ? '' : jsonForLua(state),
      status,
      isPaused === undefined ? '' : flagOf(isPaused),
    ];
    const rest = [flagOf(change.unlessCompleted), fields.length, forgets.length];
    const reply = await this.#write([
      ...creation,
      ...conditions,
      ...values,
      ...rest,
      ...fields,
      ...forgets,
      ...entries,
    ]);
    const [outcome, hash] = reply as [Written['outcome'], string];
    return outcome === 'written' ? { outcome, workflow: toWorkflow(id, recordOf(JSON.parse(hash))) } : { outcome };
  }

  async find(id: string): Promise<StoredWorkflow | undefined> {
    return this.#find(id);
  }

  async #findEach(ids: readonly string[]): Promise<(StoredWorkflow | undefined)[]> {
    // A single id usually has a history, so findMany() would only add a round trip.
    const found = await (ids.length === 1 ? this.#load(ids) : this.findMany(ids));
    return ids.map((id) => found.find((workflow) => workflow.id === id));
  }

  async findMany(ids: readonly string[]): Promise<readonly StoredWorkflow[]> {
    const load = async (some: readonly string[]): Promise<StoredWorkflow[]> => {
      const count = await this.#query(() => this.#redis.exists(some.map((id) => this.#keys.workflow(id))));
      return count === 0 ? [] : this.#load(some);
    };
    return (await Promise.all(inBatches(ids, FIND_BATCH).map(load))).flat();
  }

  async log(id: string, after: number, limit: number): Promise<readonly StoredEntry[]> {
    const found: StoredEntry[] = [];
    let bytes = 0;
    // Start with small reads, since a single entry may be as large as a result.
    for (let part = 16; found.length < limit && bytes < PAGE_BYTES; part *= 4) {
      const from = after + found.length;
      const until = from + Math.min(limit - found.length, part) - 1;
      const texts = await this.#query(() => this.#redis.lrange(this.#keys.workflowLog(id), from, until));
      if (texts.length === 0) break;
      for (const text of texts) {
        const space = text.indexOf(' ');
        found.push({
          number: after + found.length + 1,
          at: Number(text.slice(0, space)),
          text: text.slice(space + 1),
        });
        bytes += text.length;
      }
    }
    return found;
  }

  async list({ type, after, limit }: WorkflowQuery): ReturnType<WorkflowStore['list']> {
    const from = after === undefined ? '+' : `(${chronologicalKey(after)}`;
    const [ids, last] = (await this.#run('list', [from, limit, type ?? ''])) as [string[], string];
    const next = { id: last.slice(last.indexOf(' ') + 1), openedAt: Number(last.slice(0, last.indexOf(' '))) };
    return { found: await this.#load(ids), ...(last !== '' && { next }) };
  }

  async underway(): Promise<ReadonlyMap<string, number>> {
    return countOf((await scanHash(this.#redis, this.#keys.workflowsUnderway)).values());
  }

  async unfinished(): Promise<readonly ListPlace[]> {
    const ids = [...(await scanHash(this.#redis, this.#keys.workflowsUnderway)).keys()];
    const places: ListPlace[] = [];
    for (let from = 0; from < ids.length; from += PLACE_BATCH) {
      const read = async (id: string): Promise<void> => {
        const at = await this.#redis.hget(this.#keys.workflow(id), WORKFLOW.started_at.stored);
        if (at !== null) places.push({ id, openedAt: Number(at) });
      };
      await this.#query(() => Promise.all(ids.slice(from, from + PLACE_BATCH).map(read)));
    }
    return places;
  }

  async due(limit: number): Promise<readonly StoredWorkflow[]> {
    return this.#load((await this.#run('due', [limit])) as string[]);
  }

  async *scan(): ReturnType<WorkflowStore['scan']> {
    const checks = this.#keys.workflowChecks;
    for await (const ids of scanMembers(this.#redis, checks)) {
      const [found, times] = await Promise.all([this.#load(ids), this.#query(() => this.#redis.zmscore(checks, ids))]);
      yield found.map((workflow) => ({ workflow, checkAt: Number(times[ids.indexOf(workflow.id)]) }));
    }
  }

  async scheduleCheck(id: string, at: number): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['ZADD', this.#keys.workflowChecks, 'XX', at, id]]);
  }

  async delete(id: string, startedAt?: number): Promise<void> {
    await this.#run('delete', [id, startedAt ?? '']);
  }

  #load(ids: readonly string[]): Promise<StoredWorkflow[]> {
    return readExisting(this.#redis, ids, this.#keys.workflow, toWorkflow, 'workflows');
  }

  #query<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'workflows');
  }
}

const flagOf = (value: boolean | undefined): number => (value === true ? 1 : 0);

const DETAIL_FIELDS = {
  owner: 'owner',
  firstOwner: 'first_owner',
  codeVersion: 'code_version',
  laterVersions: 'later_versions',
  isReplayed: 'replayed',
  ended: 'ended',
  waits: 'waits',
  isUnread: 'unread',
  hasMessages: 'inbox',
  unreadKeptTo: 'unread_kept_to',
  isSaved: 'saved',
  isApproved: 'approved',
  isHeld: 'held',
  initialState: 'initial_state',
  untrusted: 'untrusted',
  tenant: 'tenant',
  defaults: 'defaults',
  release: 'release',
  fork: 'fork',
} as const satisfies Record<keyof Details, keyof typeof WORKFLOW>;

/** The fields that write.lua stores without interpreting them, as name-value pairs. The value '' deletes a field. */
function plainFields(set: NonNullable<Change['set']>): string[] {
  const fields: string[] = [];
  const put = (field: keyof typeof WORKFLOW, value: unknown): void => {
    if (value !== undefined) fields.push(WORKFLOW[field].stored, value === null ? '' : jsonForLua(value));
  };
  put('doing', set.doing);
  put('agents', set.agents);
  for (const name of DETAILS) put(DETAIL_FIELDS[name], set[name]);
  if (set.undo !== undefined) fields.push(WORKFLOW.undo.stored, set.undo);
  return fields;
}

function toWorkflow(id: string, hash: Readonly<Record<string, string>>): StoredWorkflow {
  const stored = readHash(WORKFLOW, hash);
  const workflow: StoredWorkflow & Record<string, unknown> = {
    id,
    type: stored.type!,
    hasTask: stored.has_task === true,
    status: (stored.status ?? 'running') as Status,
    token: stored.token ?? 0,
    doing: (stored.doing ?? {}) as Record<string, number>,
    state: (stored.state ?? {}) as StateData,
    version: stored.version ?? 0,
    agents: (stored.agents ?? []) as string[],
    entries: stored.entries ?? 0,
    bytes: stored.bytes ?? 0,
    pauses: stored.pauses ?? 0,
    isPaused: stored.paused === true,
    startedAt: stored.started_at!,
    updatedAt: stored.updated_at!,
  };
  // Assigned rather than spread: this runs after every step, and spreading makes it several times slower.
  const optional: Record<string, unknown> = workflow;
  for (const name of DETAILS) if (DETAIL_FIELDS[name] in stored) optional[name] = stored[DETAIL_FIELDS[name]];
  if (stored.hidden === true) optional.isHidden = true;
  if (stored.undo !== undefined) optional.undo = stored.undo;
  return workflow;
}
