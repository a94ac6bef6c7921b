// Applies the rules for changed code (durable/changes/) to code that an HTTP agent replays.
//
// A turn does not see that replay. The agent reports a trace of it, and carries the state of the comparison from one
// turn to the next, so a repeated turn begins in the same state. The state ends when the code has reached every step.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { FIT_START, type Fit, ordinaryOf, owed, type ResumedFit } from '../../../core/workflows/engine/changes/fit.js';
import { type Landmark, landmarksOf } from '../../../core/workflows/engine/changes/frontier.js';
import { mismatchLines } from '../../../core/workflows/engine/changes/mismatches.js';
import { patchLandmarks } from '../../../core/workflows/engine/changes/patches.js';
import type { History } from '../../../core/workflows/engine/history.js';
import { encodeNote } from '../../../core/workflows/histories/notes.js';
import type { Progress } from '../../../core/workflows/histories/progress/progress.js';
import { shownStep } from '../../../integrations/ai/history/model-steps.js';
import { isUnlock } from './completions.js';
import { type Command, MAX_OPEN_STEPS, type PatchFacts, type TurnRequest, type TurnResponse } from './contract.js';
import type { StepNames } from './names.js';

/** The steps that the timers of the code become. A shorter sleep, or a time limit, is a step only in some runs. */
export const TIMER = { limit: '#timer ', sleep: '#sleep:asyncio.sleep ', minMs: 900 };

const placed = z.array(z.tuple([z.string(), z.number()]));
const carried = z.object({
  /** As the attempt found them: the length of the history, `doing`, and the number of reported mismatches. */
  length: z.number(),
  doing: z.array(z.string()),
  reported: z.number(),
  heldAt: z.string().optional(),
  /** The number of reported mismatches that the agent has logged. */
  logged: z.number(),
  /** The places of the landmarks that were open. The history forgets such a place when the step ends. */
  open: placed,
  /** Ranges of the numbers of landmarks. */
  unreached: z.array(z.tuple([z.number(), z.number()])),
  progress: z.object({
    place: z.number(),
    furthest: z.number(),
    suspects: placed,
    astray: z.array(z.string()).optional(),
    openBehind: z.array(z.string()),
  }),
});
type Carried = z.output<typeof carried>;

export class RemoteChanges {
  readonly resumed: ResumedFit;
  readonly #progress: Progress;
  readonly #state: Carried;

  /** The field `fit` of the first turn. undefined: the history has no step to reach. */
  static begin(history: History, capability: string): string | undefined {
    const { progress, workflow } = history;
    const all = stableLandmarks(history, capability);
    const { size } = progress.code.mismatches;
    return encode({
      length: progress.length,
      doing: Object.keys(workflow.doing).filter((name) => !progress.knows(name)),
      reported: size,
      heldAt: progress.code.heldAt,
      logged: size,
      open: all.flatMap(({ name, place, number }) =>
        progress.waits.has(name) && number === place ? [[name, place]] : [],
      ),
      unreached: rangesOf(all, owed(ordinaryOf(all, progress), progress)),
      progress: FIT_START,
    });
  }

  /** Without `fit`, the code has reached every step. Throws INVALID_INPUT. */
  constructor(history: History, capability: string, fit: string | undefined) {
    const state = fit === undefined ? FINISHED : decode(fit);
    const open = new Map(state.open);
    const landmarks = stableLandmarks(history, capability)
      .map((each) =>
        open.has(each.name) ? { ...each, place: open.get(each.name)!, number: open.get(each.name)! } : each,
      )
      .filter(({ place }) => place <= state.length)
      .sort((a, b) => a.place - b.place);
    this.#progress = history.progress;
    this.#state = state;
    this.resumed = {
      ...state.progress,
      landmarks,
      unreached: within(state.unreached, landmarks),
      doing: Object.fromEntries(state.doing.map((name) => [name, 0])),
    };
  }

  /** Passes the trace to the rule. Returns whether that has made a step a suspect. */
  follow(fit: Fit, { trace = [], steps }: TurnRequest): boolean {
    const listed = new Map(steps.map((step) => [step.name, step]));
    for (const event of trace) {
      if ('received' in event) {
        const step = this.#progress.steps.get(event.received);
        if (step !== undefined) fit.onDelivered(step);
        continue;
      }
      const { began: name } = event;
      fit.onAsked(name);
      if (!isUnlock(name) && isStable(name, sleepMs(listed.get(name)))) fit.admit(name, () => undefined);
    }
    const before = new Set(this.#state.progress.suspects.map(([name]) => name));
    return fit.progress.suspects.some(([name]) => !before.has(name));
  }

  /** What the agent logs and carries after a turn. */
  response(fit: Fit): Pick<TurnResponse, 'fit' | 'warnings'> {
    const state = this.#state;
    if (state === FINISHED) return {};
    const { mismatches } = this.#progress.code;
    // From the history, since the response of the turn that found them may have been lost.
    const found = [...mismatches].slice(state.logged).map(([step, kind]) => ({ kind, step }));
    const { progress } = fit;
    return {
      fit: encode({
        ...state,
        logged: mismatches.size,
        open: state.open.filter(([, place]) => place > progress.place),
        unreached: rangesOf(this.resumed.landmarks, fit.unreached),
        progress,
      }),
      ...(found.length > 0 && { warnings: mismatchLines(found, state.logged - state.reported, shownStep) }),
    };
  }

  /** Whether an earlier attempt was held before the same step, and has logged that. */
  get wasHeld(): boolean {
    return this.#state.heldAt === this.#progress.code.heldAt;
  }
}

const FINISHED: Carried = {
  length: 0,
  doing: [],
  reported: 0,
  logged: 0,
  open: [],
  unreached: [],
  progress: FIT_START,
};

/** What an agent needs to answer flow.patched() without a turn. */
export function patchFacts({ progress, workflow }: History, capability: string, names: StepNames): PatchFacts {
  const all = patchLandmarks(progress, landmarksOf(progress, capability, workflow.type), workflow.doing);
  return {
    markers: progress.code.patches.flatMap((each) =>
      each.capability === capability ? [{ name: each.name, skips: each.skips }] : [],
    ),
    // The code cannot have begun all of these, unless it has received one of them.
    tail: names.givenIn(all.slice(-MAX_OPEN_STEPS - 1).map(({ name, place }) => ({ name, place }))),
  };
}

/** Stores the markers that the history lacks. Call it before the steps of the turn begin. */
export async function recordPatches(
  history: History,
  capability: string,
  { patches = [] }: TurnRequest,
): Promise<void> {
  const isStored = (name: string): boolean =>
    history.progress.code.patches.some((each) => each.name === name && each.capability === capability);
  const added = patches.filter(({ name }) => !isStored(name));
  if (added.length > 0) await history.append(added.map((patch) => encodeNote('patch', { ...patch, capability })));
}

function stableLandmarks({ progress, workflow }: History, capability: string): Landmark[] {
  const msOf = (name: string): number => {
    const wait = progress.waits.get(name);
    return wait === undefined ? (progress.steps.get(name)?.ms ?? 0) : (wait.until ?? 0) - wait.at;
  };
  return landmarksOf(progress, capability, workflow.type).filter(({ name }) => isStable(name, msOf(name)));
}

/** Whether every run of unchanged code has this step. */
const isStable = (name: string, ms: number): boolean =>
  !name.startsWith(TIMER.limit) && !(name.startsWith(TIMER.sleep) && ms < TIMER.minMs);

const sleepMs = (command: Command | undefined): number =>
  command?.kind === 'sleep' && typeof command.until === 'number' ? command.until * 1000 : 0;

const byNumber = (landmarks: readonly Landmark[]): Landmark[] => landmarks.toSorted((a, b) => a.number - b.number);

/** The ranges of numbers that have the `chosen` landmarks, and no others of `all`. */
function rangesOf(all: readonly Landmark[], chosen: readonly Landmark[]): Carried['unreached'] {
  const names = new Set(chosen.map(({ name }) => name));
  const ranges: Carried['unreached'] = [];
  let isInRange = false;
  for (const { name, number } of byNumber(all)) {
    if (names.has(name) && isInRange) ranges.at(-1)![1] = number;
    else if (names.has(name)) ranges.push([number, number]);
    isInRange = names.has(name);
  }
  return ranges;
}

/** The reverse of rangesOf(). */
function within(ranges: Carried['unreached'], all: readonly Landmark[]): Landmark[] {
  const chosen = new Set<Landmark>();
  let index = 0;
  for (const landmark of byNumber(all)) {
    while (index < ranges.length && ranges[index]![1] < landmark.number) index += 1;
    if (index < ranges.length && ranges[index]![0] <= landmark.number) chosen.add(landmark);
  }
  return all.filter((each) => chosen.has(each));
}

const encode = (state: Carried): string | undefined =>
  state.unreached.length + state.progress.suspects.length === 0 ? undefined : JSON.stringify(state);

function decode(fit: string): Carried {
  try {
    return carried.parse(JSON.parse(fit));
  } catch (cause) {
    throw InvalidInput("The field 'fit'", 'send it as the last response had it', { cause });
  }
}
