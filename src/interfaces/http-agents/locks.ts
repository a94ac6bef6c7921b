// The locks of HTTP agents. This process keeps no lock state: a ticket's name is derived from the request, so each call
// may go to a different process. Every lock has a TTL, since an HTTP agent cannot be notified that it has lost a lock.

import type { Instance } from '../../app/instance.js';
import { onAbort } from '../../base/async/on-abort.js';
import { agentOf } from '../../base/instances.js';
import { digestOf } from '../../base/json/digest.js';
import { toClass } from '../../base/priority.js';
import type { LockMode } from '../../core/policies/locks/contract.js';
import { Deadlock, LockLost } from '../../core/policies/locks/errors.js';
import { type LockNeed, readLockNeeds, waitsForAgent } from '../../core/policies/locks/lock-needs.js';
import { describeCycle, occupiedError } from '../../core/policies/locks/rules.js';
import type { Held, LockReply, OwnTicket, TicketState } from '../../core/policies/locks/store.js';
import type { AgentRecord } from '../../core/registry/contract.js';
import { AgentNotFound } from '../../core/registry/errors.js';
import type { Task } from '../../core/tasks/contract.js';

/** The polling interval while an agent waits for a lock, in case a notification is lost. */
const POLL_MS = 2000;

export interface HttpLockOptions {
  readonly lock: string;
  readonly mode: LockMode;
  readonly waitMs: number;
  /** How long the agent may hold the lock. */
  readonly holdMs: number;
  /** The agent's name for this acquisition. Without it, all requests of the attempt for the lock are one acquisition. */
  readonly ticket?: string | undefined;
  /** With `ticket`: the acquisitions and the sections of a workflow that enclose this one. */
  readonly within?: readonly string[] | undefined;
}

/** An attempt that its agent holds. */
export interface LockingAttempt {
  readonly task: Task;
  readonly token: number;
  readonly holder: string;
}

export interface ReleaseOptions {
  /** Only the locks of this attempt. */
  readonly token?: number;
  /** The handler may still be running, so the locks that it holds expire after this time instead. */
  readonly graceMs?: number | undefined;
}

export class HttpLocks {
  readonly #instance: Instance;
  readonly #leaseMs: number;
  /** By holder: a read of its tickets that has not been sent yet. */
  readonly #nextReads = new Map<string, Promise<readonly OwnTicket[]>>();

  constructor(instance: Instance, leaseMs: number) {
    this.#instance = instance;
    this.#leaseMs = leaseMs;
  }

  /**
   * Acquires a lock for an attempt, or extends it if the acquisition already holds it. Resolves to undefined if the lock
   * is held by others; the acquisition keeps its position in the wait queue. Rejects with DEADLOCK or LOCK_LOST.
   */
  async take(
    attempt: LockingAttempt,
    options: HttpLockOptions,
    signal: AbortSignal | undefined,
  ): Promise<Held | undefined> {
    const { holder, task, token } = attempt;
    const { lock, mode, holdMs, waitMs } = options;
    const { locks, clock } = this.#instance.ports;
    const from = clock.monotonic();
    const ticket = ticketOf(attempt, lock, options.ticket === undefined ? mode : [options.ticket]);
    const own = await this.#ticketsOf(holder, task.id);
    // Release the tickets of earlier attempts whose end the agent did not report.
    await this.#free(own.filter((one) => !one.ticket.startsWith(`${token}-`)));
    const known = own.find((one) => one.ticket === ticket);
    if (known?.held !== undefined) {
      const extended = await locks.extend(holder, ticket, holdMs);
      if (extended === undefined) throw LockLost(lock, 'its TTL expired, or it was forcibly released');
      return { outcome: 'held', token: known.held.token, endsAt: extended.endsAt! };
    }
    const ask = () =>
      locks.acquire({
        ticket,
        lock,
        mode,
        instance: holder,
        leaseMs: this.#leaseMs,
        task: task.id,
        priority: toClass(task.priority),
        began: Math.floor(token / 1000),
        ttlMs: holdMs,
        waits: waitMs > 0,
        within: [...(task.locks ?? []).map((_, i) => `${task.id}#${i + 1}`), ...enclosing(attempt, options, own)],
      });
    const first = await ask();
    const contended = known !== undefined || first.outcome === 'waits';
    // A named acquisition may have been given up in the meantime. Otherwise its agent repeats the request.
    const askAgain = options.ticket === undefined ? ask : undefined;
    const check = () => this.#refuseIfOccupying(attempt, lock, ticket);
    if (first.outcome === 'waits' && known !== undefined) await check();
    const answer =
      first.outcome === 'waits' ? await this.#wait(holder, ticket, from + waitMs, askAgain, check, signal) : first;
    if (answer.outcome === 'no_lease') throw AgentNotFound(agentOf(holder));
    if (answer.outcome === 'deadlock') {
      const { circle } = answer;
      throw Deadlock(lock, describeCycle(circle), { details: { lock, circle } });
    }
    if (answer.outcome !== 'held') return undefined;
    const waited = { waited_ms: clock.monotonic() - from, contended };
    const about = { lock, lock_mode: mode, holder, task: task.id, token: answer.token };
    this.#instance.emitter.emit('lock.acquired', { ...about, ...waited });
    return answer;
  }

  async #wait(
    holder: string,
    ticket: string,
    until: number,
    askAgain: (() => Promise<LockReply>) | undefined,
    check: () => Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<LockReply | TicketState> {
    const { locks, clock } = this.#instance.ports;
    let wake = (): void => undefined;
    const off = await locks.onNotice(
      holder,
      () => wake(),
      () => wake(),
    );
    const offAbort = onAbort(signal, () => wake());
    try {
      for (let checkAt = clock.monotonic() + POLL_MS; ;) {
        // Created before the check, since the lock may be released right after it.
        const woken = new Promise<void>((resolve) => {
          wake = resolve;
        });
        const [state] = (await locks.poll(holder, this.#leaseMs, [ticket])).tickets as [TicketState];
        const answer = state.outcome === 'gone' && askAgain !== undefined ? await askAgain() : state;
        const left = until - clock.monotonic();
        if (answer.outcome !== 'waits' || left <= 0 || signal?.aborted === true) return answer;
        if (clock.monotonic() >= checkAt) {
          await check();
          checkAt = clock.monotonic() + POLL_MS;
        }
        const cancel = clock.after(Math.min(left, POLL_MS), wake);
        await woken;
        cancel();
      }
    } finally {
      off();
      offAbort();
    }
  }

  /**
   * An HTTP agent does not lend its slots to a lock's holder. If only waiting handlers occupy the capacity that the
   * holder needs, and this is one of them, its wait is rejected with DEADLOCK.
   */
  async #refuseIfOccupying({ task: { id }, holder }: LockingAttempt, lock: string, ticket: string): Promise<void> {
    const { ports } = this.#instance;
    const { needs, waiting } = await readLockNeeds(ports, lock);
    const waits = async (other: string): Promise<boolean> =>
      waiting.includes(other) || (await ports.locks.waitsOf(other, (await ports.tasks.find(other))?.agent)).length > 0;
    const allWait = async (ids: readonly string[]): Promise<boolean> =>
      !(await Promise.all(ids.map(waits))).includes(false);
    const isOccupied = async ({ instance, kind, capacity }: AgentRecord): Promise<boolean> => {
      const held = await ports.tasks.held(instance);
      return kind === 'http' && held.length >= capacity && allWait(held);
    };
    const lackOf = async ({ task, fullLimits }: LockNeed): Promise<string | undefined> => {
      for (const { key, holders } of fullLimits)
        if (holders.includes(id) && (await allWait(holders))) return `a slot of limit '${key}'`;
      if (task.status !== 'dispatched') return undefined;
      const takers = (await ports.agents.all()).filter(
        ({ agent_id, status, capabilities }) =>
          status !== 'offline' &&
          waitsForAgent(
            task,
            agent_id,
            capabilities.map(({ name }) => name),
          ),
      );
      if (!takers.some(({ instance }) => instance === holder)) return undefined;
      return (await Promise.all(takers.map(isOccupied))).includes(false)
        ? undefined
        : `a slot of agent '${agentOf(holder)}'`;
    };
    for (const need of needs) {
      const capacity = await lackOf(need);
      if (capacity === undefined) continue;
      await ports.locks.release(holder, [ticket]);
      throw occupiedError(lock, need.task.id, capacity);
    }
  }

  /** Releases a lock or leaves its wait queue: for one acquisition, or else for all of the attempt. */
  async release(attempt: LockingAttempt, lock: string, ticket?: string): Promise<void> {
    const own = (await this.#ticketsOf(attempt.holder, attempt.task.id)).filter((one) => one.lock === lock);
    await this.#free(own.filter((one) => ticket === undefined || one.ticket === ticketOf(attempt, lock, [ticket])));
  }

  /** Releases all locks of a task that the agent no longer runs. */
  async releaseAll(holder: string, task: string, { token, graceMs }: ReleaseOptions = {}): Promise<void> {
    const isMeant = (one: OwnTicket): boolean =>
      one.task === task && (token === undefined || one.ticket.startsWith(`${token}-`));
    const own = (await this.#readTogether(holder)).filter(isMeant);
    const kept = own.filter(({ held }) => graceMs !== undefined && held !== undefined);
    await this.#free(own.filter((one) => !kept.includes(one)));
    for (const { ticket } of kept) await this.#instance.ports.locks.extend(holder, ticket, graceMs!);
  }

  /** The results of a batch end together, and share one read. */
  #readTogether(holder: string): Promise<readonly OwnTicket[]> {
    return this.#nextReads.getOrInsertComputed(holder, () =>
      Promise.resolve().then(() => {
        this.#nextReads.delete(holder);
        return this.#instance.ports.locks.ticketsOf(holder);
      }),
    );
  }

  async #ticketsOf(holder: string, task: string): Promise<readonly OwnTicket[]> {
    return (await this.#instance.ports.locks.ticketsOf(holder)).filter((one) => one.task === task);
  }

  async #free(tickets: readonly OwnTicket[]): Promise<void> {
    const { ports, emitter } = this.#instance;
    if (tickets.length === 0) return;
    const [{ instance: holder }] = tickets as [OwnTicket];
    const freed = await ports.locks.release(
      holder,
      tickets.map(({ ticket }) => ticket),
    );
    for (const [i, { lock, task, held }] of tickets.entries()) {
      if (freed[i] !== true || held === undefined) continue;
      emitter.emit('lock.released', { lock, holder, task, held_ms: Math.max(0, ports.clock.now() - held.since) });
    }
  }
}

/** Starts with the attempt's token. The digest includes the task id, since several tasks may have the same token. */
const ticketOf = ({ task, token }: LockingAttempt, lock: string, which: LockMode | readonly [ticket: string]): string =>
  `${token}-${digestOf([task.id, lock, which])}`;

/** The tickets that cannot be released before this request is granted. A wait for one of them is a deadlock. */
function enclosing(attempt: LockingAttempt, { ticket, within = [] }: HttpLockOptions, own: readonly OwnTicket[]) {
  const held = own.filter((one) => one.held !== undefined && one.ticket.startsWith(`${attempt.token}-`));
  const encloses = (one: OwnTicket): boolean =>
    ticket === undefined || within.some((outer) => one.ticket === ticketOf(attempt, one.lock, [outer]));
  const sections = within.filter((outer) => outer.startsWith(`${attempt.task.id}#s`));
  return [...sections, ...held.filter(encloses).map((one) => one.ticket)];
}
