// Suspends a task whose code only waits. The task then holds no slot. Until then, the slot of the
// attempt is lent to other tasks.

import { errorRecord } from '../../../base/errors/record.js';
import type { Cancel } from '../../../base/time/clock.js';
import { isInPartitionOf } from '../../queue/waits/rules/targets.js';
import type { Agenda } from './agenda.js';
import { targetOf } from './awaited-targets.js';
import type { OpenWait } from './completions.js';
import type { EarlyEnd, Host, Suspension } from './host.js';
import type { Step } from './step.js';

/** Waits that end within this time do not suspend the task: running the code again costs more. */
const SOON_MS = 1000;
/** For waits that will not end soon. The code may begin further waits in the same moment. */
const IMMEDIATELY_MS = 10;
/** A wait in memory may take this many times as long as the code needed to get back to it. */
const REPLAYS = 50;
/** Suspending and resuming read every open wait, so many waits do that less often. */
const SOON_MS_PER_WAIT = 50;
const MAX_SOON_MS = 60_000;
/** Shorter than the long poll of an HTTP agent, since each turn begins the time again. */
const MAX_SOON_IN_TURN_MS = 15_000;

/** A wait that is not a step: for the end of a pause, the answer to a handoff, or the retry of a step. */
export interface OutsideWait {
  readonly target?: string;
  /** By the clock of the task store. */
  readonly until?: number | undefined;
  /** The code only waits to be replayed. */
  readonly isReplay?: true;
}

export interface SuspenderDeps {
  readonly host: Host;
  readonly isWorkflow: boolean;
  readonly now: () => number;
  /** When the attempt began to read its history, by the monotonic clock. */
  readonly beganAt: number;
  readonly agenda: Agenda;
  readonly outside: ReadonlySet<OutsideWait>;
  /** When votes close, by id. */
  readonly closings: ReadonlyMap<string, number>;
  /** Whether the code of a step runs, or a wait is being registered. update() is called when that ends. */
  readonly isWorking: () => boolean;
  /** Whether all code that runs in steps is blocked by a wait. A suspension would repeat that code, so only the slot is lent. */
  readonly isBlocked: () => boolean;
  /** Whether anything else is in progress that the attempt has to finish. */
  readonly isBusy: () => boolean;
  /** Whether code is left to the next agent. */
  readonly handsOver: () => boolean;
  /** Whether the code may stay in memory. */
  readonly mayCache: () => boolean;
  readonly suspend: (end: EarlyEnd) => void;
}

export class Suspender {
  readonly #deps: SuspenderDeps;
  readonly #holds = new Set<{ readonly covers: ((step: Step) => boolean) | undefined }>();
  /** How long the code needed to get to its first new step. */
  #replayMs: number | undefined;
  #cancelTimer: Cancel | undefined;
  #loan: { readonly end: () => void; readonly returned: Promise<void> } | undefined;
  /** Too many handlers of the agent wait, so the slot cannot be lent. */
  #isCrowded = false;
  #isStopped = false;

  constructor(deps: SuspenderDeps) {
    this.#deps = deps;
  }

  /** Call after a step has begun or ended. */
  update(): void {
    const { host, agenda, outside, isWorking, handsOver } = this.#deps;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped || host.isCached) return;
    const isIdle = (agenda.waits.size + outside.size > 0 || handsOver()) && !isWorking() && !this.#isHeld();
    // The tasks that it waits for may need this slot, even while a step runs.
    if (isIdle || this.#waitsForWork() || this.#isBlocked()) this.#lend();
    else void this.reclaim();
    if (isIdle) this.#suspendIn(this.#lingerMs());
  }

  /**
   * The task is not suspended until the returned function is called. For work that the engine cannot see. With
   * `covers`, the task is still suspended for any other wait, or if the agent cannot lend its slot to the tasks it
   * waits for.
   */
  hold(covers?: (step: Step) => boolean): Cancel {
    const hold = { covers };
    this.#holds.add(hold);
    this.update();
    return () => {
      this.#holds.delete(hold);
      this.update();
    };
  }

  /** Call when a step starts or a wait resumes. `entries`: the length of the history. */
  onReplayed(entries: number): void {
    const { host, beganAt } = this.#deps;
    // At most 1 ms per entry, so that a slow store or a busy machine is not mistaken for a long history.
    this.#replayMs ??= Math.min(host.client.instance.ports.clock.monotonic() - beganAt, entries);
  }

  /** Resolves when the attempt has a slot again. undefined: it has one, or still waits for other tasks. */
  reclaim(): Promise<void> | undefined {
    const loan = this.#loan;
    if (loan === undefined || this.#waitsForWork()) return undefined;
    this.#loan = undefined;
    loan.end();
    return loan.returned;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#loan?.end();
  }

  #isHeld(): boolean {
    const { agenda, outside } = this.#deps;
    for (const { covers } of this.#holds) {
      if (covers === undefined) return true;
      const isCovered = ({ step }: OpenWait): boolean => covers(step) && !(this.#isCrowded && step.kind === 'task');
      if (outside.size === 0 && [...agenda.waits.values()].every(isCovered)) return true;
    }
    return false;
  }

  #isBlocked(): boolean {
    for (const { covers } of this.#holds) if (covers === undefined) return false;
    return this.#deps.isBlocked();
  }

  #waitsForWork(): boolean {
    return this.#deps.agenda.has('task') || this.#deps.agenda.has('vote');
  }

  #lend(): void {
    if (this.#loan !== undefined || this.#isCrowded) return;
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const returned = this.#deps.host
      .lend('its steps', () => ended, undefined)
      .catch((error) => {
        if (errorRecord(error).code !== 'TOO_MANY_WAITING') throw error;
        this.#isCrowded = true;
        this.#loan = undefined;
        this.update();
      });
    this.#loan = { end, returned };
  }

  #lingerMs(): number {
    const { host, isWorkflow, agenda, outside, now } = this.#deps;
    const isOnlyOutside = agenda.waits.size === 0 && [...outside].every(({ target }) => target !== undefined);
    if (this.#isCrowded || host.stopping.aborted || this.#deps.handsOver() || isOnlyOutside) return IMMEDIATELY_MS;
    if ([...outside].some(({ isReplay }) => isReplay)) return IMMEDIATELY_MS;
    if (this.#waitsForWork() || agenda.wakesBy(now() + SOON_MS)) return isWorkflow ? this.#workflowSoonMs() : SOON_MS;
    // Another branch may be awaiting something that is not a step. But the wait must not use up the attempt's time.
    return isWorkflow && host.timeoutMs === undefined ? SOON_MS : IMMEDIATELY_MS;
  }

  #workflowSoonMs(): number {
    const { host, agenda } = this.#deps;
    // The wait must not use up the attempt's time.
    const forWaits = host.timeoutMs === undefined ? agenda.size * SOON_MS_PER_WAIT : 0;
    const maxMs = host.turn === undefined ? MAX_SOON_MS : MAX_SOON_IN_TURN_MS;
    return Math.min(maxMs, Math.max(SOON_MS, forWaits, (this.#replayMs ?? 0) * REPLAYS));
  }

  #suspendIn(ms: number): void {
    const suspend = (): void => {
      if (this.#deps.isBusy()) this.#suspendIn(IMMEDIATELY_MS);
      else this.#deps.suspend(this.#suspension());
    };
    this.#cancelTimer = this.#deps.host.client.instance.ports.clock.after(ms, suspend, 'linger');
  }

  #suspension(): EarlyEnd {
    if (this.#deps.handsOver()) return { kind: 'handed_back' };
    const { isWorkflow, now, closings, agenda, outside } = this.#deps;
    const time = now();
    // A manager closes a vote, and then resumes its waiters. The closing time is only a fallback.
    const closing = ({ entry }: OpenWait): number => Math.max(closings.get(entry.target!) ?? 0, time + SOON_MS);
    const until = [
      ...agenda.unscheduled.flatMap((wait) => (wait.step.kind === 'vote' ? closing(wait) : (wait.entry.until ?? []))),
      ...[...outside].flatMap(({ until }) => until ?? []),
    ].reduce((a, b) => Math.min(a, b), agenda.nextScheduledEnd);
    const groups = () =>
      new Set([...agenda.waits.values()].map(({ step }) => (step.kind === 'task' && step.group) || step));
    return {
      kind: 'suspended',
      ...this.#targets(),
      // The timeline of a workflow shows each task of a group when it ends. A handler continues only after the last.
      any: isWorkflow || groups().size + outside.size > 1,
      keepsLocks: isWorkflow,
      ...((agenda.isLarge || agenda.hasScheduled('approval')) && { requestsOnce: true }),
      ...(Number.isFinite(until) && { afterMs: Math.max(0, until - time) }),
    };
  }

  #targets(): Pick<Suspension, 'for' | 'cached' | 'resident' | 'changes'> {
    const { host, agenda, outside, mayCache } = this.#deps;
    const others = [...outside].flatMap(({ target }) => target ?? []);
    // Only the next attempt can see the end of any other wait than a retry's.
    const mayContinue = others.length === 0 && ![...outside].some(({ isReplay }) => isReplay);
    if (mayContinue && host.isResident) return { for: agenda.targets.all, resident: true };
    if (mayContinue && mayCache()) {
      const changed = agenda.targets.takeChanges();
      // The store notices the grant of a lock only while the task is suspended, or if the task follows the lock.
      const locks = agenda.unscheduled.flatMap(({ entry }) => (entry.for === 'lock' ? targetOf(entry)! : []));
      const targets = [...new Set([...changed.for, ...locks])];
      if (targets.every((target) => isInPartitionOf(host.id, target)))
        return { ...changed, for: targets, cached: true };
    }
    return { for: [...new Set([...agenda.targets.all, ...others])] };
  }
}
