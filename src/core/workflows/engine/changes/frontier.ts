// The entries of a history that the code of one attempt has yet to reach. fit.ts and patches.ts judge by them whether
// the code is at the end of the history, or at a point that an earlier attempt has passed.
import type { StepKind } from '../../histories/contract.js';
import { isInternal, placeOf } from '../../histories/history.js';
import type { Progress } from '../../histories/progress/progress.js';

/** A step that an earlier attempt began outside other steps. */
export interface Landmark {
  readonly name: string;
  readonly kind: StepKind;
  /** In the order of completions. For a wait, the position of its start. */
  readonly place: number;
  /** The position of its entry. Infinity: it is repeated, and has not ended again. */
  readonly number: number;
  readonly beganAt: number;
  readonly hasResult: boolean;
}

/** In the order of their places. After a handoff, only those that belong to `capability` for certain. */
export function landmarksOf(progress: Progress, capability: string, firstType: string): Landmark[] {
  const { steps, waits } = progress;
  const { places, askedAgain } = progress.repeats;
  const { owners } = progress.code;
  const found = new Map<string, Landmark>();
  for (const step of steps.values()) {
    const { name, kind, number, within, error, at = 0, ms = 0 } = step;
    if (within === undefined)
      found.set(name, { name, kind, place: placeOf(step), number, beganAt: at - ms, hasResult: error === undefined });
  }
  for (const { step: name, for: kind, number, at, nested } of waits.values())
    if (!nested) found.set(name, { name, kind, place: number, number, beganAt: at, hasResult: false });
  for (const [name, place] of askedAgain)
    if (found.has(name)) found.set(name, { ...found.get(name)!, place, number: place });
  for (const [name, { place, beganAt }] of places)
    found.set(name, {
      name,
      kind: found.get(name)?.kind ?? 'step',
      place,
      number: Infinity,
      beganAt,
      hasResult: false,
    });
  const isOwn = ({ name, kind }: Landmark): boolean =>
    !['event', 'approval'].includes(kind) &&
    !isInternal(name) &&
    progress.roleOf(name) === 'application' &&
    owners.given(capability, name) !== undefined;
  const isShared = progress.code.isShared || capability !== firstType;
  return [...found.values()].filter((each) => !isShared || isOwn(each)).sort((a, b) => a.place - b.place);
}

export class Frontier {
  /** In the order of their places. */
  readonly #unreached: Map<string, Landmark>;
  readonly #stack: Landmark[];

  constructor(landmarks: readonly Landmark[]) {
    this.#unreached = new Map(landmarks.map((each) => [each.name, each]));
    this.#stack = [...landmarks];
  }

  get unreached(): Iterable<Landmark> {
    return this.#unreached.values();
  }

  /** Returns the landmark, if the code has reached it for the first time. */
  reach(name: string): Landmark | undefined {
    const landmark = this.#unreached.get(name);
    this.#unreached.delete(name);
    return landmark;
  }

  /** Whether the code has yet to reach a landmark after this place. */
  extendsBeyond(place: number): boolean {
    while (this.#stack.length > 0 && !this.#unreached.has(this.#stack.at(-1)!.name)) this.#stack.pop();
    return (this.#stack.at(-1)?.place ?? 0) > place;
  }
}

/** The time that the history shows between the last step that the code has reached and the next, such as a paced stream's. */
export function recordedPauseMs({ steps, waits }: Progress, isReached: (name: string) => boolean): number {
  let [reached, next] = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY];
  for (const [name, { at, ms = 0, within }] of steps) {
    if (at === undefined || within !== undefined) continue;
    if (isReached(name)) reached = Math.max(reached, at);
    else next = Math.min(next, at - ms);
  }
  for (const [name, { at }] of waits) if (!isReached(name)) next = Math.min(next, at);
  return Number.isFinite(next - reached) ? Math.max(0, next - reached) : 0;
}
