// The entries of a history, which is append-only. progress/ has the state that results from reading them in order.
//
// Times in entries are Unix times in ms by the clock of the task store, so that they are comparable with the end times
// of tasks and votes.

import type { ErrorRecord } from '../../../base/errors/record.js';
import type { ValueRef } from '../../data/values/contract.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import type { RecordedDecision, StateData, StepKind, StepRole } from './contract.js';
import type { EncodedValue } from './encoded-value.js';
import type { FinalEntry } from './notes.js';
import type { Reading } from './reading.js';
import type { SavedFiles } from './saved-files.js';

export type { EncodedValue, TypedPart } from './encoded-value.js';

/** What an approval covers. A decision is valid only while the code makes the same request. */
export interface Asked {
  readonly capability: string;
  /** Redacted, and cut to 1,000 characters. With `digest`, it identifies the request to agents of every release. */
  readonly question?: string;
  /** What the approver sees, if that is more than `question`. */
  readonly whole?: string;
  /** A digest of the whole question, if `question` differs from it. */
  readonly digest?: string;
  readonly risk?: number;
}

/** The question that the approver sees. */
export const questionOf = (asked: Pick<Asked, 'whole' | 'question'> | undefined): string | undefined =>
  asked?.whole ?? asked?.question;

/** A question for the A2A caller of a task. */
export interface CallerQuestion {
  readonly text: string;
  /** The JSON Schema of the answer. */
  readonly schema?: object | undefined;
}

/** A step that ended. Its position in the history is the order in which the code sees it. */
export interface StepEntry extends EncodedValue {
  readonly kind: StepKind;
  readonly name: string;
  /** A step of `context` that belongs to one call. Up to release 0.7, the equal calls under a key shared their step. */
  readonly single?: true;
  /** Read it through Progress.roleOf(). */
  readonly role?: StepRole;
  /** See AiRole.label. */
  readonly label?: string;
  /** A checksum of the function that returned this object, by which a check notices that its fields may be outdated. */
  readonly checksum?: number;
  /** When it ended. Format 1 does not have it. */
  readonly at?: number;
  readonly ms?: number;
  readonly task?: string;
  readonly agent?: string;
  readonly attempts?: number;
  /** Set if the step failed. This record is for display. */
  readonly error?: ErrorRecord;
  /** What the code gets instead of `error`. */
  readonly thrown?: EncodedValue;
  /** It took effect, and the workflow can undo it. */
  readonly undo?: true;
  /** Its code emitted chunks, which were stored before this entry. */
  readonly emitted?: true;
  /** What its code changed in the workspace. */
  readonly files?: SavedFiles | undefined;
  /** Replaces a large `output` in the store. An attempt loads it before it adds the entry to its Progress. */
  readonly output_blob?: ValueRef;
  /** The state after it, if it changed. */
  readonly state?: StateData;
  /** The position of the inbox message that it consumed. */
  readonly message?: number;
  /** The step whose code began it. A replay does not run that code, so it does not reach this step. */
  readonly within?: string;
  /** With `within`, for code: the instance that ran it. The code of an instance never changes. */
  readonly instance?: string;
  readonly asked?: Asked;
  readonly decision?: RecordedDecision;
  /** What the step's schema has made of the approver's data, or of the caller's answer. */
  readonly reading?: Reading;
  /** See Progress.untrusted. Any entry that an attempt writes may have it. */
  readonly untrusted?: Untrusted | undefined;
}

export type TimedEnd = StepEntry & { readonly at: number };

/**
 * A step has begun to wait, or code that records its start has begun to run. Its step is in `step`, not in `name`.
 */
export interface WaitEntry {
  readonly kind: 'wait';
  readonly step: string;
  readonly for: StepKind;
  readonly role?: StepRole;
  /** See AiRole.label. */
  readonly label?: string;
  /** For the first call of a conversation: a digest of its identity. */
  readonly identity?: string | undefined;
  readonly at: number;
  readonly until?: number;
  /** The id of the task or vote, the key of the approval, or the instance that runs the code. */
  readonly target?: string;
  /** For code of an HTTP agent or a past attempt: its token. Its end is recorded only until another takes over. */
  readonly attempt?: number;
  /** For an event: it is the next message of this inbox. */
  readonly inbox?: string;
  /** For an event: the caller of the task may send it, as the answer to this question. */
  readonly question?: CallerQuestion;
  readonly asked?: Asked;
  /** For an approval: how many answers in a row were dropped because the code then asked another question. */
  readonly changes?: number;
  readonly undo?: true | undefined;
  /** For a subtask of a plain handler: a digest of its key, capability and input. */
  readonly digest?: string;
  /** See StepEntry.single. */
  readonly single?: true;
  /** The code of another step began it. */
  readonly nested?: true;
  /** Its code has ended like this, and waits for its position behind earlier completions. It does not run again. */
  readonly ended?: TimedEnd | undefined;
  /**
   * Stored in place of `ended` for an end with files or a large result. The result
   * is in the fields below, where the blob store can replace it. Progress turns them into `ended`.
   */
  readonly saved?: TimedEnd | undefined;
  readonly output?: StepEntry['output'];
  readonly output_blob?: ValueRef;
}

/** A caller has sent an event, or posted a message to an inbox. */
export interface MessageEntry {
  readonly kind: 'message';
  readonly to: 'event' | 'inbox';
  readonly topic: string;
  readonly at: number;
  readonly data: unknown;
  /** For the answer of an A2A caller: the id of its message. */
  readonly messageId?: string;
  readonly agent: string;
  readonly untrusted?: Untrusted | undefined;
}

/**
 * A copy of the decision on an approval. The task store is authoritative; this copy survives the loss of that store.
 */
export interface AnswerEntry {
  readonly kind: 'answer';
  readonly key: string;
  readonly isRefusal: boolean;
  /** JSON of a StoredAnswer. */
  readonly text: string;
}

/** The code of a step has failed `attempts` times since `at`, and runs again at `until`. */
export interface RetryEntry {
  readonly kind: 'retry';
  readonly step: string;
  readonly attempts: number;
  /** Rate-limit responses that did not count as failures. */
  readonly rateLimited?: number;
  readonly at: number;
  readonly until: number;
  /** Why the run failed. This is only for display. */
  readonly error?: Pick<ErrorRecord, 'code' | 'message'>;
}

/** A node of a graph has begun or ended. This is only for display: a graph resumes from its own checkpoints. */
export interface NodeEntry {
  readonly kind: 'node';
  /** LangGraph's namespace of this run of the node: `<node>:<id>`, after those of the enclosing nodes and a '|'. */
  readonly run: string;
  readonly at: number;
  /** 'interrupted': the node runs again when the graph resumes. */
  readonly end?: 'completed' | 'interrupted' | 'failed';
  readonly error?: Pick<ErrorRecord, 'code' | 'message'>;
}

/** An attempt whose code has thrown, and how often its task had died before. */
export interface FailingAttempt {
  readonly attempt: number;
  readonly deaths: number;
}

interface KeepsPlaces {
  /** When these steps end again, they have the places of their first ends in the order of completions. */
  readonly keepsPlaces?: true;
}

export type Entry =
  | StepEntry
  | WaitEntry
  | MessageEntry
  | AnswerEntry
  | NodeEntry
  | FinalEntry
  | RetryEntry
  /** An operator has ended a pause. */
  | { readonly kind: 'resume' }
  /** Format 1: when a wait ends, under a key such as '#sleep:<name>'. */
  | { readonly kind: 'begun'; readonly name: string; readonly output: unknown }
  /** The steps in `names` were undone, and are invalidated. With `error`: the compensation failed. */
  | ({ readonly kind: 'undo'; readonly names: readonly string[]; readonly error?: ErrorRecord } & KeepsPlaces)
  /** Repeated steps that have not ended come after this place at the earliest. */
  | { readonly kind: 'overtake'; readonly place: number }
  /**
   * These steps run again, since they failed or were interrupted. `keepsKeys`: their code keeps its idempotency key;
   * entries of the first release lack this field. `renewsTasks`: a step whose task completed gets a new task.
   */
  | (KeepsPlaces & {
      readonly kind: 'repeat';
      readonly names: readonly string[];
      readonly keepsKeys?: true;
      readonly renewsTasks?: true;
      /** They are Compensation.outdated. */
      readonly outdated?: true;
      /** The state without the changes of these steps. */
      readonly state?: StateData;
      /** They run again because this attempt is about to be settled as failed. */
      readonly after?: FailingAttempt;
      /** They are the steps of the original after the point of a fork. The timeline omits this entry. */
      readonly isOfFork?: true;
      /** With `isOfFork`: see Progress.inheritedCalls. */
      readonly calls?: Readonly<Record<string, string>> | undefined;
    })
  /** The attempt of the last `repeat` with `after` was not settled as failed, so that entry is revoked. */
  | { readonly kind: 'reinstate' }
  /** Invalidates all steps after the entry `to`. */
  | {
      readonly kind: 'restore';
      readonly name: string;
      readonly to: number;
      /** Steps that begin after it get new tasks, including those that were in progress. */
      readonly renews?: true;
      /** Events that are invalidated, and may be sent again. */
      readonly events?: readonly string[];
      /** The entries before it were copied from this workflow. */
      readonly fork_of?: string;
      readonly agent: string;
      readonly state: StateData;
    }
  | {
      readonly kind: 'checkpoint' | 'change';
      readonly name?: string;
      readonly agent: string;
      readonly state: StateData;
    };

/** An entry with its position in the history, from 1. `place`: see placeOf(). */
export type Numbered<T> = T & { readonly number: number; readonly place?: number };

/** The steps that have ended, by name. */
export type Ends = ReadonlyMap<string, Numbered<StepEntry>>;

/** The position at which the code sees a completion. For a repeated step it is earlier than that of its entry. */
export const placeOf = ({ number, place }: Numbered<object>): number => place ?? number;

/** Sorts completions into the order in which the code sees them. */
export const byPlace = (a: Numbered<object>, b: Numbered<object>): number =>
  placeOf(a) - placeOf(b) || a.number - b.number;

/** Steps with such a name belong to `context`. The timeline does not show them. */
export const isInternal = (name: string): boolean => name.startsWith('#');

/** The name of the step that ends the section which a lock step begins. */
export const unlockStepOf = (lockStep: string): string => `#un${lockStep.slice(1)}`;
