// The entries of a history, and the state that results from reading them in order. A history is append-only.
//
// Times in entries are Unix times in ms by the clock of the task store, so that they are comparable with the end times
// of tasks and votes.

import type { ErrorRecord } from '../../../base/errors/record.js';
import { extended } from '../../../base/extended.js';
import { APPROVAL, EVENT } from '../../queue/tasks/rules/reserved-keys.js';
import type { Untrusted } from '../../queue/tasks/untrusted/contract.js';
import type { ValueRef } from '../../queue/values/contract.js';
import type { RecordedDecision, StateData, StepKind, StepRole } from './contract.js';
import { type Follower, Followers, hasResult } from './followers.js';
import type { Mismatch } from './mismatch.js';
import type { Reading } from './reading.js';
import { impliedRole } from './release-0.2/implied-role.js';
import type { SavedFiles } from './saved-files.js';
import { StepOwners } from './step-owners.js';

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

/** A value as JSON, and the paths of its parts that JSON cannot represent, with their types. */
export interface EncodedValue {
  readonly output?: unknown;
  readonly types?: readonly TypedPart[];
}

/** The type 'fields' is an object with undefined fields, which `output` lacks. `names`: all its fields, in order. */
export type TypedPart = readonly [path: readonly (string | number)[], type: string, names?: readonly string[]];

/** A step that ended. Its position in the history is the order in which the code sees it. */
export interface StepEntry extends EncodedValue {
  readonly kind: StepKind;
  readonly name: string;
  /** Read it through Progress.roleOf(). */
  readonly role?: StepRole;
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
  readonly asked?: Asked;
  readonly decision?: RecordedDecision;
  /** What the step's schema has made of the approver's data, or of the caller's answer. */
  readonly reading?: Reading;
  /** See Progress.untrusted. Any entry that an attempt writes may have it. */
  readonly untrusted?: Untrusted | undefined;
}

export type TimedEnd = StepEntry & { readonly at: number };

/**
 * A step has begun to wait, or code that records its start has begun to run. It has `step` rather than `name`, because
 * readers of format 1 take an entry of an unknown kind for the end of the step that it names.
 */
export interface WaitEntry {
  readonly kind: 'wait';
  readonly step: string;
  readonly for: StepKind;
  readonly role?: StepRole;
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
  /** The code of another step began it. */
  readonly nested?: true;
  /** Its code has ended like this, and waits for its position behind earlier completions. It does not run again. */
  readonly ended?: TimedEnd | undefined;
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

/** flow.patched() was true for the first time, after `skips` calls that were false. */
export interface Patch {
  readonly name: string;
  readonly capability: string;
  readonly skips: number;
}

/**
 * The code has acted on the failures of `steps`, so they are not repeated. It carries other notes too, since earlier
 * releases would take an entry of a new kind for the end of a step.
 */
export interface FinalEntry {
  readonly kind: 'final';
  readonly steps: readonly string[];
  /** Another workflow continues the history from here (step-owners.ts). */
  readonly holder?: string;
  /** The task has been offered to another capability, so the history may have the steps of other code. */
  readonly handsOff?: true;
  readonly patch?: Patch;
  /** They have been reported. */
  readonly mismatches?: readonly Mismatch[];
  /** A strict workflow is held before this step. */
  readonly heldAt?: string;
  /** The step whose end has this position was undone. Recorded only in PostgreSQL, which outlasts the compensation task. */
  readonly undid?: number;
  /** An instance has begun the code of an `undo`. null: that code has stopped. Recorded only in PostgreSQL. */
  readonly undoing?: RunningUndo | null;
  /** The code of these tool calls has stopped without a result after its task had ended. */
  readonly halted?: readonly string[];
  /** Replaces Progress.abandoned. */
  readonly abandoned?: readonly string[];
  /** By key: a Reading of the input, or the reading of any value in the form of the HTTP agent that has sent it. */
  readonly readings?: Readonly<Record<string, unknown>>;
  /** The replay of a compensated workflow begins. See followers.ts. */
  readonly followers?: readonly Follower[];
  /** The replay with the input that was edited in this dead letter begins. The steps in `renews` get new keys. */
  readonly edit?: { readonly letter: string; readonly renews: readonly string[] };
  /** The workflow has the option renewKeys, so the steps after an undone one run again even if it had no result. */
  readonly renewsKeys?: true;
  /** An approval is requested again, since its data was invalid. */
  readonly rejected?: { readonly step: string; readonly why: string };
}

export interface RunningUndo {
  readonly instance: string;
  /** When its attempt began, by the clock of the task store. */
  readonly since: number;
  /** For an HTTP agent: the token of that attempt, the agent's name for the step, and the position of the step's end. */
  readonly call?: { readonly token: number; readonly name: string; readonly end: number };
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
      /** They are Progress.outdated. */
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

/** The position at which the code sees a completion. For a repeated step it is earlier than that of its entry. */
export const placeOf = ({ number, place }: Numbered<object>): number => place ?? number;

/** Sorts completions into the order in which the code sees them. */
export const byPlace = (a: Numbered<object>, b: Numbered<object>): number =>
  placeOf(a) - placeOf(b) || a.number - b.number;

/** Steps with such a name belong to `context`. The timeline does not show them. */
export const isInternal = (name: string): boolean => name.startsWith('#');

/** The name of the step that ends the section which a lock step begins. */
export const unlockStepOf = (lockStep: string): string => `#un${lockStep.slice(1)}`;

/** The steps that the code is expected to reach again. */
export type Replayed = Pick<Progress, 'steps' | 'waits'>;

/** The current state of a history. */
export class Progress {
  /** Steps that ended, by name, in the order of the history. */
  readonly steps = new Map<string, Numbered<StepEntry>>();
  /** Steps that have begun and not ended, by name. */
  readonly waits = new Map<string, Numbered<WaitEntry>>();
  /** The latest retry of each step that has not ended, by name. */
  readonly retries = new Map<string, RetryEntry>();
  /** Steps that are repeated and have not ended again, by name: their places, and when they began the first time. */
  readonly places = new Map<string, { readonly place: number; readonly beganAt: number }>();
  /** By step that was repeated although it had a result: those ends, the first one first. */
  readonly earlierEnds = new Map<string, Numbered<StepEntry>[]>();
  /** By name. */
  readonly events = new Map<string, Numbered<MessageEntry>>();
  /** The latest decision on each approval, by key. */
  readonly answers = new Map<string, Numbered<AnswerEntry>>();
  /** The targets of `events` and `answers`, such as '#event:paid', in the order of their arrival. It only grows. */
  readonly arrivals: string[] = [];
  /** Format 1: the saved values of steps in progress, by key. */
  readonly begun = new Map<string, Numbered<{ readonly output: unknown }>>();
  /** The tasks of steps that failed and run again, by the name of the step. */
  readonly failedTasks = new Map<string, string>();
  /** Approvals that have been requested before, by key. */
  readonly requested = new Set<string>();
  /** By step: its latest start with an `identity`, even if the step has ended or has been dropped since. */
  readonly starts = new Map<string, Numbered<WaitEntry>>();
  readonly owners = new StepOwners();
  /** Whether the task may have been handed off. */
  isShared = false;
  patches: readonly Numbered<Patch>[] = [];
  /** By step. */
  readonly mismatches = new Map<string, Mismatch['kind']>();
  /** The step before which the workflow is held, until any step ends. */
  heldAt: string | undefined;
  /** Approvals that were requested again with another question after they had ended: their first places. */
  readonly askedAgain = new Map<string, number>();
  /** How many times steps were undone. */
  undone = 0;
  /** See FinalEntry.undid. */
  readonly undoneEnds = new Set<number>();
  /** See FinalEntry.undoing. */
  runningUndo: RunningUndo | undefined;
  /** See FinalEntry.halted. */
  readonly halted = new Set<string>();
  /** The tasks of steps without a result that the code may have done without, since it then failed for another reason. */
  abandoned: readonly string[] = [];
  /** The position of the last `undo` entry. */
  undoneAt = 0;
  /** The steps that were undone the last time. */
  lastUndone: readonly string[] = [];
  /**
   * The steps that may have used the result of an undone step, since they began after it had ended. A replay discards
   * them. Empty once the workflow has continued.
   */
  outdated: readonly string[] = [];
  /** Whether steps were undone, and no replay has begun since. */
  awaitsReplay = false;
  readonly followers = new Followers();
  /** See FinalEntry.renewsKeys. */
  renewsKeys = false;
  /** The dead letter of the last FinalEntry.edit. */
  editedIn: string | undefined;
  /** By approval that has not ended: why its last data was rejected. */
  readonly rejections = new Map<string, string>();
  /** See FinalEntry.readings. */
  readonly readings = new Map<string, unknown>();
  /** When an operator last restored an earlier step or ended a pause, by the clock of the history's store. */
  continuedAt = 0;
  /** When a step last succeeded. A wait counts when it is stored, which may be long after it ended. */
  advancedAt = 0;
  /** When a step last succeeded or a wait began. 0 if a step has failed since then. */
  progressedAt = 0;
  /** Whether the workflow has ever asked for a lock of its own. */
  hasLocks = false;
  /** The mark of the task. The history has a copy, since it may outlast the task store. */
  untrusted: Untrusted | undefined;
  /** For a fork: the records of the calls that its original made through `context.client` before the point, by key. */
  inheritedCalls: Readonly<Record<string, string>> = {};
  /** How many entries were read. */
  length = 0;
  /** The position of the last `wait` entry. */
  lastWaitAt = 0;
  #completions: Numbered<StepEntry>[] | undefined;
  /** By step: how many times it was dropped. Each new run of the step gets a new task. */
  readonly #dropped = new Map<string, number>();
  /**
   * By step: how many times it was dropped without having failed. Code that fails and runs again keeps its idempotency
   * key.
   */
  readonly #renewed = new Map<string, number>();
  /** The code and votes that had ended when they were dropped, and have kept their keys. */
  readonly #keptKeys = new Set<string>();
  readonly #roles = new Map<string, StepRole>();
  readonly #mayBeOutdated = new Set<string>();
  /** The steps whose result was discarded as unusable. */
  readonly #discarded = new Set<string>();
  /** By step: how many times it was undone. */
  readonly #undos = new Map<string, number>();
  /** When a step that has ended again began the first time. */
  readonly #firstBeganAt = new Map<string, number>();
  /** The number of restores. Tasks that begin after a restore are new tasks. */
  #restores = 0;
  /**
   * The number of restores that dropped finished steps. After any other restore, code in progress keeps its idempotency
   * key.
   */
  #restoresThatDropped = 0;
  /** The waits of sleeps that ended. A restore to a position between the two resumes the timer. */
  readonly #timers = new Map<string, Numbered<WaitEntry>>();
  readonly #final = new Set<string>();
  /** By the names of the steps that begin and end a section: its lock step. */
  readonly #locks = new Map<string, string>();
  /** Includes every lock step whose section has not ended well. */
  readonly #openSections = new Set<string>();
  readonly #posted = new Map<number, Numbered<MessageEntry>>();
  /** By inbox: the messages that no step has consumed, by position. */
  readonly #unread = new Map<string, Map<number, Numbered<MessageEntry>>>();
  /** The last `repeat` with `after`, until one of its steps changes or steps are restored or undone. */
  #revocable: { readonly after: FailingAttempt; readonly names: Set<string>; readonly revoke: () => void } | undefined;

  /** Reads the next entry. `storedAt`: when the store appended it. Returns it if it is the end of a step. */
  add(entry: Entry, storedAt = 0): Numbered<StepEntry> | undefined {
    this.length += 1;
    const number = this.length;
    // A message marks the task only once a step has received it.
    if (entry.kind !== 'message' && 'untrusted' in entry) this.untrusted ??= entry.untrusted;
    switch (entry.kind) {
      case 'wait':
        this.#continues();
        this.followers.delete(entry.step);
        this.#changes(entry.step);
        this.lastWaitAt = number;
        if (this.steps.delete(entry.step)) this.#completions = undefined;
        this.halted.delete(entry.step);
        this.waits.set(entry.step, extended(entry, { number }));
        this.owners.add(entry.step, entry.for);
        if (entry.role !== undefined) this.#roles.set(entry.step, entry.role);
        if (entry.identity !== undefined) this.starts.set(entry.step, this.waits.get(entry.step)!);
        if (entry.for !== 'step') this.progressedAt = Math.max(entry.at, storedAt);
        if (entry.for === 'approval') this.requested.add(entry.target!);
        if (entry.for === 'lock') this.hasLocks = true;
        return undefined;
      case 'message':
        this.#receive({ ...entry, number });
        return undefined;
      case 'answer':
        this.answers.set(entry.key, { ...entry, number });
        this.arrivals.push(`${APPROVAL}:${entry.key}`);
        return undefined;
      case 'final':
        this.#note(entry, number);
        return undefined;
      case 'begun':
        this.begun.set(entry.name, { output: entry.output, number });
        return undefined;
      case 'repeat': {
        const { after, names } = entry;
        const revocable = after && { after, names: new Set(names), revoke: this.#save(names) };
        for (const name of entry.names) {
          const { kind, task, output_blob, output = output_blob } = this.steps.get(name) ?? {};
          if (kind === 'step' || kind === 'vote') this.#keptKeys.add(name);
          if (entry.keepsKeys && !entry.outdated && this.steps.has(name) && this.steps.get(name)!.error === undefined)
            this.#discarded.add(name);
          if (entry.keepsPlaces) this.#keepPlace(name);
          const end = this.#keepEnd(name);
          const first =
            end?.kind === 'approval' && !entry.keepsPlaces ? (this.askedAgain.get(name) ?? placeOf(end)) : undefined;
          this.#drop(name, entry.keepsKeys === true);
          if (first !== undefined) this.askedAgain.set(name, first);
          if (task !== undefined && !(entry.renewsTasks && output !== undefined)) this.failedTasks.set(name, task);
        }
        if (entry.outdated) this.#continues();
        if (entry.calls !== undefined) this.inheritedCalls = entry.calls;
        if (revocable !== undefined) this.#revocable = revocable;
        return undefined;
      }
      case 'reinstate':
        this.#completions = undefined;
        this.#revocable?.revoke();
        this.#revocable = undefined;
        return undefined;
      case 'undo':
        this.#revocable = undefined;
        this.undone += 1;
        this.undoneAt = number;
        this.awaitsReplay = true;
        this.lastUndone = entry.names;
        this.outdated = [...new Set([...this.outdated, ...this.#dependentsOf(entry.names)])];
        for (const name of [...(this.hasLocks ? this.#sectionsAround(entry.names) : []), ...entry.names]) {
          if (entry.keepsPlaces) this.#keepPlace(name);
          this.#keepEnd(name);
          this.#undos.set(name, this.timesUndone(name) + 1);
          this.#drop(name);
        }
        return undefined;
      case 'overtake':
        for (const [name, { place, beganAt }] of this.places)
          this.places.set(name, { place: Math.max(place, entry.place), beganAt });
        return undefined;
      case 'restore':
        this.#completions = undefined;
        this.#revocable = undefined;
        this.#restore(entry);
        this.continuedAt = storedAt;
        return undefined;
      case 'resume':
        this.continuedAt = storedAt;
        return undefined;
      case 'retry':
        this.followers.delete(entry.step);
        this.#changes(entry.step);
        this.waits.delete(entry.step);
        this.retries.set(entry.step, entry);
        this.owners.add(entry.step, 'step');
        this.progressedAt = 0;
        return undefined;
      case 'node':
      case 'checkpoint':
      case 'change':
        return undefined;
      default:
        if (this.isAdvance(entry)) this.advancedAt = Math.max(entry.at ?? 0, storedAt);
        this.progressedAt = entry.error === undefined ? this.advancedAt : 0;
        this.#continues();
        this.followers.onEnded(entry, this.earlierEnds.get(entry.name));
        // In format 1, a receiver may have used the step already.
        if (entry.at !== undefined) this.owners.add(entry.name, entry.kind);
        if (entry.role !== undefined) this.#roles.set(entry.name, entry.role);
        return this.#end({ number, ...entry });
    }
  }

  /**
   * The ends that a replay of the code reaches, in the order in which it gets them. The array only grows: any other
   * change, and the drop of a wait, replaces it.
   */
  get completions(): readonly Numbered<StepEntry>[] {
    this.#completions ??= [...this.steps.values()].filter(({ within }) => within === undefined).sort(byPlace);
    return this.#completions;
  }

  /** The lock steps whose sections are in progress or have failed, in the order of the history. */
  get sections(): Numbered<StepEntry>[] {
    for (const name of this.#openSections) {
      const unlock = this.steps.get(unlockStepOf(name));
      if (this.steps.get(name)?.error !== undefined || (unlock && unlock.error === undefined))
        this.#openSections.delete(name);
    }
    return [...this.#openSections].flatMap((name) => this.steps.get(name) ?? []).sort((a, b) => a.number - b.number);
  }

  /** Whether a compensation has undone a step, and has not finished. */
  get isUndoing(): boolean {
    return [...this.steps.values()].some(({ number }) => this.undoneEnds.has(number));
  }

  /** The attempt whose failed steps an entry 'reinstate' would bring back. */
  get failingAttempt(): FailingAttempt | undefined {
    return this.#revocable?.after;
  }

  /** The messages of an inbox that no step has consumed, in order. */
  unread(inbox: string): IterableIterator<Numbered<MessageEntry>> {
    return (this.#unread.get(inbox) ?? new Map()).values();
  }

  /** How many messages no step has consumed. */
  get unreadCount(): number {
    return [...this.#unread.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** The number of the task that runs a step now, from 1. A task that failed has ended, so a repeat needs another. */
  taskNumber(name: string): number {
    return (this.#dropped.get(name) ?? 0) + 1 + this.#restores;
  }

  /** The same for other effects, which keep their number until they are undone or restored. */
  effectNumber(name: string): number {
    return (this.#renewed.get(name) ?? 0) + 1 + this.#restoresThatDropped;
  }

  roleOf(name: string): StepRole {
    return this.#roles.get(name) ?? impliedRole(name);
  }

  timesUndone(name: string): number {
    return this.#undos.get(name) ?? 0;
  }

  /** Whether an earlier end of this step was dropped. */
  isRepeated(name: string): boolean {
    return this.#dropped.has(name);
  }

  /** Whether a model call or tool call has been kept although it followed an undone step. */
  mayBeOutdated(name: string): boolean {
    return this.#mayBeOutdated.has(name);
  }

  /** A step that only replaces its discarded result is no progress, or its attempts would have no limit. */
  isAdvance({ name, error }: StepEntry): boolean {
    return error === undefined && !this.#discarded.has(name);
  }

  /** Whether a step has ever begun, as far as the history shows. */
  knows(name: string): boolean {
    return this.steps.has(name) || this.waits.has(name) || this.retries.has(name) || this.isRepeated(name);
  }

  /** The steps that it knows, and that have not ended. */
  unfinished(): string[] {
    return [...this.waits.keys(), ...this.retries.keys(), ...this.#dropped.keys()].filter(
      (name) => !this.steps.has(name),
    );
  }

  /** The application's steps that would begin again with the idempotency key of a run that has finished or failed. */
  reusingKeys(): string[] {
    return [...new Set([...this.#keptKeys, ...this.retries.keys()])].filter(
      (name) => !this.steps.has(name) && !this.waits.has(name) && this.isOfApplication(name),
    );
  }

  /** False for the steps of `context` and of libraries. */
  isOfApplication(name: string): boolean {
    return !isInternal(name) && this.roleOf(name) === 'application';
  }

  /** Whether the code has acted on the failure of a step. Format 1 keeps only such failures. */
  isFinal(name: string): boolean {
    return this.#final.has(name) || this.steps.get(name)?.at === undefined;
  }

  /** The steps that have been declared final, in that order. */
  get finalSteps(): Iterable<string> {
    return this.#final;
  }

  /** The steps whose ends the code sees after an entry. */
  after(entry: number): Numbered<StepEntry>[] {
    const point = this.pointAt(entry);
    return [...this.steps.values()].filter((step) => byPlace(step, point) > 0);
  }

  /** An entry with its place, if it is the end of a repeated step. */
  pointAt(entry: number): Numbered<object> {
    return [...this.steps.values()].find(({ number }) => number === entry) ?? { number: entry };
  }

  #continues(): void {
    this.outdated = [];
    this.awaitsReplay = false;
  }

  #note(entry: FinalEntry, number: number): void {
    const { steps, holder, handsOff, patch, mismatches = [], heldAt, undid, undoing, halted = [], abandoned } = entry;
    for (const [key, reading] of Object.entries(entry.readings ?? {})) this.readings.set(key, reading);
    if (entry.followers !== undefined) {
      this.followers.add(entry.followers);
      this.awaitsReplay = false;
    }
    this.renewsKeys ||= entry.renewsKeys === true;
    if (entry.edit !== undefined) {
      this.editedIn = entry.edit.letter;
      this.followers.onEdited(entry.edit.renews);
    }
    if (entry.rejected !== undefined) this.rejections.set(entry.rejected.step, entry.rejected.why);
    for (const name of halted) this.halted.add(name);
    if (undid !== undefined) this.undoneEnds.add(undid);
    if (undid !== undefined || undoing !== undefined) this.runningUndo = undoing ?? undefined;
    for (const name of steps) this.#final.add(name);
    if (holder !== undefined) this.owners.passTo(holder);
    this.isShared ||= holder !== undefined || handsOff === true;
    if (patch !== undefined) this.patches = [...this.patches, { ...patch, number }];
    for (const { step, kind } of mismatches) this.mismatches.set(step, kind);
    this.heldAt = heldAt ?? this.heldAt;
    this.abandoned = abandoned ?? this.abandoned;
  }

  /** Returns the end of a step that is about to be dropped, if it has a result. */
  #keepEnd(name: string): Numbered<StepEntry> | undefined {
    const step = this.steps.get(name);
    if (step === undefined || step.error !== undefined) return undefined;
    this.earlierEnds.set(name, [...(this.earlierEnds.get(name) ?? []), step]);
    return step;
  }

  #keepPlace(name: string): void {
    const step = this.steps.get(name);
    if (step?.at === undefined) return;
    const beganAt = (step.place !== undefined && this.#firstBeganAt.get(name)) || step.at - (step.ms ?? 0);
    this.#firstBeganAt.set(name, beganAt);
    this.places.set(name, { place: placeOf(step), beganAt });
  }

  #end(entry: Numbered<StepEntry>): Numbered<StepEntry> {
    const place = (this.places.get(entry.within ?? entry.name) ?? this.places.get(entry.name))?.place;
    const step = place === undefined ? entry : { ...entry, place };
    this.places.delete(step.name);
    if (step.kind === 'lock') this.#locks.set(step.name, step.name).set(unlockStepOf(step.name), step.name);
    this.#changes(step.name);
    this.heldAt = undefined;
    const wait = this.waits.get(step.name);
    if (wait?.for === 'sleep') this.#timers.set(step.name, wait);
    this.waits.delete(step.name);
    this.retries.delete(step.name);
    this.rejections.delete(step.name);
    if (this.steps.delete(step.name) || place !== undefined) this.#completions = undefined;
    if (step.within === undefined) this.#completions?.push(step);
    this.steps.set(step.name, step);
    const message = this.#posted.get(step.message ?? 0);
    if (message !== undefined) this.#unread.get(message.topic)!.delete(message.number);
    return step;
  }

  #receive(message: Numbered<MessageEntry>): void {
    if (message.to === 'event') {
      if (!this.events.has(message.topic)) this.events.set(message.topic, message);
      this.arrivals.push(`${EVENT}:${message.topic}`);
      return;
    }
    this.#posted.set(message.number, message);
    const unread = this.#unread.get(message.topic) ?? new Map();
    this.#unread.set(message.topic, unread.set(message.number, message));
  }

  #restore({ to, renews, events = [] }: Extract<Entry, { kind: 'restore' }>): void {
    const dropped = this.after(to);
    const last = placeOf(this.pointAt(to));
    if (renews) {
      this.#restores += 1;
      this.failedTasks.clear();
      if (dropped.length > 0) this.#restoresThatDropped += 1;
    }
    const timers = [...this.waits.values(), ...dropped.flatMap(({ name }) => this.#timers.get(name) ?? [])];
    for (const { name } of dropped) this.#drop(name);
    for (const [name, [first]] of this.earlierEnds) if (placeOf(first!) > last) this.earlierEnds.delete(name);
    this.waits.clear();
    this.retries.clear();
    for (const [name, { place }] of this.places) if (place > last) this.places.delete(name);
    for (const wait of timers) if (wait.for === 'sleep' && wait.number <= last) this.waits.set(wait.step, wait);
    for (const [key, { number }] of this.begun) if (number > to) this.begun.delete(key);
    for (const name of events) this.events.delete(name);
    this.patches = this.patches.filter(({ number }) => number <= to);
    // The dropped steps receive their messages again.
    const returned = dropped.flatMap(({ message }) => this.#posted.get(message ?? 0) ?? []);
    for (const topic of new Set(returned.map((message) => message.topic))) {
      const all = [...returned.filter((message) => message.topic === topic), ...this.unread(topic)];
      this.#unread.set(topic, new Map(all.sort((a, b) => a.number - b.number).map((each) => [each.number, each])));
    }
  }

  /**
   * Only work depends on a result. Events, timers and decisions are facts, the keys of `context` steps name one effect
   * for the whole task, and the request of a model call shows what it depends on.
   */
  #dependentsOf(undone: readonly string[]): string[] {
    const names = new Set(undone);
    const ends = undone.flatMap((name) => this.steps.get(name) ?? []);
    const [first] = ends.filter((end) => this.renewsKeys || hasResult(end)).sort(byPlace);
    if (first?.at === undefined) return [];
    const isLater = (beganAt: number, entry: Numbered<object>): boolean =>
      beganAt >= first.at! && byPlace(entry, first) > 0;
    const later: { name: string; kind: StepKind; within?: string | undefined }[] = [
      ...[...this.steps.values()].filter((step) => isLater((step.at ?? 0) - (step.ms ?? 0), step)),
      ...[...this.waits.values()].flatMap((wait) =>
        isLater(wait.at, wait) ? { name: wait.step, kind: wait.for } : [],
      ),
    ];
    const work: readonly StepKind[] = ['step', 'task', 'vote', 'update'];
    // The files that a tool has saved would replace those of the repeated step.
    const hadFiles = ends.some(({ files }) => files !== undefined);
    const isAiStep = (name: string): boolean => this.roleOf(name) !== 'application';
    const isKept = (name: string): boolean =>
      isInternal(name) || names.has(name) || (isAiStep(name) && !(hadFiles && this.steps.get(name)?.files));
    for (const { name } of later) if (isAiStep(name)) this.#mayBeOutdated.add(name);
    return later.flatMap(({ name, kind, within = '' }) =>
      work.includes(kind) && !isKept(name) && !isAiStep(within) ? name : [],
    );
  }

  /** Undone steps run again, and need their locks again. So do the sections that end after the first of them. */
  #sectionsAround(undone: readonly string[]): string[] {
    const first = undone.reduce((min, name) => Math.min(min, this.steps.get(name)?.number ?? min), Infinity);
    if (first === Infinity) return [];
    return [...this.steps.values()].flatMap(({ kind, name, error }) => {
      const end = this.steps.get(unlockStepOf(name))?.number ?? Infinity;
      return kind !== 'lock' || error !== undefined || end < first ? [] : [name, unlockStepOf(name)];
    });
  }

  /** Returns a function that reverses #drop() of these steps. */
  #save(names: readonly string[]): () => void {
    const { steps, waits, failedTasks, places } = this;
    const maps: Map<string, unknown>[] = [
      steps,
      waits,
      failedTasks,
      places,
      this.#timers,
      this.#dropped,
      this.#renewed,
    ];
    const saved = maps.flatMap((map) => names.map((name) => ({ map, name, value: map.get(name) })));
    const final = names.filter((name) => this.#final.has(name));
    return () => {
      for (const { map, name, value } of saved)
        if (value === undefined) map.delete(name);
        else map.set(name, value);
      for (const name of final) this.#final.add(name);
      sortByPosition(steps);
      sortByPosition(waits);
    };
  }

  #changes(name: string): void {
    if (this.#locks.has(name)) this.#openSections.add(this.#locks.get(name)!);
    if (this.#revocable?.names.has(name)) this.#revocable = undefined;
  }

  #drop(name: string, keepsKey = false): void {
    this.#changes(name);
    this.#completions = undefined;
    this.steps.delete(name);
    this.waits.delete(name);
    this.#timers.delete(name);
    this.#mayBeOutdated.delete(name);
    this.#final.delete(name);
    this.failedTasks.delete(name);
    this.mismatches.delete(name);
    this.askedAgain.delete(name);
    this.#dropped.set(name, (this.#dropped.get(name) ?? 0) + 1);
    if (keepsKey) return;
    this.#keptKeys.delete(name);
    this.#renewed.set(name, (this.#renewed.get(name) ?? 0) + 1);
    this.followers.delete(name);
  }
}

function sortByPosition<T>(map: Map<string, Numbered<T>>): void {
  const sorted = [...map].sort(([, a], [, b]) => a.number - b.number);
  map.clear();
  for (const [name, entry] of sorted) map.set(name, entry);
}
