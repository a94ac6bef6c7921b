// Ends an attempt whose code only waits. The task is then suspended, and holds neither a slot nor memory. Until then,
// the slot of the attempt is lent to other tasks.

import { errorRecord } from '../../../../base/errors/record.js';
import type { Cancel } from '../../../../base/time/clock.js';
import { APPROVAL, EVENT, INBOX, LOCK_TARGET } from '../../../queue/tasks/rules/reserved-keys.js';
import type { OpenWait } from './completions.js';
import type { EarlyEnd, Host } from './host.js';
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
  readonly waits: ReadonlyMap<string, OpenWait>;
  /** How many further waits are open. See DormantWaits. */
  readonly dormant: number;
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
    const { waits, outside, isWorking, handsOver } = this.#deps;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped) return;
    const isIdle = (waits.size + outside.size > 0 || handsOver()) && !isWorking() && !this.#isHeld();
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
    const { waits, outside } = this.#deps;
    for (const { covers } of this.#holds) {
      if (covers === undefined) return true;
      const isCovered = ({ step }: OpenWait): boolean => covers(step) && !(this.#isCrowded && step.kind === 'task');
      if (outside.size === 0 && [...waits.values()].every(isCovered)) return true;
    }
    return false;
  }

  #isBlocked(): boolean {
    for (const { covers } of this.#holds) if (covers === undefined) return false;
    return this.#deps.isBlocked();
  }

  #waitsForWork(): boolean {
    for (const { step } of this.#deps.waits.values()) if (step.kind === 'task' || step.kind === 'vote') return true;
    return false;
  }

  #lend(): void {
    if (this.#loan !== undefined || this.#isCrowded) return;
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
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
    const { host, isWorkflow, waits, outside, now } = this.#deps;
    const isOnlyOutside = waits.size === 0 && [...outside].every(({ target }) => target !== undefined);
    if (this.#isCrowded || host.stopping.aborted || this.#deps.handsOver() || isOnlyOutside) return IMMEDIATELY_MS;
    if ([...outside].some(({ isReplay }) => isReplay)) return IMMEDIATELY_MS;
    const soon = now() + SOON_MS;
    const isShort = ({ step, entry }: OpenWait): boolean => step.kind === 'sleep' && entry.until! <= soon;
    if (this.#waitsForWork() || [...waits.values()].some(isShort)) return isWorkflow ? this.#workflowSoonMs() : SOON_MS;
    // Another branch may be awaiting something that is not a step. But the wait must not use up the attempt's time.
    return isWorkflow && host.timeoutMs === undefined ? SOON_MS : IMMEDIATELY_MS;
  }

  #workflowSoonMs(): number {
    const { host, waits, dormant } = this.#deps;
    // The wait must not use up the attempt's time.
    const forWaits = host.timeoutMs === undefined ? (waits.size + dormant) * SOON_MS_PER_WAIT : 0;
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
    const { isWorkflow, now, closings, outside } = this.#deps;
    const waits = [...this.#deps.waits.values()];
    const time = now();
    // A manager closes a vote, and then resumes its waiters. The closing time is only a fallback.
    const closing = ({ entry }: OpenWait): number => Math.max(closings.get(entry.target!) ?? 0, time + SOON_MS);
    const ends = [
      ...waits.flatMap((wait) => (wait.step.kind === 'vote' ? closing(wait) : (wait.entry.until ?? []))),
      ...[...outside].flatMap(({ until }) => until ?? []),
    ];
    const groups = new Set(waits.map(({ step }) => (step.kind === 'task' && step.group) || step));
    return {
      kind: 'suspended',
      for: [...new Set([...waits.flatMap(targetOf), ...[...outside].flatMap(({ target }) => target ?? [])])],
      // The timeline of a workflow shows each task of a group when it ends. A handler runs again only after the last.
      any: isWorkflow || groups.size + outside.size > 1,
      keepsLocks: isWorkflow,
      ...(ends.length > 0 && { afterMs: Math.max(0, ends.reduce((a, b) => Math.min(a, b)) - time) }),
    };
  }
}

function targetOf({ step, entry }: OpenWait): string[] {
  switch (step.kind) {
    case 'sleep':
      return [];
    case 'task':
      return [entry.target!];
    case 'vote':
      return [`#vote:${entry.target}`];
    case 'lock':
      return [LOCK_TARGET + entry.target];
    case 'approval':
      return [`${APPROVAL}:${step.key}`];
    case 'event':
      return [step.inbox === undefined ? `${EVENT}:${step.name}` : `${INBOX}:${step.inbox}`];
  }
}
