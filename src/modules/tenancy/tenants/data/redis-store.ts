// Finds and deletes a tenant's data where the other stores offer no way to.

import type { Redis } from 'ioredis';
import { inBatches } from '../../../../base/in-batches.js';
import { chronologicalKey } from '../../../../base/paging.js';
import type { Command } from '../../../../base/redis/commands.js';
import { scanMembers } from '../../../../base/redis/scan-members.js';
import { type Argument, loadScript, type Script } from '../../../../base/redis/script.js';
import { systemClock } from '../../../../base/time/clock.js';
import { type Chain, erasedContent, isErasable, toEntry } from '../../../../core/journal/chain.js';
import type { JournalEntry } from '../../../../core/journal/store.js';
import { sha1 } from '../../../../core/policies/costs/splits.js';
import { RUN } from '../../../../core/policies/keys.js';
import type { RetentionStore } from '../../../../core/ports/retention/store.js';
import { CATEGORIES } from '../../../collaboration/sessions/contract.js';
import { SESSION } from '../../../collaboration/sessions/keys.js';
import { THREAD } from '../../../collaboration/threads/keys.js';
import { VOTE } from '../../../collaboration/votes/keys.js';
import { deleting, layoutsOf } from '../../../storage/archive/layout.js';
import { LABEL, MEASURE, partsOf, RANGES } from '../../../views/throughput/charts/measures.js';
import type { Erasure } from './contract.js';
import { costsIn, treeCosts } from './redis-costs.js';
import type { TenantKeys } from './redis-keyspace.js';
import { Keyspace, PAGE } from './redis-keyspace.js';
import { rewriteStream } from './rewrite-stream.js';
import type { Conversation, Fields, Found, Owner } from './store.js';
import { selected } from './store.js';

const ERASE = loadScript('core/tasks/recovery', 'erase');
const FORGET_OUTPUT = loadScript('modules/tenancy/tenants/data', 'forget-output');
const DRY_RUN_MS = 7 * 86_400_000;

export interface TenantDataOptions {
  readonly retention: RetentionStore;
  readonly hasPostgres: boolean;
  readonly journal: Chain;
}

/**
 * The data in one partition. The first also has everything that belongs to no task. Every call does a bounded amount of
 * work in Redis at a time, is safe to repeat, and rejects with STORE_UNAVAILABLE.
 */
export class TenantData {
  readonly #space: Keyspace;
  readonly #options: TenantDataOptions;

  /** @internal */
  constructor(redis: Redis, keys: TenantKeys, options: TenantDataOptions) {
    this.#space = new Keyspace(redis, keys);
    this.#options = options;
  }

  /** The sums of the charges of a tenant or a label, by day and by task. */
  costs(owner: Owner): AsyncIterable<Found> {
    return costsIn(this.#space, owner);
  }

  /** The unique keys, merged submissions, unsent replies and unannounced run endings of the tasks and runs that `owns` accepts. */
  async *references(owns: (id: string) => Promise<boolean>): AsyncGenerator<Found> {
    const space = this.#space;
    const { uniques, windows, merges, mergeChecks, endings, replies, failedReplies } = space.keys;
    for (const [hash, index] of [
      [uniques, windows],
      [merges, mergeChecks],
    ] as const)
      for await (const page of space.fields(hash)) {
        const isOwn = await Promise.all(page.map(([, value]) => owns(value.split(' ', 1)[0]!)));
        const own = page.flatMap(([field], i) => (isOwn[i] ? [field] : []));
        const commands = own.flatMap((field): Command[] => [
          ['ZREM', index, field],
          ['HDEL', hash, field],
        ]);
        yield { count: own.length, erase: () => space.write(commands) };
      }
    for await (const page of scanMembers(space.redis, replies)) {
      const owed = await selected(page, (entry) => owns(entry.split(' ', 1)[0]!));
      const commands = owed.flatMap((entry): Command[] => [
        ['HDEL', failedReplies, entry],
        ['ZREM', replies, entry],
      ]);
      yield { count: 0, erase: () => space.write(commands) };
    }
    const own: string[] = [];
    for (const page of inBatches(await space.read<string[]>('LRANGE', endings, 0, -1), PAGE)) {
      const isOwn = await Promise.all(page.map((json) => owns(JSON.parse(json).run)));
      own.push(...page.filter((_, i) => isOwn[i]));
    }
    yield { count: 0, erase: () => space.removeItems(endings, own) };
  }

  /** The recorded effects of a task in Redis, by key. */
  async effects(id: string): Promise<Record<string, string>> {
    const fields = [];
    for await (const page of this.#space.fields(this.#space.keys.once(id))) fields.push(...page);
    return Object.fromEntries(fields);
  }

  /** The tasks whose handlers read the results of these runs on every attempt. */
  async readers(runs: readonly string[]): Promise<string[]> {
    const readers = new Set<string>();
    for (const some of inBatches(runs, PAGE)) {
      const reads = some.map((run) => this.#space.read<string[]>('ZRANGE', this.#space.keys.kept(run), 0, -1));
      for (const reader of (await Promise.all(reads)).flat()) readers.add(reader);
    }
    return [...readers];
  }

  /** The tasks that refer to the artifacts of a tree. */
  referrers(root: string): Promise<string[]> {
    return this.#space.read('ZRANGE', this.#space.keys.referrers(`blobs:${root}`), 0, -1);
  }

  /** Bars these runs and standalone tasks from being stored or reopened, or lifts that. */
  markErased(ids: readonly string[], isErased: boolean): Promise<void> {
    // The digest is that of `entry_of` in tombstones.lua.
    return this.#space.write(
      ids.map((id) => [isErased ? 'SADD' : 'SREM', this.#space.keys.erased, sha1(id).slice(0, 20)]),
    );
  }

  /** Deletes the runs of these finished tasks, and everything that is stored under the root. */
  async deleteTree(root: string, tasks: readonly string[]): Promise<void> {
    const { keys } = this.#space;
    await this.#forget([root, ...tasks]);
    await this.#space.write([deleting(layoutsOf(keys).tree, root) as Command, ['ZREM', keys.sweeps, root]]);
    await this.#erase('delete', root, tasks);
  }

  /**
   * Reduces finished tasks to their ids, states and times, and leaves the rest of their tree as it is. `runs` lose their
   * labels. Skips tasks that are not in Redis.
   */
  async blank(root: string, tasks: readonly string[], runs: readonly string[]): Promise<void> {
    const space = this.#space;
    const own = new Set(tasks);
    await this.#forget(tasks);
    for await (const { erase } of treeCosts(space, root, (field) => own.has(field.split(' ', 1)[0]!))) await erase?.();
    await space.write(runs.map((run) => ['HDEL', space.keys.run(run), RUN.labels.stored]));
    await this.#erase('blank', root, tasks);
  }

  /** Deletes what other features store under the ids of tasks. */
  async #forget(tasks: readonly string[]): Promise<void> {
    const { keys } = this.#space;
    await this.#untilDone(FORGET_OUTPUT, [], tasks);
    for (const ids of inBatches(tasks, PAGE))
      await this.#space.write([
        ['UNLINK', ...ids.flatMap((id) => [keys.given(id), keys.helped(id)])],
        ['ZREM', keys.trials, ...ids],
        ['ZREM', keys.burying, ...ids],
      ]);
  }

  #erase(how: 'delete' | 'blank', root: string, tasks: readonly string[]): Promise<void> {
    const { retention, hasPostgres } = this.#options;
    return this.#untilDone(ERASE, ['', retention.known.tasksMs, PAGE, Number(hasPostgres), how, root], tasks);
  }

  /** For a script that replies how many of the ids it has dealt with. */
  async #untilDone(script: Script, args: readonly Argument[], ids: readonly string[]): Promise<void> {
    for (let done = 0; done < ids.length;)
      done += (await this.#space.run(script, [...args, ...ids.slice(done, done + PAGE)])) as number;
  }

  /** Whether a process with PostgreSQL has stored something there. */
  async hasUsedPostgres(): Promise<boolean> {
    const { journalHead, archived } = this.#space.keys;
    const marks = [this.#space.read('HEXISTS', journalHead, 'copied'), this.#space.read('HEXISTS', archived, '#used')];
    return (await Promise.all(marks)).includes(1);
  }

  /** The capabilities that have queues. */
  async capabilities(): Promise<string[]> {
    const names = await this.#space.read<string[]>('ZRANGE', this.#space.keys.queues, 0, -1);
    return names.filter((name) => !name.startsWith('inbox:'));
  }

  /** The keys of the blobs of a tree or a workflow history. */
  async blobs(root: string): Promise<string[]> {
    const blobs = new Set<string>();
    for await (const page of this.#space.members(this.#space.keys.blobs(root))) for (const key of page) blobs.add(key);
    return [...blobs];
  }

  conversations(kind: Conversation): AsyncIterable<string[]> {
    const { redis, keys } = this.#space;
    return scanMembers(redis, { thread: keys.threadTimes, vote: keys.voteTimes, session: keys.sessions }[kind]);
  }

  /** The tenant that opened it, and the task that it is about. */
  async originOf(kind: Conversation, id: string): Promise<{ readonly tenant?: string; readonly task?: string }> {
    const fields = { thread: [THREAD.tenant, THREAD.task], vote: [VOTE.tenant], session: [SESSION.tenant] }[kind];
    const [tenant, task] = await this.#fieldsOf(kind, id, fields);
    return { ...(tenant && { tenant }), ...(task && { task }) };
  }

  #fieldsOf(kind: Conversation, id: string, fields: readonly { readonly stored: string }[]) {
    const names = fields.map(({ stored }) => stored);
    return this.#space.read<(string | null)[]>('HMGET', this.#space.keys[kind](id), ...names);
  }

  /** The record that names the tenant is deleted last. */
  async deleteConversation(kind: Conversation, id: string): Promise<void> {
    if (kind === 'session') return this.#space.write(this.#sessionDeletion(id));
    await this.#space.write(await (kind === 'thread' ? this.#threadDeletion(id) : this.#voteDeletion(id)));
  }

  async #threadDeletion(id: string): Promise<Command[]> {
    const { keys } = this.#space;
    const fields = [THREAD.opened_at, THREAD.participants, THREAD.task, THREAD.ticket];
    const [openedAt, names, task, ticket] = await this.#fieldsOf('thread', id, fields);
    const participants: string[] = JSON.parse(names ?? '[]');
    const indexes = [
      keys.threads,
      ...participants.flatMap((who) => [keys.threadsBy('agent', who), keys.threadsUnread(who)]),
      ...(task ? [keys.threadsBy('task', task)] : []),
      ...(ticket ? [keys.threadsBy('ticket', ticket)] : []),
    ];
    return [
      ...indexes.map((index): Command => ['ZREM', index, chronologicalKey({ id, openedAt: Number(openedAt) })]),
      ...participants.map((who): Command => ['UNLINK', keys.unread(id, who)]),
      ['UNLINK', keys.threadLog(id), keys.threadReads(id), keys.threadSends(id), keys.thread(id)],
      ['ZREM', keys.threadTimes, id],
    ];
  }

  async #voteDeletion(id: string): Promise<Command[]> {
    const { keys } = this.#space;
    const [openedAt, names] = await this.#fieldsOf('vote', id, [VOTE.opened_at, VOTE.voters]);
    const voters: string[] = JSON.parse(names ?? '[]');
    const indexes = [keys.votes, keys.openVotes, ...voters.map((voter) => keys.votesDue(voter))];
    return [
      ...indexes.map((index): Command => ['ZREM', index, chronologicalKey({ id, openedAt: Number(openedAt) })]),
      ['UNLINK', keys.ballots(id), keys.vote(id)],
      ['ZREM', keys.voteTimes, id],
    ];
  }

  #sessionDeletion(id: string): Command[] {
    const { keys } = this.#space;
    const parts = [keys.sessionMembers, keys.sessionFindings, keys.sessionActions, keys.sessionQuestions];
    const categories = CATEGORIES.map((category) => keys.sessionCategory(id, category));
    return [
      ['UNLINK', ...[...parts, keys.sessionAsking, keys.session].map((key) => key(id)), ...categories],
      ['ZREM', keys.sessions, id],
      ['ZREM', keys.decidedSessions, id],
    ];
  }

  /** Also the answers that version 0.1 cached without naming their tenant; these have no lines. */
  async *answers(tenant: string): AsyncGenerator<Found> {
    const space = this.#space;
    const { keys, redis } = space;
    for await (const page of scanMembers(redis, keys.answerExpiries))
      for (const digests of inBatches(page, 20)) {
        const texts = await space.read<(string | null)[]>('MGET', ...digests.map((digest) => keys.answer(digest)));
        // The cache also holds numbers, and empty strings for answers that proved unusable.
        const stored = texts.map((text): Fields | undefined => (text?.startsWith('{') ? JSON.parse(text) : undefined));
        const own = stored.filter((answer) => answer?.tenant === tenant);
        const erased = digests.filter((_, i) => stored[i] && [tenant, undefined].includes(stored[i].tenant as string));
        yield {
          count: erased.length,
          lines: () => own.map((answer) => ({ kind: 'answer', answer: answer!.output })),
          // Its size counts until put.lua evicts the entry, as that of an expired answer does.
          erase: () => space.write(erased.map((digest) => ['UNLINK', keys.answer(digest)])),
        };
      }
  }

  /** The entries of a trigger's log that `owns` accepts. */
  async deliveries(trigger: string, owns: (entry: Fields) => Promise<boolean>): Promise<Found> {
    const log = this.#space.keys.triggerLog(trigger, 'deliveries');
    const entries = await this.#space.read<string[]>('LRANGE', log, 0, -1);
    const own = await selected(entries, (text) => owns(JSON.parse(text)));
    const latest = [this.#space.keys.triggerActivity, `${trigger} last`] as const;
    const erase = async (): Promise<void> => {
      const last = JSON.parse((await this.#space.read<string | null>('HGET', ...latest)) ?? '{}');
      if (await owns(last))
        await this.#space.write([['HSET', ...latest, JSON.stringify({ at: last.at, outcome: last.outcome })]]);
      await this.#space.removeItems(log, own);
    };
    return {
      count: own.length,
      lines: () => own.map((text) => ({ kind: 'delivery', trigger, delivery: JSON.parse(text) })),
      erase,
    };
  }

  /** The series of charts that are about a label, each with whether it has counted only this tenant's work. */
  async labelSeries(tenant: string): Promise<Map<string, boolean>> {
    const found = new Map<string, boolean>();
    for await (const { series, sums } of this.#chartFields())
      if (partsOf(series)[0]?.startsWith(LABEL))
        found.set(series, found.get(series) !== false && MEASURE.owner + tenant in JSON.parse(sums));
    return found;
  }

  async deleteSeries(names: ReadonlySet<string>): Promise<void> {
    for await (const { key, field, series } of this.#chartFields())
      if (names.has(series)) await this.#space.write([['HDEL', key, field]]);
  }

  async *#chartFields(): AsyncGenerator<{ key: string; field: string; series: string; sums: string }> {
    for (const [range, { periodMs, periods }] of Object.entries(RANGES)) {
      const last = Math.floor(systemClock.now() / periodMs);
      // One more period at each end allows for the clocks of other processes.
      for (let period = last - periods - 1; period <= last + 1; period++) {
        const key = this.#space.keys.chartPeriod(range, String(period));
        for await (const page of this.#space.fields(key))
          for (const [field, sums] of page) yield { key, field, sums, series: field.slice(field.indexOf(' ') + 1) };
      }
    }
  }

  deleteBreaker(name: string): Promise<void> {
    const { keys } = this.#space;
    return this.#space.write([
      ['UNLINK', keys.breakerWindow(name), keys.breakerReporters(name)],
      ['HDEL', keys.breakers, name],
    ]);
  }

  /** Removes the data of the events that `owns` accepts. Their names, times and positions in the feed remain. */
  eraseEvents(owns: (event: Fields) => Promise<boolean>): Promise<void> {
    const { redis, keys } = this.#space;
    return rewriteStream(redis, keys, keys.feed, async (_, fields) => {
      const text = fields.at(-1)!;
      const content: Fields = JSON.parse(text);
      if (!(await owns(content))) return undefined;
      // As the collector stores an event that is too large.
      const { event, at, source } = content;
      return JSON.stringify({ event, at, source, omitted_bytes: Buffer.byteLength(text) });
    });
  }

  /** Removes the reasons and details of the decisions that `owns` accepts, from every copy of the journal. */
  async eraseDecisions(tenant: string, owns: (entry: JournalEntry) => Promise<boolean>): Promise<void> {
    const { redis, keys } = this.#space;
    // PostgreSQL first: it recognizes an entry of the stream whether or not that is erased.
    await this.#options.journal.eraseCopies?.(tenant, owns);
    // In this order, a decision that moves from one stream to the other is not missed.
    for (const stream of [keys.journal, keys.keptDecisions])
      await rewriteStream(redis, keys, stream, async (id, [, text = '', , hash, , content]) => {
        const link = { id, text, hash, content };
        return isErasable(link) && (await owns(toEntry(link))) ? erasedContent(link, tenant) : undefined;
      });
  }

  async findErasure(tenant: string, dryRun: boolean): Promise<Erasure | undefined> {
    const json = await this.#space.read<string | null>('GET', this.#erasureKey(tenant, dryRun));
    return json === null ? undefined : JSON.parse(json);
  }

  saveErasure(erasure: Erasure): Promise<void> {
    const key = this.#erasureKey(erasure.tenant, erasure.dry_run);
    // The record of a real erasure stays, so that triggers keep ignoring the tenant.
    return this.#space.write([['SET', key, JSON.stringify(erasure), ...(erasure.dry_run ? ['PX', DRY_RUN_MS] : [])]]);
  }

  #erasureKey(tenant: string, dryRun: boolean): string {
    return this.#space.keys.erasure(tenant, dryRun ? 'dry-run' : 'last');
  }
}
