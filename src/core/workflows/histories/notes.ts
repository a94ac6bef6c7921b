// Notes are the facts in a history that are not steps. Each is stored as a field of an entry of the kind 'final'.
import type { Mismatch } from './mismatch.js';
import type { Reading } from './reading.js';

/** A step that runs again, and when it began before the compensation. `hadEnded`: it was not interrupted. */
export type Follower = readonly [name: string, beganAt: number, hadEnded?: boolean];

/** flow.patched() was true for the first time, after `skips` calls that were false. */
export interface Patch {
  readonly name: string;
  readonly capability: string;
  readonly skips: number;
}

export interface RunningUndo {
  readonly instance: string;
  /** When its attempt began, by the clock of the task store. */
  readonly since: number;
  /** For an HTTP agent: the token of that attempt, the agent's name for the step, and the position of the step's end. */
  readonly call?: { readonly token: number; readonly name: string; readonly end: number };
}

/** The value of each kind of note. */
interface Notes {
  /** The code has acted on the failures of these steps, so they are not repeated. */
  readonly steps: readonly string[];
  /** Another workflow continues the history from here (step-owners.ts). */
  readonly holder: string;
  /** The task has been offered to another capability, so the history may have the steps of other code. */
  readonly handsOff: true;
  readonly patch: Patch;
  /** Differences between code and history that were already reported. */
  readonly mismatches: readonly Mismatch[];
  /** A person has accepted the loss of steps. The end of a later step may have been stored after that loss. */
  readonly gap: true;
  /** A strict workflow is held before this step. */
  readonly heldAt: string;
  /** The step whose end has this position was undone. Recorded only in PostgreSQL, which outlasts the compensation task. */
  readonly undid: number;
  /** An instance has begun the code of an `undo`. null: that code has stopped. Recorded only in PostgreSQL. */
  readonly undoing: RunningUndo | null;
  /** The code of these tool calls has stopped without a result after its task had ended. */
  readonly halted: readonly string[];
  /** The code has ended, and only a race that they had lost has received the messages of these waits. */
  readonly unread: readonly string[];
  /** Replaces Repeats.abandoned. */
  readonly abandoned: readonly string[];
  /** By key: a Reading of the input, or the reading of any value in the form of the HTTP agent that has sent it. */
  readonly readings: Readonly<Record<string, unknown>>;
  /** Replaces the reading in the end of a step, to which a changed schema has added something. */
  readonly reread: { readonly step: string; readonly reading: Reading };
  /** The replay of a compensated workflow begins. See followers.ts. */
  readonly followers: readonly Follower[];
  /** The replay with the input that was edited in this dead letter begins. The steps in `renews` get new keys. */
  readonly edit: { readonly letter: string; readonly renews: readonly string[] };
  /** The workflow has the option renewKeys, so the steps after an undone one run again even if it had no result. */
  readonly renewsKeys: true;
  /** An approval is requested again, since its data was invalid. */
  readonly rejected: { readonly step: string; readonly why: string };
}

export type Note = { [Kind in keyof Notes]: { readonly kind: Kind; readonly value: Notes[Kind] } }[keyof Notes];

/** The stored form of notes. */
export type FinalEntry = { readonly kind: 'final' } & Pick<Notes, 'steps'> & Partial<Notes>;

export function encodeNote<Kind extends keyof Notes>(kind: Kind, value: Notes[Kind]): FinalEntry {
  return { kind: 'final', steps: [], [kind]: value };
}

/** A later release may have written kinds of notes that this one does not know. Readers ignore them. */
export function decodeNotes({ kind: _, ...fields }: FinalEntry): Note[] {
  return Object.entries(fields).flatMap(([kind, value]) => (value === undefined ? [] : ({ kind, value } as Note)));
}
