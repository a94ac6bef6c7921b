// The store of locks. One method for each script; the scripts are in this folder.
import type { ChainableCommander, Redis } from 'ioredis';
import { inBatches } from '../../../base/in-batches.js';
import { agentOf } from '../../../base/instances.js';
import { isConnectionRefused } from '../../../base/net/unreachable.js';
import { partitionOf } from '../../../base/partitions.js';
import { Channels } from '../../../base/redis/channels.js';
import { readHash } from '../../../base/redis/fields.js';
import { type Argument, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../catalog.js';
import { replies } from '../../tasks/queries/reading.js';
import type { LockMode } from './contract.js';
import { TICKET } from './keys.js';
import {
  type Cycle,
  FORCED_MS,
  type FreedLock,
  GONE_MS,
  type Held,
  type HeldTicket,
  type HoldingTicket,
  type LockChoice,
  type LockFilter,
  type LockNotice,
  type LockParty,
  type LockPoll,
  type LockReply,
  type LockRequest,
  type LockState,
  type NoticeConnection,
  type OwnedReply,
  type OwnedRequest,
  type OwnTicket,
  type TicketEnd,
  type TicketState,
  type WaitingTicket,
} from './store.js';

const script = (name: string) => loadScript('core/policies/locks', name);
const scripts = {
  acquire: script('acquire'),
  poll: script('poll'),
  regain: script('regain'),
  own: script('own'),
  revision: script('revision'),
  keep: script('keep'),
  release: script('release'),
  releaseOwned: script('release-owned'),
  check: script('check'),
  breakWait: script('break-wait'),
  admit: script('admit'),
  extend: script('extend'),
  force: script('force'),
  sweep: script('sweep'),
  recovered: script('recovered'),
};

/** Keeps the run time of the scripts short. */
const PER_CALL = 250;
/** The first 100 holders and waiters of a lock are returned. */
const LAST_SHOWN = '99';

/** From sweep.lua. */
const RECOVERED = -2;

type StoredNotice =
  | { readonly kind: 'held'; readonly ticket: string; readonly token: string; readonly ends_at: string }
  | Exclude<LockNotice, { readonly kind: 'held' }>;

/**
 * Each method is atomic, and rejects with STORE_UNAVAILABLE if the outcome is unknown.
 *
 * A store that may have lost recent writes grants no lock for one lease. During that time, holders regain their locks.
 */
export class LockStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;
  readonly #notices: Channels<LockNotice>;
  readonly #connectionListeners = new Set<(state: NoticeConnection) => void>();

  /** @internal
   * `redis` runs commands, and `subscriber` is a second connection in subscribe mode. `now` (tests only) replaces the
   * Redis clock in the scripts, in ms.
   */
  constructor(redis: Redis, subscriber: Redis, keys: CoreKeys, options: { readonly now?: () => number } = {}) {
    this.#redis = redis;
    this.#notices = new Channels(subscriber, (text) => [noticeOf(JSON.parse(text))]);
    this.#keys = keys;
    this.#now = options.now;
    const notify = (state: NoticeConnection): void => {
      for (const listener of this.#connectionListeners) listener(state);
    };
    let isConnected = subscriber.status === 'ready';
    subscriber.on('close', () => {
      // ioredis also emits it after each failed attempt to connect.
      if (isConnected) notify('cut');
      isConnected = false;
    });
    subscriber.on('error', (error: Error) => isConnectionRefused(error) && notify('down'));
    subscriber.on('ready', () => {
      isConnected = true;
      // ioredis resubscribes to the channels before it sends this command.
      void subscriber.ping().then(() => notify('up'), ignore);
    });
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, this.#now?.() ?? '', ...args]);
  }

  /**
   * Requests a lock. Locks are granted in FIFO order, and shared holders hold a lock together. If the wait closes a
   * cycle, a member that is blocked only by the wait queue is granted its lock immediately. If there is none, one
   * member is refused.
   */
  async acquire(request: LockRequest): Promise<LockReply> {
    const reply = (await this.#run('acquire', argumentsOf(request))) as string[];
    const [at, outcome, value, endsAt] = reply as [string, LockReply['outcome'], string, string];
    const now = Number(at);
    switch (outcome) {
      case 'held':
        return { now, ...heldOf(value, endsAt) };
      case 'deadlock':
        return { now, outcome, circle: JSON.parse(value) as Cycle };
      case 'no_lease':
        return { now, outcome };
      default:
        return { now, outcome, ...(value === '' ? {} : { recoversAt: Number(value) }) };
    }
  }

  /**
   * Renews the instance's lease and reports the state of its tickets. Also completes grants that a lost connection left
   * pending.
   */
  async poll(instance: string, leaseMs: number, tickets: readonly string[]): Promise<LockPoll> {
    const polls: LockPoll[] = [];
    // Runs even without tickets, to renew the lease.
    for (let from = 0; from === 0 || from < tickets.length; from += PER_CALL) {
      const some = tickets.slice(from, from + PER_CALL);
      const [now, alive, ...states] = (await this.#run('poll', [instance, leaseMs, ...some])) as (string | number)[];
      polls.push({
        now: Number(now),
        alive: alive === 1,
        tickets: some.map((_, i) => stateOf(String(states[2 * i]), String(states[2 * i + 1]))),
      });
    }
    const { now } = polls[0]!;
    return { now, alive: polls.every(({ alive }) => alive), tickets: polls.flatMap((poll) => poll.tickets) };
  }

  /**
   * Confirms a held lock that poll() did not report. Resolves to true if the store had lost the grant and has restored
   * it with the same token, and to false if the lock may have been reassigned.
   */
  async regain(request: LockRequest, { token, endsAt }: Omit<Held, 'outcome'>): Promise<boolean> {
    return (await this.#run('regain', [...argumentsOf(request), token, endsAt ?? ''])) === 1;
  }

  /**
   * Releases held or waiting tickets of the instance, and admits the next waiters. Resolves to whether each ticket
   * existed.
   */
  async release(instance: string, tickets: readonly string[]): Promise<readonly boolean[]> {
    const released: boolean[] = [];
    for (const some of inBatches(tickets, PER_CALL)) {
      const reply = (await this.#run('release', [instance, ...some])) as (string | number)[];
      released.push(...reply.slice(0, some.length).map((one) => one === 1));
      await this.#admit(reply.slice(some.length) as string[]);
    }
    return released;
  }

  /** Grants these locks to their next waiters. */
  async #admit(locks: readonly string[]): Promise<void> {
    for (let more = locks; more.length > 0;) more = (await this.#run('admit', more)) as string[];
  }

  /**
   * Sets the expiry to `ms` from now, if the lock has a TTL. Resolves to undefined if the ticket does not hold the
   * lock.
   */
  async extend(
    instance: string,
    ticket: string,
    ms: number,
  ): Promise<{ readonly now: number; readonly endsAt?: number } | undefined> {
    const [now, endsAt] = (await this.#run('extend', [instance, ticket, ms])) as string[];
    if (now === undefined) return undefined;
    return { now: Number(now), ...(endsAt === '' ? {} : { endsAt: Number(endsAt) }) };
  }

  /** The tickets of an instance, except those that its tasks acquired before dispatch. */
  async ticketsOf(instance: string): Promise<readonly OwnTicket[]> {
    const tickets = await withStoreErrors(() => this.#redis.smembers(this.#keys.locksOf(instance)), 'locks');
    return (await this.#read(tickets)).map(({ ticket, lock, mode, task, token, held_at: since }) => ({
      ticket,
      ...partyOf(lock!, mode as LockMode, instance, task),
      ...(token === undefined ? {} : { held: { token, since: since! } }),
    }));
  }

  /**
   * Like acquire(), with a task-owned ticket. Repeating the request, in any attempt, returns the ticket's state. A task
   * suspended on the target `#lock:<ticket>` resumes when the ticket stops waiting.
   */
  async own(request: OwnedRequest): Promise<OwnedReply> {
    const { task, attempt, waitMs } = request;
    const reply = await this.#run('own', [...argumentsOf(request), this.#taskKey(task), attempt, waitMs ?? '']);
    const [at, outcome, value, endsAt, since] = reply as [string, OwnedReply['outcome'], string, string, string];
    const now = Number(at);
    if (outcome === 'held') return { now, ...heldOf(value, endsAt), since: Number(since) };
    return outcome === 'ended' ? { now, outcome, why: JSON.parse(value) as TicketEnd } : { now, outcome };
  }

  /**
   * `revision` changes whenever a held, task-owned ticket may have lost its lock other than by its expiry. It is absent
   * if the attempt has ended, or the store cannot tell.
   */
  async revision(task: string, attempt: number): Promise<{ readonly now: number; readonly revision?: string }> {
    const [now, revision] = (await this.#run('revision', [this.#taskKey(task), attempt])) as [string, string?];
    return { now: Number(now), ...(revision === undefined ? {} : { revision }) };
  }

  /** For attempt.lua. */
  #taskKey(task: string): string {
    return partitionOf(task) === 0 ? this.#keys.task(task) : '';
  }

  /** Releases task-owned tickets, in any state. */
  async releaseOwned(task: string, tickets: readonly string[]): Promise<void> {
    for (const some of inBatches(tickets, PER_CALL)) await this.#run('releaseOwned', [task, ...some]);
  }

  /** The names of the tickets that a task owns, in alphabetical order. */
  async ownedBy(task: string): Promise<readonly string[]> {
    return (await withStoreErrors(() => this.#redis.smembers(this.#keys.locksOfTask(task)), 'locks')).sort();
  }

  /** Makes the task keep the locks with which it was submitted until it ends. No effect if the attempt has ended. */
  async keep(task: string, attempt: number): Promise<void> {
    await this.#run('keep', [task, this.#keys.task(task), attempt]);
  }

  /**
   * Visits at most `limit` locks with a wait queue, each once per CHECK_MS, and admits leftover waiters. Resolves to
   * the locks that a task holds across attempts.
   */
  async contended(limit: number): Promise<readonly string[]> {
    return (await this.#run('check', [limit])) as string[];
  }

  /** The first 100 holders of a lock. */
  async holdersOf(lock: string): Promise<readonly HoldingTicket[]> {
    const names = await withStoreErrors(() => this.#redis.zrange(this.#keys.lock(lock), '0', LAST_SHOWN), 'locks');
    const tickets = await this.#read(names);
    const sets = this.#redis.pipeline();
    for (const { ticket } of tickets) sets.smembers(this.#keys.lockInner(ticket));
    const inner = await Promise.all(((await this.#exec(sets)) as string[][]).map((some) => this.#waiting(some)));
    return tickets.map(({ ticket, mode, instance, task, token, kept, together }, i) => ({
      ticket,
      ...partyOf(lock, mode as LockMode, instance!, task),
      token: token ?? 0,
      ...(kept === true ? { keptUntil: together === undefined ? 'release' : 'end' } : {}),
      inner: inner[i]!,
    }));
  }

  /** The waiting tickets of a task's handler, ordered by name. `instance`: where the task is running, if anywhere. */
  async waitsOf(task: string, instance?: string): Promise<readonly WaitingTicket[]> {
    const sets = this.#redis.pipeline().smembers(this.#keys.locksOfTask(task));
    if (instance !== undefined) sets.smembers(this.#keys.locksOf(instance));
    const waiting = await this.#waiting(((await this.#exec(sets)) as string[][]).flat());
    return waiting.filter((ticket) => ticket.task === task);
  }

  async #waiting(names: readonly string[]): Promise<WaitingTicket[]> {
    return (await this.#read([...names].sort()))
      .filter(({ token }) => token === undefined)
      .map(({ ticket, lock, mode, instance, task, priority, began }) => ({
        ticket,
        ...partyOf(lock!, mode as LockMode, instance!, task),
        priority: priority!,
        began: began!,
      }));
  }

  /** Reads the tickets that still hold or wait for a lock. */
  async #read(names: readonly string[]) {
    const hashes = this.#redis.pipeline();
    for (const ticket of names) hashes.hgetall(this.#keys.lockTicket(ticket));
    const records = (await this.#exec(hashes)) as Readonly<Record<string, string>>[];
    return records
      .map((record, i) => ({ ticket: names[i]!, ...readHash(TICKET, record) }))
      .filter(({ lock }) => lock !== undefined);
  }

  /**
   * Refuses a deadlocked ticket. A ticket that is blocked only by the wait queue is granted its lock instead. Resolves
   * to false if the ticket is not waiting, or a recovery is in progress.
   */
  async breakWait(ticket: string, cycle: string): Promise<boolean> {
    return (await this.#run('breakWait', [ticket, cycle])) === 1;
  }

  /**
   * Force-releases locks. They are granted again after FORCED_MS, or when their holders release them. Resolves to the
   * holders.
   */
  async force(
    choice: LockChoice,
    { by, reason }: { readonly by: string; readonly reason: string },
  ): Promise<readonly Omit<HeldTicket, 'endsAt'>[]> {
    const order = [by, reason, FORCED_MS];
    const freed: Omit<HeldTicket, 'endsAt'>[] = [];
    const force = async (...what: readonly string[]): Promise<void> => {
      const reply = (await this.#run('force', [...order, ...what])) as string[];
      for (let i = 0; i < reply.length; i += 6) {
        const [lock, mode, instance, task, token, since] = reply.slice(i, i + 6) as [string, LockMode, ...string[]];
        freed.push({ ...partyOf(lock, mode, instance!, task), token: Number(token), since: Number(since) });
      }
    };
    if ('lock' in choice) await force('lock', choice.lock);
    else {
      const instances = await this.#instances('agent' in choice ? choice.agent : undefined);
      const what = 'agent' in choice ? ['instances'] : ['task', choice.task];
      // At least once: a task can hold locks while no instance does.
      for (let from = 0; from === 0 || from < instances.length; from += PER_CALL)
        await force(...what, ...instances.slice(from, from + PER_CALL));
    }
    return freed.sort((a, b) => a.token - b.token);
  }

  /** Instances that hold or wait for locks. */
  async #instances(agent?: string): Promise<readonly string[]> {
    const all = await withStoreErrors(() => this.#redis.zrange(this.#keys.lockInstances, '0', '-1'), 'locks');
    if (agent === undefined) return all;
    const own = all.filter((instance) => agentOf(instance) === agent);
    // The agent may hold locks only through its tasks.
    const record = await withStoreErrors(() => this.#redis.hget(this.#keys.agents, agent), 'locks');
    const present = record === null ? [] : [(JSON.parse(record) as { readonly instance: string }).instance];
    return [...new Set([...own, ...present])];
  }

  /** Releases expired locks, and those of instances whose lease has expired. Managers call it periodically. */
  async sweep(): Promise<readonly FreedLock[]> {
    const freed: FreedLock[] = [];
    for (let from = 0; ;) {
      const [next, ...reply] = (await this.#run('sweep', [from, GONE_MS])) as (string | number)[];
      if (next === RECOVERED) {
        await this.#endRecovery();
        continue;
      }
      for (let i = 0; i < reply.length; i += 5) {
        const [lock, mode, instance, task, cause] = reply.slice(i, i + 5) as [string, LockMode, ...string[]];
        freed.push({ ...partyOf(lock, mode, instance!, task), cause: cause as FreedLock['cause'] });
      }
      if (next === 0) return freed;
      from = Math.max(0, Number(next));
    }
  }

  async #endRecovery(): Promise<void> {
    for (const what of ['locks', 'tasks']) {
      let from = '';
      do {
        const [next, ...more] = (await this.#run('recovered', [what, from])) as [string, ...string[]];
        await this.#admit(more);
        from = next;
      } while (from !== '');
    }
  }

  async find(lock: string): Promise<LockState | undefined> {
    const [state] = await this.#load([lock]);
    return state!.holders.length === 0 && state!.waiting === 0 ? undefined : state;
  }

  /** Held locks, ordered by name. */
  async list({ type, agent, task }: LockFilter, limit: number, after?: string): Promise<readonly LockState[]> {
    if (agent !== undefined || task !== undefined) {
      const names = [...(await this.#locksOf(agent, task))].sort();
      const wanted = names.filter((lock) => type === undefined || lock.startsWith(`${type}:`));
      return this.#load(wanted.filter((lock) => after === undefined || lock > after).slice(0, limit));
    }
    // ';' is the character after ':'.
    const from = after === undefined ? (type === undefined ? '-' : `[${type}:`) : `(${after}`;
    const to = type === undefined ? '+' : `(${type};`;
    const names = await withStoreErrors(
      () => this.#redis.zrange(this.#keys.locks, from, to, 'BYLEX', 'LIMIT', 0, limit),
      'locks',
    );
    return this.#load(names);
  }

  /** Names of the locks that an agent or a task holds or waits for. */
  async #locksOf(agent: string | undefined, task: string | undefined): Promise<ReadonlySet<string>> {
    const instances = await this.#instances(agent);
    const sets = this.#redis.pipeline();
    for (const instance of instances) sets.smembers(this.#keys.locksOf(instance));
    if (agent !== undefined) for (const instance of instances) sets.smembers(this.#keys.held(instance));
    const members = (await this.#exec(sets)) as string[][];
    const tasks = [...members.slice(instances.length).flat(), ...(task === undefined ? [] : [task])];
    const together = this.#redis.pipeline();
    for (const id of tasks) together.hget(this.#keys.lockTicket(`${id}#1`), TICKET.together.stored);
    const ofTasks = ((await this.#exec(together)) as (string | null)[]).flatMap((names) => names?.split(' ') ?? []);
    const owned = await Promise.all(tasks.map((id) => this.ownedBy(id)));
    const tickets = [...members.slice(0, instances.length).flat(), ...ofTasks, ...owned.flat()];
    const hashes = this.#redis.pipeline();
    for (const ticket of tickets) hashes.hmget(this.#keys.lockTicket(ticket), TICKET.lock.stored, TICKET.task.stored);
    const found = (await this.#exec(hashes)) as (string | null)[][];
    return new Set(found.flatMap(([lock, of]) => (lock && (task === undefined || of === task) ? [lock] : [])));
  }

  async #load(locks: readonly string[]): Promise<LockState[]> {
    const asked = this.#redis.pipeline();
    for (const lock of locks) {
      asked.zrange(this.#keys.lock(lock), '0', LAST_SHOWN).zrange(this.#keys.lockLine(lock), '0', LAST_SHOWN);
      asked.zcard(this.#keys.lockLine(lock));
    }
    const stored = await this.#exec(asked);
    const hashes = this.#redis.pipeline();
    const tickets = stored.flatMap((reply) => (Array.isArray(reply) ? (reply as string[]) : []));
    for (const ticket of tickets) hashes.hgetall(this.#keys.lockTicket(ticket));
    const records = (await this.#exec(hashes)) as Readonly<Record<string, string>>[];
    const byTicket = new Map(tickets.map((ticket, i) => [ticket, readHash(TICKET, records[i]!)]));
    return locks.map((lock, i) => {
      const [holders, line, waiting] = stored.slice(3 * i, 3 * i + 3) as [string[], string[], number];
      // A ticket that ended between the two reads has no hash.
      const named = (names: readonly string[]) =>
        names.map((name) => byTicket.get(name)!).filter((ticket) => ticket.lock !== undefined);
      return {
        lock,
        holders: named(holders).map(({ mode, instance, task, token, held_at, ends_at }) => ({
          ...partyOf(lock, mode as LockMode, instance!, task),
          token: token ?? 0,
          since: held_at ?? 0,
          ...(ends_at === undefined ? {} : { endsAt: ends_at }),
        })),
        waiting,
        line: named(line).map(({ mode, instance, task, asked_at }) => ({
          ...partyOf(lock, mode as LockMode, instance!, task),
          since: asked_at ?? 0,
        })),
      };
    });
  }

  /** The number of held locks. */
  async count(): Promise<number> {
    return withStoreErrors(() => this.#redis.zcard(this.#keys.locks), 'locks');
  }

  /** Subscribes to an instance's notices, and to the state of the connection that delivers them. */
  async onNotice(
    instance: string,
    listener: (notice: LockNotice) => void,
    onConnection: (state: NoticeConnection) => void,
  ): Promise<Cancel> {
    const off = await this.#notices.listen(this.#keys.lockChannel(instance), listener);
    const entry = (state: NoticeConnection): void => onConnection(state);
    this.#connectionListeners.add(entry);
    return () => {
      this.#connectionListeners.delete(entry);
      off();
    };
  }

  async #exec(pipeline: ChainableCommander): Promise<unknown[]> {
    if (pipeline.length === 0) return [];
    return withStoreErrors(() => replies(pipeline), 'locks');
  }
}

/** The connection broke again, which the 'close' event reports. */
const ignore = (): void => undefined;

/** For acquire.lua, own.lua and regain.lua. */
const argumentsOf = (request: LockRequest): Argument[] => {
  const { ticket, lock, mode, instance, leaseMs, task, priority, began, ttlMs, waits, within } = request;
  const about = [ticket, lock, mode, instance, leaseMs, task ?? '', priority, began ?? '', ttlMs ?? ''];
  return [...about, waits ? 1 : 0, within.join(' ')];
};

const heldOf = (token: string, endsAt: string) => ({
  outcome: 'held' as const,
  token: Number(token),
  ...(endsAt === '' ? {} : { endsAt: Number(endsAt) }),
});

function stateOf(state: string, endsAt: string): TicketState {
  return state === 'waits' || state === 'gone' ? { outcome: state } : heldOf(state, endsAt);
}

const partyOf = (lock: string, mode: LockMode, instance: string, task: string | undefined): LockParty => ({
  lock,
  mode,
  instance,
  ...(task === undefined || task === '' ? {} : { task }),
});

function noticeOf(stored: StoredNotice): LockNotice {
  if (stored.kind !== 'held') return stored;
  const { outcome: _, ...held } = heldOf(stored.token, stored.ends_at);
  return { kind: 'held', ticket: stored.ticket, ...held };
}
