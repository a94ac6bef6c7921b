// Finds where the code of a workflow does not fit its history. A deployment and `muster workflow check` use this rule.
//
// Unchanged code reaches every step of the history without the result of any step that the history does not know. An
// unknown step that begins before it has done so is therefore a suspect. Either it was interrupted before it left a
// trace, and the code reaches the rest without it, or it is new and behind the history. It is behind if:
//
//   - the code stalls or ends first, or receives the end of that step first;
//   - the history shows that code began later than this step would have, so that write would have named it in `doing`.
//
// In a strict workflow, a new step is also a suspect if the code has passed a recorded effect without reaching it, since
// it may be that effect under another name. A new patch declares that it is not.
//
// Invariant: unchanged code is never reported, as long as it awaits only steps.
import { isDeepStrictEqual } from 'node:util';
import type { Cancel, Clock } from '../../../../base/time/clock.js';
import { isInternal, type Numbered, placeOf, type StepEntry } from '../../histories/history.js';
import type { Mismatch } from '../../histories/mismatch.js';
import type { Progress } from '../../histories/progress/progress.js';
import type { StoredWorkflow } from '../../histories/store.js';
import { MAX_NAMED } from '../activity.js';
import type { Roles } from '../roles.js';
import { Frontier, type Landmark } from './frontier.js';

/** How long a suspect waits for the code to reach another step of the history. */
const STALL_MS = 5000;

export interface FitDeps {
  readonly clock: Clock;
  readonly progress: Progress;
  readonly roles: Roles;
  readonly landmarks: readonly Landmark[];
  /** As the last attempt left it. */
  readonly doing: StoredWorkflow['doing'];
  /** Set if a suspect must not start before its verdict. The returned function ends the hold on the attempt. */
  readonly hold: (() => Cancel) | undefined;
  /** Whether a recorded effect that the code has passed holds new steps. */
  readonly owesEffects: boolean;
  readonly stallMs?: number | undefined;
  /** `isHeld`: steps among them have not started. They start afterwards, unless the call stops this object. */
  readonly onFound: (found: readonly Mismatch[], isHeld: boolean) => void;
  /** For a turn of an HTTP agent. It takes the place of `landmarks` and `doing`. */
  readonly resumed?: ResumedFit | undefined;
}

/** How far the code has come, as plain data. Suspects have their places. */
export interface FitProgress {
  readonly place: number;
  readonly furthest: number;
  readonly suspects: [string, number][];
  readonly astray?: string[] | undefined;
  readonly openBehind: string[];
}

export const FIT_START: FitProgress = { place: 0, furthest: 0, suspects: [], openBehind: [] };

export interface ResumedFit extends FitProgress, Pick<FitDeps, 'landmarks' | 'doing'> {
  readonly unreached: readonly Landmark[];
}

interface Suspect {
  /** Where the code was when it began the step. */
  readonly place: number;
  readonly deliveries: number;
  /** Set while it is held. */
  readonly start: (() => void) | undefined;
}

export class Fit {
  readonly #deps: FitDeps;
  /** The landmarks that unchanged code reaches. */
  readonly #frontier: Frontier;
  /** By step: the place from which an earlier attempt continued after it. */
  readonly #places = new Map<string, number>();
  /** In the order in which they began. */
  readonly #suspects = new Map<string, Suspect>();
  /**
   * Set from a step that is behind until the code reaches the history again: the unknown steps since then. They are
   * behind only if it does. Otherwise they are the ordinary future of the workflow.
   */
  #astray: Set<string> | undefined;
  /** The steps that are behind, and whose ends the code has not received. */
  readonly #openBehind = new Set<string>();
  /** The repeated steps that the code has reached. Later completions are withheld until they end. */
  readonly #repeating = new Set<string>();
  readonly #reported = new Set<string>();
  /** Such a history lacks the steps of `context`. */
  readonly #isFormat1: boolean;
  #place = 0;
  #furthest = 0;
  #deliveries = 0;
  #deliveredAt = 0;
  #cancelStall: Cancel | undefined;
  #release: Cancel | undefined;
  #lastProgress: FitProgress | undefined;
  #isPatched: boolean;
  #isStopped = false;

  constructor(deps: FitDeps) {
    const { progress, resumed, hold } = deps;
    const { landmarks, doing } = resumed ?? deps;
    this.#deps = { ...deps, doing };
    this.#isFormat1 = landmarks[0]?.beganAt === 0;
    const patchedAt = progress.code.patches.at(-1)?.number ?? 0;
    this.#isPatched = patchedAt > 0 && landmarks.every(({ place }) => place < patchedAt);
    const ordinary = ordinaryOf(landmarks, progress);
    for (const { name, place } of ordinary) this.#places.set(name, place);
    this.#frontier = new Frontier(
      resumed === undefined ? owed(ordinary, progress) : ordinaryOf(resumed.unreached, progress),
    );
    if (resumed === undefined) return;
    this.#place = resumed.place;
    this.#furthest = resumed.furthest;
    this.#astray = resumed.astray && new Set(resumed.astray);
    for (const name of resumed.openBehind) this.#openBehind.add(name);
    const start = hold && ((): void => undefined);
    for (const [name, place] of resumed.suspects) this.#suspects.set(name, { place, deliveries: 0, start });
    this.#review();
  }

  /** After stop(), as it was then. */
  get progress(): FitProgress {
    return (
      this.#lastProgress ?? {
        place: this.#place,
        furthest: this.#furthest,
        suspects: Array.from(this.#suspects, ([name, { place }]) => [name, place]),
        astray: this.#astray && [...this.#astray],
        openBehind: [...this.#openBehind],
      }
    );
  }

  /** Whether the code has reached the end of the history, or has left the history. */
  get hasCaughtUp(): boolean {
    return this.#astray !== undefined || !this.#frontier.extendsBeyond(this.#place);
  }

  /** The steps that unchanged code would still reach. */
  get unreached(): Landmark[] {
    return [...this.#frontier.unreached];
  }

  /** The first of them after the place of the code. */
  next(isWanted: (landmark: Landmark) => boolean = () => true): Landmark | undefined {
    for (const landmark of this.#frontier.unreached)
      if (landmark.place > this.#place && isWanted(landmark)) return landmark;
    return undefined;
  }

  /** The first recorded effect that the code has passed without reaching it, if that holds new steps. */
  missed(place = this.#place): Landmark | undefined {
    if (!this.#deps.owesEffects) return undefined;
    for (const landmark of this.#frontier.unreached) {
      if (landmark.place > place) break;
      if (isEffect(landmark, this.#deps.progress)) return landmark;
    }
    return undefined;
  }

  /** The code has declared a change that the history does not know yet. */
  onPatched(): void {
    this.#isPatched = true;
  }

  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  /** Whether a step is behind, or follows such a step before the code has returned to the history. */
  isAstray(name: string): boolean {
    return this.#openBehind.has(name) || this.#astray?.has(name) === true;
  }

  onAsked(name: string): void {
    if (this.#deps.progress.code.mismatches.get(name) === 'behind') this.#leave([name]);
    if (this.#deps.progress.repeats.places.has(name)) this.#repeating.add(name);
    const landmark = this.#frontier.reach(name);
    if (landmark === undefined) return;
    this.#furthest = Math.max(this.#furthest, landmark.place);
    if (this.#astray === undefined && this.#suspects.size === 0) return;
    const behind = [...(this.#astray ?? [])];
    for (const [step, suspect] of this.#suspects) {
      if (this.#isOvertaken(step, suspect, landmark)) behind.push(step);
    }
    this.#convict(behind);
    this.#astray = undefined;
    this.#review();
  }

  /** Whether the step is unknown, and begins before the end of the history. Call it after onAsked(). */
  doubts(name: string): boolean {
    const { progress, roles, doing } = this.#deps;
    const isExempt = roles.of(name) === 'bookkeeping' || (this.#isFormat1 && isInternal(name));
    const isNew = !progress.knows(name) && !Object.hasOwn(doing, name) && !isExempt;
    return isNew && !this.#isStopped && this.#owes(this.#place);
  }

  /** Whether a step that begins at this place has to wait for the code to reach more of the history. */
  #owes(place: number): boolean {
    return this.#frontier.extendsBeyond(place) || this.missed(place) !== undefined;
  }

  /** Whether the step is a suspect that must not start yet. */
  holds(name: string): boolean {
    return this.#suspects.get(name)?.start !== undefined;
  }

  /** Calls `start` when a step that has not ended may start. Call it after onAsked(). */
  admit(name: string, start: () => void): void {
    const { hold } = this.#deps;
    if (this.#isPatched && this.doubts(name)) this.#pass(this.unreached.filter(({ place }) => place <= this.#place));
    if (!this.doubts(name)) return void start();
    if (this.#astray !== undefined) {
      this.#astray.add(name);
      return void start();
    }
    this.#suspects.set(name, { place: this.#place, deliveries: this.#deliveries, start: hold && start });
    this.#release ??= hold?.();
    this.#watch();
    if (hold === undefined) start();
  }

  /** Calls `start` when a step that admit() has judged before may start. */
  readmit(name: string, start: () => void): void {
    const suspect = this.#suspects.get(name);
    if (suspect?.start === undefined) return void start();
    this.#suspects.set(name, { ...suspect, start });
    this.#release ??= this.#deps.hold?.();
  }

  onDelivered(step: Numbered<StepEntry>): void {
    const { name, at = 0 } = step;
    this.#forgetBranchOf(step);
    this.#deliveries += 1;
    this.#deliveredAt = at;
    this.#place = Math.max(this.#place, this.#places.get(name) ?? 0);
    if (this.#suspects.has(name)) this.#convict([name]);
    this.#openBehind.delete(name);
    this.#repeating.delete(name);
    if (this.#suspects.size > 0) this.#watch();
  }

  /** The code has thrown, or stalls. */
  convictSuspects(): void {
    this.#convict([...this.#suspects.keys()]);
  }

  /** The code has returned, or only waits. */
  conclude(hasReturned: boolean): void {
    this.convictSuspects();
    const { waits } = this.#deps.progress;
    const { askedAgain, places } = this.#deps.progress.repeats;
    if (
      this.#isStopped ||
      (!hasReturned && [...places.keys()].some((name) => waits.has(name) || this.#repeating.has(name)))
    )
      return;
    const isBlocked = [...askedAgain.keys()].some((name) => waits.has(name));
    // The code may reach the later ones after the wait.
    const mayContinue = !hasReturned && (isBlocked || this.#openBehind.size + (this.#astray?.size ?? 0) > 0);
    this.#pass(this.unreached.filter(({ place }) => !mayContinue || place < this.#furthest));
  }

  /** Reports steps as unreached. An effect stays owed, unless a patch explains its absence. */
  #pass(landmarks: readonly Landmark[]): void {
    const { owesEffects, progress } = this.#deps;
    for (const landmark of landmarks)
      if (!owesEffects || this.#isPatched || !isEffect(landmark, progress)) this.#frontier.reach(landmark.name);
    const passed = landmarks.filter(({ name }) => !this.#reported.has(name) && !progress.code.missed.has(name));
    for (const { name } of passed) this.#reported.add(name);
    if (passed.length > 0)
      this.#deps.onFound(
        passed.map(({ name }) => ({ kind: 'unreached', step: name })),
        false,
      );
  }

  /** Nothing is reported or started after this. */
  stop(): void {
    this.#lastProgress = this.progress;
    this.#isStopped = true;
    this.#suspects.clear();
    this.#review();
  }

  /** A repeated step with another outcome may lead elsewhere, so the code need not reach what began after its earlier end. */
  #forgetBranchOf(step: Numbered<StepEntry>): void {
    const earlier = this.#deps.progress.repeats.earlierEnds.get(step.name)?.find((end) => !isSameOutcome(end, step));
    if (earlier === undefined) return;
    for (const { name, place, beganAt } of this.unreached)
      if (place > placeOf(earlier) && place < step.number && beganAt >= (earlier.at ?? 0)) this.#frontier.reach(name);
    this.#review();
  }

  /** `doing` has no internal steps. The AI SDK awaits streams between its steps, so their order may vary. */
  #isOvertaken(name: string, { deliveries }: Suspect, { beganAt }: Landmark): boolean {
    // A turn names only the steps that it begins, which may be fewer than are open.
    if (this.#deps.resumed !== undefined) return false;
    if (
      isInternal(name) ||
      this.#deps.roles.of(name) !== 'application' ||
      Object.keys(this.#deps.doing).length >= MAX_NAMED
    )
      return false;
    return deliveries < this.#deliveries && this.#deliveredAt > 0 && beganAt >= this.#deliveredAt;
  }

  #convict(names: readonly string[]): void {
    if (names.length === 0 || this.#isStopped) return;
    const starts = names.flatMap((name) => this.#suspects.get(name)?.start ?? []);
    for (const name of names) this.#suspects.delete(name);
    this.#leave(names);
    this.#deps.onFound(
      names.map((step) => ({ kind: 'behind', step })),
      starts.length > 0,
    );
    if (!this.#isStopped) for (const start of starts) start();
    this.#review();
  }

  #leave(behind: readonly string[]): void {
    for (const name of behind) if (!this.#astray?.delete(name)) this.#openBehind.add(name);
    this.#astray ??= new Set();
  }

  /** Clears the suspects without which the code has reached the rest of the history. The latest are cleared first. */
  #review(): void {
    const last = [...this.#suspects.values()].at(-1);
    if (last !== undefined && !this.#owes(last.place))
      for (const [name, { place, start }] of this.#suspects) {
        if (this.#owes(place)) continue;
        this.#suspects.delete(name);
        start?.();
      }
    if (this.#suspects.size > 0) return void this.#watch();
    this.#cancelStall?.();
    this.#release?.();
    this.#release = undefined;
  }

  #watch(): void {
    const { clock, stallMs = STALL_MS } = this.#deps;
    this.#cancelStall?.();
    if (this.#repeating.size === 0) this.#cancelStall = clock.after(stallMs, () => this.convictSuspects());
  }
}

/** Those that have not been reported, or that are effects without which the code has not continued yet. */
export const ordinaryOf = (landmarks: readonly Landmark[], progress: Progress): Landmark[] =>
  landmarks.filter(
    (each) =>
      !progress.code.mismatches.has(each.name) || (progress.code.missed.has(each.name) && isEffect(each, progress)),
  );

/** Whether a step of the application has taken effect, or has submitted its task. */
const isEffect = ({ name, kind, hasResult }: Landmark, progress: Progress): boolean =>
  (kind === 'task' ? hasResult || progress.waits.has(name) : kind === 'step' && hasResult) &&
  progress.roleOf(name) === 'application' &&
  (!isInternal(name) || /^#(once |tasks?:)/.test(name));

/**
 * The landmarks that unchanged code reaches. A repeated step starts anyway. `muster/ai` has its own rules for calls
 * without a result, and for the steps that keep its books.
 */
export const owed = (landmarks: readonly Landmark[], progress: Progress): Landmark[] =>
  landmarks.filter(
    ({ name, kind, number, hasResult }) =>
      number !== Infinity &&
      number > progress.code.gapAt &&
      progress.roleOf(name) !== 'bookkeeping' &&
      !(!hasResult && kind === 'step' && progress.roleOf(name) !== 'application'),
  );

/** The ticket of a lock is new each time, and means nothing to the code. */
function isSameOutcome(a: StepEntry, b: StepEntry): boolean {
  const seen = ({ kind, error, output, state, decision }: StepEntry) => [
    error,
    kind === 'lock' || output,
    state,
    decision?.data,
  ];
  return isDeepStrictEqual(seen(a), seen(b));
}
