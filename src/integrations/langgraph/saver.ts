// A LangGraph.js checkpointer that keeps graph state in Muster's store.

import type { RunnableConfig } from '@langchain/core/runnables';
import {
  BaseCheckpointSaver,
  type ChannelVersions,
  type Checkpoint,
  type CheckpointListOptions,
  type CheckpointMetadata,
  type CheckpointPendingWrite,
  type CheckpointTuple,
  compareWritesSortKeys,
  maxChannelVersion,
  type PendingWrite,
  type SerializerProtocol,
  TASKS,
  WRITES_IDX_MAP,
} from '@langchain/langgraph-checkpoint';
import type { Client } from '../../app/client/client.js';
import { graphStoreOf } from '../../app/integrations.js';
import { Cache } from '../../base/cache.js';
import { InvalidInput, NotSupported, PayloadTooLarge } from '../../base/errors/errors.js';
import { systemClock, systemRandom } from '../../base/time/clock.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { servicesOf } from '../../core/adapter/index.js';
import { refusal } from '../../core/context/running-work.js';
import { type Marked, marked } from '../../core/policies/untrusted/marked.js';
import { tenantName } from '../../core/ports/tenants/contract.js';
import { isForeign, type Owned, ownedBy, requireOwn } from '../../core/queue/submit/tenant-names.js';
import { LeaseLost } from '../../core/queue/task/errors.js';
import { strictest, type Untrusted } from '../../core/queue/task/untrusted/contract.js';
import { GraphThreadChanged } from './graphs/errors.js';
import { givenName, tenantPrefix } from './graphs/names.js';
import type { CheckpointName, GraphStore, StoredCheckpoint, Token } from './graphs/store.js';
import type { CheckpointStore } from './graphs/turn-store.js';

/**
 * The resolution of a version's random fraction, which keeps two branches from one checkpoint from giving the same
 * version to different values.
 */
const FRACTIONS = 2 ** 30;
const PAGE = 20;
/** About 40,000 checkpoints. */
const HEADS = { maxBytes: 16 * 1024 * 1024, maxAgeMs: 86_400_000 };

interface StoredText extends Marked, Owned {
  readonly checkpoint: Omit<Checkpoint, 'channel_values'>;
  readonly metadata: CheckpointMetadata;
  readonly parent: string | undefined;
}

export interface SaverOptions {
  /** LangGraph's serializer. Default: that of LangGraph. */
  readonly serde?: SerializerProtocol;
  /** In the task of a tenant, use that tenant's own threads. false: all share them. Default: true. */
  readonly perTenant?: boolean;
  /** Use this tenant's own threads. The tasks of other tenants are refused. */
  readonly tenant?: string;
  /** The fencing token of the attempt. graphCapability() sets it. */
  readonly token?: number;
}

const SAVER_OPTIONS: NamesOf<SaverOptions> = { serde: true, perTenant: true, tenant: true, token: true };

type StoredWrite = readonly [channel: string, path: string, value: unknown, untrusted?: Untrusted];

export class MusterSaver extends BaseCheckpointSaver<number> {
  readonly #client: Client;
  readonly #token: Token;
  readonly #ownTenant: string | undefined;
  #turn: CheckpointStore | undefined;
  /**
   * The checkpoints that a call has taken for the newest of their threads. A child of one must not hide the work of a
   * concurrent call. A checkpoint that is read by its id is not among them, because its reader wants to branch.
   */
  readonly #heads = new Cache<string>(systemClock, HEADS);
  /** undefined: per tenant, unless that would hide a shared thread. */
  readonly #isPerTenant: boolean | undefined;

  /**
   * `token` is the fencing token of the task attempt, set by graphCapability(). Writes from earlier attempts are then
   * rejected with LEASE_LOST.
   */
  constructor(client: Client, options: SaverOptions = {}) {
    super(options.serde);
    checkOptions('MusterSaver', options, SAVER_OPTIONS);
    this.#client = client;
    this.#token = options.token;
    this.#ownTenant = options.tenant === undefined ? undefined : validate(tenantName, options.tenant, 'The tenant');
    this.#isPerTenant = options.tenant !== undefined || options.perTenant;
  }

  get #store(): GraphStore {
    return graphStoreOf(this.#client);
  }

  get #checkpoints(): CheckpointStore {
    return this.#turn ?? this.#store;
  }

  /** From now on, single checkpoints and writes are read from and written to this store. */
  protected redirect(store: CheckpointStore): void {
    this.#turn = store;
  }

  get #tenant(): string | undefined {
    if (this.#isPerTenant === false) return undefined;
    const own = this.#ownTenant;
    if (own === undefined) return this.#client.callerContext.tenant;
    const { tenant = own } = this.#client.callerContext.apparent;
    if (tenant === own) return own;
    throw InvalidInput(`The saver of the tenant '${own}'`, `a task of the tenant '${tenant}' cannot use it`);
  }

  /** The name under which the caller's thread of this name is stored. */
  #stored(thread: string): string {
    const tenant = this.#tenant;
    return tenant === undefined ? thread : tenantPrefix(tenant) + thread;
  }

  /**
   * Invariant: a tenant's own threads never hide a shared one by default. The call is refused instead, because an
   * empty thread would lose the state unnoticed, and a shared thread may have the data of several tenants.
   */
  async #checkNotHidden(name: string): Promise<void> {
    if (this.#isPerTenant !== undefined) return;
    const { tenant } = this.#client.callerContext;
    if (tenant === undefined) return;
    const own = tenantPrefix(tenant) + name;
    const exists = async (thread: string) => (await this.#store.list(thread, { limit: 1 })).length > 0;
    if (!(await exists(name)) || (await exists(own)) || isForeign(await this.#latest(name), { tenant })) return;
    throw refusal(
      NotSupported(
        `The thread '${name}' is shared by all tenants, but the tenant '${tenant}' has its own threads`,
        'Give MusterSaver { perTenant: false } to keep sharing, or { perTenant: true } to start an empty thread',
      ),
    );
  }

  #placeOf(config: RunnableConfig): ReturnType<typeof placeOf> {
    const place = placeOf(config);
    return { ...place, thread: this.#stored(place.thread) };
  }

  /** Called by LangGraph for the next version of a channel. */
  override getNextVersion(current: number | undefined): number {
    return Math.floor(current ?? 0) + 1 + Math.floor(systemRandom() * FRACTIONS) / FRACTIONS;
  }

  /** Reads the checkpoint that `config` names, or the latest one of its thread. */
  async getTuple(config: RunnableConfig): Promise<CheckpointTuple | undefined> {
    if (config.configurable?.thread_id === undefined) return undefined;
    const { thread, namespace, id } = this.#placeOf(config);
    const [found] = await Promise.all([
      this.#checkpoints.find(thread, namespace, id),
      this.#checkNotHidden(givenName(thread)),
    ]);
    if (id !== undefined) this.#heads.take(`${thread}\0${id}`);
    else if (namespace === '' && this.#token === undefined) this.#addHead(thread, found?.id ?? '');
    return found === undefined ? undefined : this.#tuple(found);
  }

  #addHead(thread: string, id: string): void {
    this.#heads.set(`${thread}\0${id}`, id, 0);
  }

  /** Lists checkpoints, newest first. */
  async *list(config: RunnableConfig, options: CheckpointListOptions = {}): AsyncGenerator<CheckpointTuple> {
    const { limit = Number.POSITIVE_INFINITY, filter = {}, before } = options;
    if (limit <= 0) return;
    const { checkpoint_ns: namespace, checkpoint_id: id } = config.configurable ?? {};
    const wanted = Object.entries(filter);
    let count = 0;
    for await (const thread of this.#threads(config)) {
      const query = { namespace, before: before?.configurable?.checkpoint_id, limit: Math.min(PAGE, limit) };
      for await (const name of this.#names(thread, query)) {
        if (count >= limit) return;
        if (id !== undefined && name.id !== id) continue;
        // The checkpoint may have been deleted since it was listed.
        const found = await this.#store.find(name.thread, name.namespace, name.id);
        const tuple = found && (await this.#tuple(found));
        const metadata = (tuple?.metadata ?? {}) as Record<string, unknown>;
        if (tuple === undefined || !wanted.every(([key, value]) => metadata[key] === value)) continue;
        count += 1;
        yield tuple;
      }
    }
  }

  async *#threads(config: RunnableConfig): AsyncGenerator<string> {
    const thread = config.configurable?.thread_id;
    if (thread !== undefined) {
      await this.#checkNotHidden(checked('thread_id', thread));
      return yield this.#stored(thread);
    }
    const tenant = this.#tenant;
    if (tenant !== undefined) {
      const prefix = tenantPrefix(tenant);
      for await (const page of this.#store.startingWith(prefix))
        yield* page.filter((name) => name === prefix + givenName(name));
      return;
    }
    for (let offset = 0; ; offset += PAGE) {
      const page = await this.#store.threads(offset, PAGE);
      for (const name of page.filter((each) => each === givenName(each)))
        if (this.#isPerTenant !== undefined || !isForeign(await this.#latest(name), this.#client.callerContext))
          yield name;
      if (page.length < PAGE) return;
    }
  }

  async *#names(
    thread: string,
    query: Omit<Parameters<GraphStore['list']>[1], 'after'>,
  ): AsyncGenerator<CheckpointName> {
    for (let after: CheckpointName | undefined; ;) {
      const page = await this.#store.list(thread, { ...query, after });
      yield* page;
      if (page.length < query.limit) return;
      after = page.at(-1);
    }
  }

  /** Stores a checkpoint. Rejects with GRAPH_THREAD_CHANGED if a concurrent call has continued the thread. */
  async put(
    config: RunnableConfig,
    checkpoint: Checkpoint,
    metadata: CheckpointMetadata,
    newVersions: ChannelVersions,
  ): Promise<RunnableConfig> {
    const { thread, namespace, id: parent } = this.#placeOf(config);
    const mayBranch = namespace !== '' || metadata.source === 'fork';
    const follows = mayBranch ? undefined : this.#heads.get(`${thread}\0${parent ?? ''}`);
    // LangGraph stores the next checkpoint even if this one is refused.
    if (follows !== undefined) this.#addHead(thread, checkpoint.id);
    const { channel_values: state, ...rest } = checkpoint;
    const changed = Object.entries(newVersions).filter(([channel]) => state[channel] !== undefined);
    const values = changed.map(async ([channel, version]) => [
      valueName(channel, version),
      await this.#dump(state[channel], `The state of '${channel}'`),
    ]);
    const text: StoredText = {
      checkpoint: rest,
      metadata,
      parent,
      ...(this.#isPerTenant === undefined && ownedBy(await this.#ownerAfter(thread))),
      ...marked(await this.#markAfter(thread, namespace, parent)),
    };
    const stored = await this.#checkpoints.put(
      { thread, namespace, id: checked('checkpoint_id', checkpoint.id) },
      {
        text: await this.#dump(text, 'The checkpoint'),
        uses: Object.entries(checkpoint.channel_versions).map(([channel, version]) => valueName(channel, version)),
        values: Object.fromEntries(await Promise.all(values)),
        follows,
      },
      this.#token,
    );
    if (!stored) throw follows === undefined ? LeaseLost(thread) : GraphThreadChanged(givenName(thread));
    servicesOf(this.#client).emitter?.emit('graph.checkpointed', {
      thread: givenName(thread),
      checkpoint: checkpoint.id,
    });
    return configOf(thread, namespace, checkpoint.id);
  }

  /** The tenant of a new checkpoint. An operator's update does not take the thread from its tenant. */
  async #ownerAfter(thread: string): Promise<string | undefined> {
    const { callerContext } = this.#client;
    return (
      this.#tenant ??
      requireOwn('graph thread', thread, await this.#latest(thread), callerContext)?.tenant ??
      callerContext.tenant
    );
  }

  async #latest(thread: string): Promise<StoredText | undefined> {
    const found = await this.#store.find(thread, '');
    return found && ((await this.#load(found.text)) as StoredText);
  }

  /** The mark of a new checkpoint, which continues the state of its parent. */
  async #markAfter(thread: string, namespace: string, parent: string | undefined): Promise<Untrusted | undefined> {
    const { mark, isReader } = this.#client.callerContext;
    // A handler has acquired the parent's mark by reading it.
    if (mark !== undefined || isReader || parent === undefined) return mark;
    const found = await this.#checkpoints.find(thread, namespace, parent);
    return found && this.#markOf(found);
  }

  async #markOf({ text, writes }: StoredCheckpoint): Promise<Untrusted | undefined> {
    const marks = writes.map(async (write) => ((await this.#load(write.text)) as StoredWrite)[3]);
    return strictest([((await this.#load(text)) as StoredText).untrusted, ...(await Promise.all(marks))]);
  }

  /** Stores the writes of a node under its checkpoint. */
  async putWrites(config: RunnableConfig, writes: PendingWrite[], taskId: string, taskPath = ''): Promise<void> {
    const { thread, namespace, id } = this.#placeOf(config);
    if (id === undefined) throw InvalidInput('A node write', 'its config has no checkpoint_id');
    const task = checked('task id', taskId);
    const { mark } = this.#client.callerContext;
    const texts = writes.map(async ([channel, value], i) => ({
      task,
      number: WRITES_IDX_MAP[channel] ?? i,
      text: await this.#dump(
        [channel, taskPath, value, ...(mark ? [mark] : [])],
        `A node write to '${String(channel)}'`,
      ),
    }));
    if (!(await this.#checkpoints.write({ thread, namespace, id }, await Promise.all(texts), this.#token)))
      throw LeaseLost(thread);
  }

  /** Deletes the checkpoints and writes of a thread. */
  async deleteThread(threadId: string): Promise<void> {
    await this.#checkNotHidden(checked('thread_id', threadId));
    await this.#store.delete(this.#stored(threadId));
  }

  async #tuple(found: StoredCheckpoint): Promise<CheckpointTuple> {
    const { thread, namespace, id } = found;
    const { callerContext } = this.#client;
    if (callerContext.isReader) await callerContext.read(await this.#markOf(found));
    const { checkpoint, metadata, parent } = (await this.#load(found.text)) as StoredText;
    const values = Object.entries(found.values).map(async ([name, text]) => [
      name.slice(0, name.lastIndexOf(' ')),
      await this.#load(text),
    ]);
    const tuple: CheckpointTuple = {
      config: configOf(thread, namespace, id),
      checkpoint: { ...checkpoint, channel_values: Object.fromEntries(await Promise.all(values)) },
      metadata,
      pendingWrites: await this.#writesOf(found),
    };
    if (parent === undefined) return tuple;
    if (checkpoint.v < 4) await this.#addSends(tuple.checkpoint, { thread, namespace, id: parent });
    return { ...tuple, parentConfig: configOf(thread, namespace, parent) };
  }

  async #writesOf({ writes }: StoredCheckpoint): Promise<CheckpointPendingWrite[]> {
    const read = writes.map(async ({ task, number, text }) => {
      const [channel, path, value] = (await this.#load(text)) as StoredWrite;
      return { key: [path, task, number] as const, write: [task, channel, value] as CheckpointPendingWrite };
    });
    return (await Promise.all(read)).sort((a, b) => compareWritesSortKeys(a.key, b.key)).map(({ write }) => write);
  }

  /** Checkpoints from earlier LangGraph versions keep pending sends in their parent's writes. */
  async #addSends(checkpoint: Checkpoint, { thread, namespace, id }: CheckpointName): Promise<void> {
    const parent = await this.#store.find(thread, namespace, id);
    const writes = parent === undefined ? [] : await this.#writesOf(parent);
    const versions = Object.values(checkpoint.channel_versions);
    checkpoint.channel_values[TASKS] = writes.filter(([, channel]) => channel === TASKS).map(([, , value]) => value);
    checkpoint.channel_versions[TASKS] =
      versions.length > 0 ? maxChannelVersion(...versions) : this.getNextVersion(undefined);
  }

  async #dump(value: unknown, what: string): Promise<string> {
    const [type, bytes] = await this.serde.dumpsTyped(value);
    const limit = servicesOf(this.#client).config.MUSTER_MAX_PAYLOAD;
    if (bytes.length > limit) throw PayloadTooLarge(what, bytes.length, limit);
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    // JSON never begins with '='.
    return type === 'json' ? buffer.toString('utf8') : `=${type}:${buffer.toString('base64')}`;
  }

  async #load(text: string): Promise<unknown> {
    if (!text.startsWith('=')) return this.serde.loadsTyped('json', text);
    const colon = text.indexOf(':');
    return this.serde.loadsTyped(text.slice(1, colon), Buffer.from(text.slice(colon + 1), 'base64'));
  }
}

const valueName = (channel: string, version: number | string): string => `${channel} ${version}`;

const configOf = (thread: string, namespace: string, id: string): RunnableConfig => ({
  configurable: { thread_id: givenName(thread), checkpoint_ns: namespace, checkpoint_id: id },
});

function placeOf(config: RunnableConfig): { thread: string; namespace: string; id: string | undefined } {
  const { thread_id, checkpoint_ns = '', checkpoint_id } = config.configurable ?? {};
  return {
    thread: checked('thread_id', thread_id),
    namespace: checkpoint_ns === '' ? '' : checked('checkpoint_ns', checkpoint_ns),
    id: checkpoint_id === undefined ? undefined : checked('checkpoint_id', checkpoint_id),
  };
}

const MAX_NAME = 2000;

/** Validates a name. Control characters are rejected because the stores use them as key separators. */
function checked(what: string, name: unknown): string {
  const isName = typeof name === 'string' && name !== '' && name.length <= MAX_NAME;
  if (isName && !/[\0-\x1f]/.test(name)) return name;
  throw InvalidInput(
    `The ${what} of a graph`,
    `it is not a string of 1 to ${MAX_NAME} characters without control characters`,
  );
}
