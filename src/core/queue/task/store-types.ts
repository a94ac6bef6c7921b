// The results that several parts of the task store share.

import type { StoredLevel } from '../../../base/defaults.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { Decision } from '../../journal/decisions.js';
import type { FinalState, TaskReason } from '../../tasks/contract.js';
import type { Untrusted } from './untrusted/contract.js';

/** A ready task, with everything needed to publish its message. */
export interface ReadyTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: PriorityClass;
  readonly attempt: number;
  readonly body: string;
  readonly traceparent: string;
  readonly root: string;
  readonly hops: number;
  readonly assignedTo?: string;
  /** It waits in a pick list, and needs no message. `body` may then be empty. */
  readonly isListed?: boolean;
  /** It has left its list for the inbox of the bus-only agent `assignedTo`, although others may run it too. */
  readonly isHandedOver?: boolean;
  /**
   * The number of earlier deaths. The message carries it, so that a message from before the last redrive is not run.
   */
  readonly deaths?: number;
  /** RabbitMQ has an unclaimed message for this attempt, from the task's publisher or from before a pause. */
  readonly hasMessage?: boolean;
  /** The request for a reply that the task keeps. */
  readonly reply?: string;
  /** Set if the task is already assigned, and so gets no message in a queue. */
  readonly assigned?: Assignment;
  /** The store has sent the task to its agent. 'unheard': that agent was not connected. Unset: the agent is the caller. */
  readonly delivery?: 'sent' | 'unheard';
}

export type AssignedTask = ReadyTask & { readonly assigned: Assignment };

/** An attempt granted to an agent with a free slot, without a claim. */
export interface Assignment {
  /** The agent's instance. */
  readonly holder: string;
  readonly grant: Grant;
}

/** The right to run one attempt of a task. */
export interface Grant {
  readonly id: string;
  readonly attempt: number;
  /**
   * A fencing token that increases with each attempt, except one that continues cached code. The store rejects changes
   * that carry an older token.
   */
  readonly token: number;
  /** The number of failed attempts so far, and the number of attempts allowed. */
  readonly failedAttempts: number;
  readonly maxAttempts: number;
  /** Further attempts have failed in an outage, and do not count. */
  readonly hasMetOutage?: true;
  /** The time since its submission, if an earlier attempt was suspended. */
  readonly ageMs?: number;
  readonly waitedMs: number;
  /** Unix ms. May differ from the message, because a redrive removes an expired deadline. */
  readonly deadlineAt?: number;
  /** An earlier attempt may have stored chunks. */
  readonly emitted?: true;
  /** All limits of the task, if its capability declares some. Its message lists only its own. */
  readonly limits?: readonly string[];
  /** Read it with levelOfTask(). */
  readonly defaults?: StoredLevel | undefined;
  /** The mark of the task. A redelivered message may predate it. */
  readonly untrusted?: Untrusted | undefined;
}

export interface SettleAnswer {
  readonly outcome: 'settled' | 'stale' | 'unknown';
  /** The dependents that became ready. The caller must dispatch them. */
  readonly ready: readonly ReadyTask[];
  /** For a task that will be retried: the time until it is due. */
  readonly retryInMs?: number;
  /** A manager publishes the event of the task's end. */
  readonly isAnnounced?: true;
  /** The result was late, or the retry would have been, so the task is dead instead. */
  readonly late?: true;
  /** The dependents that also ended, according to their failure rules or as an operator has decided. */
  readonly ended: readonly {
    readonly isAnnounced?: true;
    readonly id: string;
    readonly capability: string;
    readonly state: FinalState;
    readonly reason: TaskReason;
  }[];
  /** More dependents must be released: call release(). */
  readonly more: boolean;
}

export interface ApprovalAnswer {
  /** The key of one approval that the handler is waiting for. Default: all pending approvals. */
  readonly key?: string | undefined;
  /**
   * If true, context.approval() resolves to false. For a task that needs approval to start, the result is
   * 'not_waiting': cancel it instead.
   */
  readonly refuse?: boolean;
  /** A comment, stored with the task if its handler requested the approval. */
  readonly note?: string | undefined;
  /** The approver. */
  readonly by?: string | undefined;
  /** An agent cannot answer the approval that admits an untrusted task. */
  readonly isByAgent?: boolean | undefined;
  /** JSON data for the handler. */
  readonly data?: unknown;
  /** What the approver was shown. An approval with a different question or risk is left unanswered. */
  readonly question?: string | undefined;
  readonly risk?: number | undefined;
  /** Recorded for the journal, once for each approval that this call answers. */
  readonly decision?: Decision | undefined;
}
