// The history of a simulation: everything that happened, in the order in which the store executed it. It is plain data.
// check.ts checks it, failure-text.ts prints it, and its digest shows whether two simulations were identical.
import { createHash } from 'node:crypto';
import type { FailureRule } from '../../../core/tasks/contract.js';

/** `at`: ms since the simulation began. `by`: the process. */
interface BaseEntry {
  readonly at: number;
  readonly by: string;
}

/** One thing that happened in a simulation. `what` is its kind, `at` its time and `by` its process. */
export type Entry =
  /** A fault was injected. */
  | (BaseEntry & { readonly what: 'fault'; readonly text: string })
  /** An operation of the workload began. */
  | (BaseEntry & { readonly what: 'asked'; readonly operation: string; readonly text: string })
  /** An operation ended. `code`: its error. `tasks`: the ids of accepted tasks. */
  | (BaseEntry & {
      readonly what: 'answered';
      readonly operation: string;
      readonly code?: string;
      readonly tasks?: readonly string[];
    })
  /** A task was stored. `operation` submitted it, directly or through other tasks. */
  | (BaseEntry & {
      readonly what: 'stored';
      readonly task: string;
      readonly operation: string;
      readonly after: readonly { readonly task: string; readonly rule: FailureRule }[];
      readonly maxAttempts: number;
      readonly deadlineAt?: number;
      readonly state: string;
      /** It was stored from its message, since the store had no record of it. */
      readonly adopted: boolean;
      /** The key of its limit, and whether a schedule submitted it. */
      readonly limit?: string;
      readonly scheduled?: true;
    })
  /** A limit was set or cleared. `most` is the maximum number of running tasks. */
  | (BaseEntry & { readonly what: 'limit'; readonly key: string; readonly most?: number })
  /** A running task has lent its slots at exactly these limits. */
  | (BaseEntry & { readonly what: 'lent'; readonly task: string; readonly keys: readonly string[] })
  /** A schedule was stored, changed, or handled when it was due. `moment`: the time it was due. */
  | (BaseEntry & {
      readonly what: 'scheduled';
      readonly name: string;
      readonly outcome: string;
      readonly moment?: number;
      readonly everyMs?: number;
      readonly nextAt?: number;
      /** Its counters, and the number of due occurrences that wait. */
      readonly fired: number;
      readonly skipped: number;
      readonly queued: number;
    })
  /** A process got or renewed the right to probe a circuit breaker ('probe'), and ended the probe ('probed'). */
  | (BaseEntry & {
      readonly what: 'probe';
      readonly breaker: string;
      readonly holder: string;
      readonly leaseMs: number;
    })
  | (BaseEntry & { readonly what: 'probed'; readonly breaker: string; readonly holder: string })
  /** A task changed its state. */
  | (BaseEntry & {
      readonly what: 'moved';
      readonly task: string;
      readonly from: string;
      readonly to: string;
      readonly attempt: number;
      readonly token: number;
      readonly failed: number;
      readonly lost: number;
      readonly holder: string;
      /** Why it ended. */
      readonly reason?: string;
      readonly command: string;
    })
  /** A settlement reached the store. */
  | (BaseEntry & {
      readonly what: 'settled';
      readonly task: string;
      readonly token: number;
      readonly verdict: string;
      readonly outcome: string;
    })
  /** A handler was called. */
  | (BaseEntry & {
      readonly what: 'handled';
      readonly task: string;
      readonly attempt: number;
      readonly token: number;
    })
  /** A client learned how a task or a run ended. */
  | (BaseEntry & {
      readonly what: 'told';
      readonly task?: string;
      readonly run?: string;
      readonly status: string;
    })
  /** The store lost its latest data: everything since then is undone. */
  | (BaseEntry & {
      readonly what: 'rewound';
      readonly byMs: number;
      /** Tasks that are lost. */
      readonly gone: readonly string[];
      /** Tasks that are in an earlier state again. */
      readonly back: readonly { readonly task: string; readonly state: string; readonly token: number }[];
    });

export type What = Entry['what'];
export type EntryOf<W extends What> = Extract<Entry, { what: W }>;

export interface History {
  /** Everything that happened, in order. */
  readonly entries: readonly Entry[];
  /** Unexpected leftovers in the store and queues at the end, each with its location and count. */
  readonly residue: readonly string[];
  /** The id of each dead letter, or of its task. */
  readonly letters: readonly string[];
  /** The clients' waits that are still pending at the end. */
  readonly waiting: readonly string[];
}

/** A digest of the history, to compare two simulations. */
export function digestOf(history: History): string {
  const hash = createHash('sha256');
  for (const entry of history.entries) hash.update(`${JSON.stringify(entry)}\n`);
  hash.update(JSON.stringify([history.residue, history.waiting, history.letters]));
  return hash.digest('hex');
}
