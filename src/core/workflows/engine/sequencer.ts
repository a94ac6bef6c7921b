// Gives every completion its position in the history. Completions are recorded in the order in which they happened, by
// the clock of the task store, whether or not an agent was running then. After each one the code reacts before the next
// is chosen, since it may begin a wait that has ended earlier: a short timer, or an event that was sent already.
import type { Cancel } from '../../../base/time/clock.js';
import type { StepEntry, TimedEnd } from '../histories/history.js';
import type { Agenda } from './agenda.js';
import { byOrder, type OpenWait, type Order, orderOf } from './completions.js';
import type { Host } from './host.js';
import type { Observer } from './observer.js';
import type { Completion } from './step.js';
import type { TaskView } from './task-view.js';

/** Polling is the fallback for lost notifications. */
const POLL_MS = 2000;
/** Once the recording is this far behind, finished code is saved before it has a position. */
const MAX_LAG_MS = 250;

export interface SequencerDeps {
  readonly host: Host;
  readonly view: TaskView;
  readonly observer: Observer;
  readonly agenda: Agenda;
  /** Resolves when the code cannot continue, and all waits that it has begun were passed to add(). */
  readonly quiescent: () => Promise<void>;
  /** Whether a wait is about to be added. */
  readonly isRegistering: () => boolean;
  /** Whether the code waits for the end of a pause. */
  readonly isPaused: () => boolean;
  /** Appends the ends of steps to the history. */
  readonly record: (entries: readonly StepEntry[]) => Promise<void>;
  /** Stores the ends of code that have no position yet, so that a crash does not repeat that code. */
  readonly save: (entries: readonly TimedEnd[]) => Promise<void>;
  /** The wait cannot end as it is. See Finding in observer.ts. */
  readonly repair: (wait: OpenWait, problem: 'missing' | 'void') => void;
  readonly onError: (error: unknown) => void;
}

interface Candidate extends Order {
  readonly entry: TimedEnd;
  readonly group?: object | undefined;
  /** Set for code that has finished. */
  readonly done?: (recorded: Promise<void>) => void;
}

export class Sequencer {
  /** Resolves when the current round of recording has ended. */
  idle: Promise<void> = Promise.resolve();
  readonly #deps: SequencerDeps;
  /** Code that has finished while there were waits, which may have ended earlier. */
  readonly #finished = new Set<Candidate>();
  #unsaved: Candidate[] = [];
  #added = 0;
  /**
   * How many scheduled waits the next round reads. A new wait ends a round and wastes the rest of its reads, so this is
   * twice what the last round recorded before such a wait began.
   */
  #readAhead = 1;
  #isDue = false;
  #isRunning = false;
  #isStopped = false;
  #cancelTimer: Cancel | undefined;

  constructor(deps: SequencerDeps) {
    this.#deps = deps;
  }

  /** By step, in the order in which they began. */
  get waits(): ReadonlyMap<string, OpenWait> {
    return this.#deps.agenda.waits;
  }

  get isBusy(): boolean {
    return this.#isRunning;
  }

  /** `isUncreated`: the wait cannot end before its task is submitted, and the caller then calls poke() or expect(). */
  add(wait: OpenWait, isUncreated = false): void {
    this.#deps.agenda.add(wait);
    this.#added += 1;
    if (!isUncreated) this.poke();
  }

  remove(step: string): void {
    this.#deps.agenda.delete(step);
  }

  /** A task was found unfinished after the subscription to its end, so only the poll for a lost notice is needed. */
  expect(): void {
    if (this.#deps.observer.mayListApprovals) this.poke();
    else if (!this.#isRunning && this.#cancelTimer === undefined) this.#setTimer();
  }

  /** Records the end of a step that ran in this process. */
  finish(entry: TimedEnd): Promise<void> {
    this.remove(entry.name);
    const isAlone = !this.#isRunning && this.waits.size === 0 && !this.#deps.isRegistering();
    if (isAlone || this.#isStopped) return this.#deps.record([entry]);
    return new Promise((done) => {
      const candidate = { entry, at: entry.at, happenedAt: entry.at, position: Number.MAX_SAFE_INTEGER, done };
      this.#finished.add(candidate);
      this.#unsaved.push(candidate);
      this.poke();
    });
  }

  /** Schedules a check for completed waits. */
  readonly poke = (): void => {
    this.#isDue = true;
    if (this.#isRunning || this.#isStopped || this.#deps.host.isCached) return;
    this.#isRunning = true;
    this.idle = this.#run().catch(this.#deps.onError);
  };

  /** Like poke(), for a wait whose end no store knows. */
  readonly reread = (step: string): void => {
    this.#deps.agenda.unschedule(step);
    this.poke();
  };

  /** No further wait ends after this. Code that finishes is still recorded. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    for (const { entry, done } of this.#finished) done!(this.#deps.record([entry]));
    this.#finished.clear();
  }

  /** Forgets the finished code that waits for its position. An HTTP agent reports it again in its next turn. */
  dropFinished(): void {
    for (const { done } of this.#finished) done!(Promise.resolve());
    this.#finished.clear();
  }

  async #run(): Promise<void> {
    try {
      while (this.#isDue && !this.#isStopped) {
        await this.#deps.quiescent();
        this.#isDue = false;
        const added = this.#added;
        await this.#recordInOrder(await this.#candidates(), added);
      }
    } finally {
      this.#isRunning = false;
    }
    this.#setTimer();
  }

  async #candidates(): Promise<Candidate[]> {
    const { observer, agenda, isPaused, repair } = this.#deps;
    const before = new Set(this.#finished);
    if (this.#isStopped || (this.waits.size === 0 && !isPaused())) return [...before];
    const { now, findings, isOutdated, horizon } = await observer.observe(agenda, this.#readAhead);
    this.#isDue ||= isOutdated || horizon !== undefined;
    const candidates = [...this.#finished].filter((each) => before.has(each) || each.at <= now);
    for (const [wait, found] of findings) {
      if (this.#isStopped || this.waits.get(wait.step.name) !== wait) continue;
      if (typeof found === 'string') repair(wait, found);
      else candidates.push(candidateOf(wait, found));
    }
    return candidates.filter((each) => horizon === undefined || byOrder(each, horizon) < 0).sort(byOrder);
  }

  /** `added`: how many waits had been added when the candidates were found. */
  async #recordInOrder(candidates: readonly Candidate[], added: number): Promise<void> {
    this.#readAhead = 1;
    for (let from = 0; from < candidates.length && !this.#isStopped;) {
      let to = from + 1;
      while (to < candidates.length && isInseparable(candidates[to - 1]!, candidates[to]!)) to += 1;
      const batch = candidates.slice(from, to);
      for (const candidate of batch) if (!this.#finished.delete(candidate)) this.remove(candidate.entry.name);
      const saved = this.#saveIfBehind(batch[0]!);
      const recorded = this.#deps.record(batch.map(({ entry }) => entry));
      for (const { done } of batch) done?.(recorded);
      await (saved === undefined ? recorded : Promise.all([saved, recorded]));
      await this.#deps.quiescent();
      from = to;
      if (this.#added !== added) {
        // The new waits may come before the remaining candidates.
        this.#isDue ||= from < candidates.length;
        return;
      }
      this.#readAhead = 2 * from;
    }
  }

  /** `next`: the completion that is about to be recorded. */
  #saveIfBehind(next: Order): Promise<void> | undefined {
    const { agenda, view, save } = this.#deps;
    if (this.#finished.size === 0) this.#unsaved = [];
    if (this.#unsaved.length === 0 || !agenda.isLarge || view.now() - next.happenedAt < MAX_LAG_MS) return undefined;
    return save(this.#unsaved.splice(0).flatMap((each) => (this.#finished.has(each) ? each.entry : [])));
  }

  #setTimer(): void {
    const { host, view, agenda, isPaused } = this.#deps;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#isStopped || (this.waits.size === 0 && !isPaused())) return;
    const ms = Math.min(POLL_MS, agenda.nextEnd - view.now());
    this.#cancelTimer = host.client.instance.ports.clock.after(Math.max(1, ms), this.poke);
  }
}

function candidateOf(wait: OpenWait, completion: Completion): Candidate {
  const { step, entry } = wait;
  const order = orderOf(wait, completion);
  return {
    ...order,
    entry: { kind: step.kind, name: step.name, ...completion.end, at: order.at, ms: order.at - entry.at },
    group: step.kind === 'task' ? step.group : undefined,
  };
}

/**
 * Whether nothing that the code begins after the first can come before the second, so that one write may store both.
 */
const isInseparable = (first: Candidate, second: Candidate): boolean =>
  (first.group !== undefined && first.group === second.group) ||
  (first.done !== undefined && second.done !== undefined && first.at === second.at);
