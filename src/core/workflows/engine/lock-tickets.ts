// Manages the lock tickets of a workflow during one attempt: requests and releases them. held-locks.ts watches those
// that are held. Tickets stay in the store when the attempt ends.

import { inBackground } from '../../../base/async/service.js';
import { propertyOf } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import type { LockMode } from '../../policies/locks/contract.js';
import type { AcquireOptions, LockHolder } from '../../policies/locks/keeper.js';
import { endError, heldError } from '../../policies/locks/rules.js';
import type { OwnedReply, OwnedRequest } from '../../policies/locks/store.js';
import { LeaseLost } from '../../queue/task/errors.js';
import { LOCK_TARGET } from '../../queue/task/rules/reserved-keys.js';
import { unlockStepOf, type WaitEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';
import { failedWith } from './failures.js';
import { HeldLocks, type Holding, type KnownLocks, MAX_REREAD, POLL_MS } from './held-locks.js';
import { lose } from './history.js';
import type { Host } from './host.js';
import type { Opened } from './open-history.js';
import type { Completion, Engine, LockStep } from './step.js';

const MAX_CAUSES = 10;

interface Request {
  readonly ticket: string;
  readonly lock: string;
  readonly mode: LockMode;
  readonly ttlMs?: number | undefined;
  readonly within: readonly string[];
}

/** The output of a lock step. It has everything needed to request the lock again. */
export interface Acquired extends Request {
  readonly token: number;
}

type Answer = Exclude<OwnedReply, { outcome: 'stale' }>;

/** What a turn of an HTTP agent knew when it ended, so that the next turn need not read and check every ticket. */
interface Carried {
  readonly token: number;
  readonly turn: number;
  readonly stored: Set<string>;
  readonly used: ReadonlyMap<string, string>;
  readonly held: KnownLocks;
}

const carried = new WeakMap<Progress, Carried>();

export class LockTickets {
  /** Keeps the workflow from suspending. Set when its code starts. */
  hold: () => Cancel = () => () => undefined;
  readonly #host: Host;
  readonly #instance: CoreInstance;
  readonly #holder: LockHolder;
  readonly #opened: Opened;
  readonly #held: HeldLocks;
  /** The tickets that the store has, as far as this attempt knows. */
  #stored = new Set<string>();
  /** The lock steps of the tickets that were read, requested or used since resume(). No other ticket can become needless. */
  readonly #used = new Map<string, string>();
  /** false: the store may have needless tickets that #used lacks. */
  #knowsAll = false;
  readonly #releases = new Set<Promise<void>>();
  #isStopped = false;

  constructor(host: Host, holder: LockHolder, opened: Opened) {
    this.#host = host;
    this.#instance = host.client.instance;
    this.#holder = holder;
    this.#opened = opened;
    this.#held = new HeldLocks(host, (ticket, onChange) => this.#follow(ticket, onChange));
  }

  /** Whether the workflow has, or ever had, locks that it keeps across attempts. */
  get isUsed(): boolean {
    return this.#hasTaskLocks || this.#opened.history.progress.locks.hasLocks;
  }

  get hasStored(): boolean {
    return this.#stored.size > 0;
  }

  get #hasTaskLocks(): boolean {
    return (this.#holder.within ?? []).length > 0;
  }

  /**
   * Call before the code runs. Resolves if every section in progress holds its lock or has lost it. Otherwise suspends
   * the workflow, and rejects with SUSPENDED. A ticket is missing if the workflow was dead, or was restored to an
   * earlier step.
   */
  async resume(): Promise<void> {
    const { id, token } = this.#host;
    const { locks } = this.#instance.ports;
    const { view, history } = this.#opened;
    if (this.#hasTaskLocks) await view.call(() => locks.keep(id, token));
    if (!history.progress.locks.hasLocks) return;
    const last = carried.get(history.progress);
    carried.delete(history.progress);
    const known = last?.token === token ? last.held : undefined;
    // Otherwise another API process may have served a turn.
    const before = known !== undefined && last!.turn + 1 === this.#host.turn ? last : undefined;
    this.#stored = before?.stored ?? new Set(await view.call(() => locks.ownedBy(id)));
    if (known !== undefined && before === undefined) this.#dropEnded(known);
    const isAdopted = known !== undefined && (await this.#held.adopt(known));
    if (isAdopted && before !== undefined) this.#releaseNeedless(before.used);
    else await this.#resumeSections(before?.used);
    await Promise.all(this.#releases);
  }

  #dropEnded({ locks }: KnownLocks): void {
    const { steps } = this.#opened.history.progress;
    for (const [ticket, { step }] of locks)
      if (!this.#stored.has(ticket) || !steps.has(step) || steps.has(unlockStepOf(step))) locks.delete(ticket);
  }

  /** `lastUsed`: the only tickets that can have become needless. undefined: any can. */
  async #resumeSections(lastUsed: Carried['used'] | undefined): Promise<void> {
    const { steps, waits } = this.#opened.history.progress;
    const { sections } = this.#opened.history.progress.locks;
    this.#host.signal.throwIfAborted();
    this.#knowsAll = true;
    for (const { name, output } of sections) this.#used.set((output as Acquired).ticket, name);
    const inProgress = sections.filter(({ name }) => !steps.has(unlockStepOf(name)));
    // A later section must not keep an earlier one from taking its lock again.
    const keepsWaits = inProgress.every(({ output }) => this.#stored.has((output as Acquired).ticket));
    if (keepsWaits && lastUsed !== undefined) this.#releaseNeedless(lastUsed);
    else {
      const others = new Set([...this.#stored].filter((ticket) => !this.#used.has(ticket)));
      if (others.size > 0 && keepsWaits)
        for (const wait of waits.values()) if (wait.for === 'lock') others.delete(wait.target!);
      for (const ticket of others) this.release(ticket);
    }
    for (const { name, output } of inProgress) {
      const section = output as Acquired;
      if (this.#held.get(section.ticket) !== undefined) continue;
      const answer = await this.#ask(section);
      if (answer.outcome === 'waits')
        throw this.#host.suspend({ kind: 'suspended', for: [LOCK_TARGET + section.ticket], keepsLocks: true });
      const token = answer.outcome === 'held' ? answer.token : section.token;
      await this.#held.watch(name, this.#storeRequest(section), token, answer);
    }
  }

  /** Releases those tickets that neither wait, nor belong to a section that is in progress or has failed. */
  #releaseNeedless(used: Carried['used']): void {
    const { steps, waits } = this.#opened.history.progress;
    this.#knowsAll = true;
    for (const [ticket, step] of used) {
      if (!this.#stored.has(ticket) || waits.get(step)?.target === ticket) continue;
      const unlock = steps.get(unlockStepOf(step));
      const isAcquired = (steps.get(step)?.output as Acquired | undefined)?.ticket === ticket;
      if (!isAcquired || (unlock !== undefined && unlock.error === undefined)) this.release(ticket);
      else if (unlock !== undefined) this.#used.set(ticket, step);
    }
  }

  /** Begins the lock step of a section, and releases its ticket if it fails. */
  async acquire(engine: Engine, step: LockStep<Acquired>, options: AcquireOptions): Promise<Acquired> {
    const { id, signal: ended } = this.#host;
    const { progress } = this.#opened.history;
    const { lock, mode, ttlMs, waitMs } = options;
    const within = [...(this.#holder.within ?? []), ...options.within];
    const signal = options.signal === ended ? undefined : options.signal;
    // A suspended workflow would not notice the signal.
    const endHold = signal === undefined ? undefined : this.hold();
    let asked: { readonly ticket: string; isContended: boolean } | undefined;
    const check = async (wait: WaitEntry, now: number): Promise<Completion | undefined> => {
      asked ??= { ticket: wait.target!, isContended: false };
      if (signal?.aborted === true && !ended.aborted) return { at: now, end: failedWith(signal.reason) };
      this.#used.set(asked.ticket, step.name);
      const request = { ticket: asked.ticket, lock, mode, ttlMs, within };
      const answer = await this.#ask(request, waitMs);
      if (answer.outcome !== 'waits') return this.#completion(request, answer, wait, now, waitMs);
      asked.isContended = true;
      return undefined;
    };
    const subscribe = (ticket: string, poke: () => void): Promise<Cancel> => this.#follow(ticket, poke);
    const newTicket = (): string =>
      `${id}#s${digestOf([step.name, progress.repeats.taskNumber(step.name)]).slice(0, 16)}`;
    const about = { lock, holder: this.#instance.id, task: id };
    try {
      const acquired = await engine.begin({ ...step, signal, newTicket, subscribe, check });
      if (asked !== undefined) {
        const waited_ms = progress.steps.get(step.name)!.ms!;
        const contended = asked.isContended || waited_ms > POLL_MS;
        const { token } = acquired;
        this.#instance.emitter.emit('lock.acquired', { ...about, lock_mode: mode, token, waited_ms, contended });
      }
      return acquired;
    } catch (error) {
      if (asked === undefined) throw error;
      this.release(asked.ticket);
      const cause = propertyOf(error, 'code') !== 'LOCK_HELD' ? 'deadlock' : waitMs === 0 ? 'held' : 'timeout';
      const waited_ms = progress.steps.get(step.name)!.ms!;
      if (signal?.aborted !== true) this.#instance.emitter.emit('lock.refused', { ...about, cause, waited_ms });
      throw error;
    } finally {
      endHold?.();
    }
  }

  /** Call before cached code continues. Its locks are not watched while the task is suspended. */
  async recheck(): Promise<void> {
    if ((await this.#held.verify()) || this.#host.signal.aborted) return;
    // The next attempt waits for the store before its code runs.
    this.#host.handBack(LeaseLost(this.#host.id));
  }

  /** Call when a wait was dropped from the history, so that the next turn checks every ticket. */
  onWaitDropped(): void {
    this.#knowsAll = false;
  }

  holding(ticket: string): Holding | undefined {
    const held = this.#held.get(ticket);
    if (held === undefined) return undefined;
    this.#used.set(ticket, held.step);
    return this.#held.holding(held);
  }

  /** Releases the locks of sections that an error has ended. Call only if the code has continued after them. */
  releaseFailed(): void {
    const { steps } = this.#opened.history.progress;
    for (const [ticket, step] of this.#used) if (steps.has(unlockStepOf(step))) this.release(ticket);
  }

  /** No effect once the code has ended: the ticket is then needed by the next attempt, or is freed with the task. */
  release(ticket: string): void {
    if (this.#isStopped || !this.#stored.delete(ticket)) return;
    const { id: holder, emitter, ports } = this.#instance;
    const { id: task } = this.#host;
    const held = this.#held.get(ticket);
    if (held !== undefined) this.#held.delete(held);
    const endHold = this.hold();
    const release = async (): Promise<void> => {
      await held?.checked;
      await this.#opened.view.call(() => ports.locks.releaseOwned(task, [ticket]));
      if (held === undefined || held.abort.signal.aborted) return;
      const held_ms = ports.clock.monotonic() - held.heldAt;
      emitter.emit('lock.released', { lock: held.request.lock, holder, task, held_ms });
    };
    const onFailure = (error: unknown): never => {
      this.#knowsAll = false;
      throw error;
    };
    const releasing = release()
      .catch(onFailure)
      .finally(() => {
        this.#releases.delete(releasing);
        endHold();
      });
    this.#releases.add(releasing);
    inBackground(emitter, 'release a lock', releasing);
  }

  /** Resolves when the pending releases are stored. */
  async released(): Promise<void> {
    await Promise.all(this.#releases);
  }

  /** The code has ended or was interrupted. */
  stop(): void {
    this.#isStopped = true;
    const { token, turn } = this.#host;
    const isCarried =
      turn !== undefined && this.#knowsAll && this.#releases.size === 0 && this.#stored.size > MAX_REREAD;
    const held = this.#held.stop(isCarried);
    if (isCarried)
      carried.set(this.#opened.history.progress, { token, turn, held, stored: this.#stored, used: this.#used });
  }

  async #completion(
    request: Request,
    answer: Exclude<Answer, { outcome: 'waits' }>,
    wait: WaitEntry,
    now: number,
    waitMs = 0,
  ): Promise<Completion> {
    if (answer.outcome === 'held') {
      await this.#held.watch(wait.step, this.#storeRequest(request), answer.token, answer);
      return { at: Math.min(now, answer.since), end: { output: { ...request, token: answer.token } } };
    }
    if (answer.why.cause !== 'timeout') return { at: now, end: failedWith(endError(request.lock, answer.why)) };
    const state = await this.#opened.view.call(() => this.#instance.ports.locks.find(request.lock));
    return { at: Math.min(now, wait.at + Math.ceil(waitMs)), end: failedWith(heldError(request.lock, state, waitMs)) };
  }

  async #ask(request: Request, waitMs?: number): Promise<Answer> {
    // A pending release may be for the same lock.
    await Promise.all(this.#releases);
    this.#stored.add(request.ticket);
    const answer = await this.#opened.view.call(() =>
      this.#instance.ports.locks.own(this.#storeRequest(request, waitMs)),
    );
    if (answer.outcome === 'stale') throw lose(this.#host);
    return answer;
  }

  #storeRequest({ ticket, lock, mode, ttlMs, within }: Request, waitMs?: number): OwnedRequest {
    return {
      ticket,
      lock,
      mode,
      ttlMs,
      within,
      waitMs,
      waits: waitMs !== 0,
      task: this.#host.id,
      attempt: this.#host.token,
      instance: this.#instance.id,
      leaseMs: this.#instance.config.MUSTER_LEASE_MS,
      priority: this.#holder.priority,
      began: this.#opened.history.workflow.startedAt,
    };
  }

  #follow(ticket: string, onChange: () => void): Promise<Cancel> {
    return this.#opened.view.call(() => this.#instance.locks.follow(ticket, onChange));
  }
}

/**
 * Marks a DEADLOCK among the causes of an error as not retryable: a retry would keep the locks that the others wait
 * for.
 */
export function withoutDeadlockRetry<E>(error: E): E {
  for (let [at, depth]: [unknown, number] = [error, 0]; at !== undefined && depth <= MAX_CAUSES; depth++) {
    if (propertyOf(at, 'code') === 'DEADLOCK') Reflect.defineProperty(at as object, 'retryable', { value: false });
    at = propertyOf(at, 'cause');
  }
  return error;
}
