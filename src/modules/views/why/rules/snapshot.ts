// The input and output of `muster task why`. ../read.ts collects the snapshot, and why.ts explains it.
// All data is as of `nowMs`, on the store's clock.

import { clip } from '../../../../base/clip.js';
import { redactText } from '../../../../base/telemetry/redact.js';
import { formatDuration } from '../../../../base/time/duration.js';
import type { BreakerState } from '../../../../core/policies/breakers/redis-store.js';
import type { StoredBudget } from '../../../../core/policies/budgets/store.js';
import type { LimitPlace, LimitState } from '../../../../core/policies/limits/store.js';
import type { LockState } from '../../../../core/policies/locks/store.js';
import type { Superseded } from '../../../../core/queue/dead-letters/contract.js';
import type { CancelMark } from '../../../../core/queue/graph/cancellation/store.js';
import type { FailedReply } from '../../../../core/queue/replies/store.js';
import type { AgentRecord } from '../../../../core/registry/contract.js';
import type { Pause } from '../../../../core/registry/store.js';
import type { ApprovalQuestion, DataTerms } from '../../../../core/tasks/approvals/contract.js';
import type { Task } from '../../../../core/tasks/contract.js';
import type { Whereabouts } from '../../../../core/tasks/pending.js';
import { errorLine } from '../../../../core/tasks/rules/error-line.js';
import type { OutageWait } from '../../../../core/worker/outages/waits.js';
import type { QueuePosition, WhyAction, WhyReason } from '../../tasks/contract.js';

export interface OpenApproval extends Pick<ApprovalQuestion, 'key' | 'question'>, DataTerms {
  readonly task: string;
  readonly path?: string | undefined;
}

/** `facts`: the numbers and names in the sentence, for programs. */
export interface Why {
  readonly id: string;
  /** Such as 'research / summarize 3'. */
  readonly path?: string;
  readonly reason: WhyReason;
  readonly sentence: string;
  /** The sentence without commands, for interfaces that show buttons instead. */
  readonly plain: string;
  /** The suggested command. */
  readonly hint?: string;
  readonly action?: WhyAction;
  readonly queue?: QueuePosition;
  readonly facts: Readonly<Record<string, unknown>>;
}

/** The result of an explain function. */
export type Explained = Pick<Why, 'reason' | 'sentence' | 'facts'>;

/** A dependency, or the task that started a chain of failures. */
export interface Relative {
  readonly id: string;
  readonly step?: string;
  readonly status: Task['status'];
  readonly reason?: string;
  readonly error?: string;
}

export interface WhySnapshot {
  /** Only for an id that is not stored. */
  readonly whereabouts?: Whereabouts | undefined;
  /** Likewise: the caps that keep published tasks in RabbitMQ. */
  readonly fullCaps?: readonly string[];
  /** For a missing task whose message was refused: what happened to it. */
  readonly refusal?: string | undefined;
  readonly id: string;
  readonly nowMs: number;
  readonly task?: Task;
  readonly path?: string | undefined;
  /** For a blocked task: how it will end without running. */
  readonly fixed?: 'completed' | 'skipped' | undefined;
  /** For a running task that waits for a server. */
  readonly outage?: OutageWait | undefined;
  /** A run whose submission was started but not finished. */
  readonly open?: boolean;
  /** All registered agents, including those without the capability. */
  readonly agents: readonly AgentRecord[];
  /** For a ready task: the agents of its capability that do not fit it. `agents` then leaves them out. */
  readonly unfit?: readonly AgentRecord[];
  readonly paused: boolean;
  /** The known details of the pause. */
  readonly pause?: Pause;
  /** The capability's circuit breaker, or that of `tenant` or `service`, unless it is closed. Times are the store's. */
  readonly breaker?: BreakerState & {
    readonly name: string;
    readonly tenant?: string | undefined;
    readonly service?: string;
  };
  /** Ready tasks of the same capability that are ahead, for P0 to P3. `atLeast`: not all tasks were read. */
  readonly ahead: { readonly byClass: readonly [number, number, number, number]; readonly atLeast: boolean };
  readonly queue?: QueuePosition;
  /** Number of running managers. */
  readonly managers: number;
  readonly broker: 'ready' | 'blocked' | 'unreachable';
  /** The task's dependencies, completed ones last. */
  readonly dependencies: readonly Relative[];
  /** The root cause, if the task ended because of a dependency, or its error quotes that of another task. */
  readonly origin?: Relative;
  /** A replay of `origin` alone would fail in the same way. */
  readonly originNeedsRemedy?: boolean;
  /** For a task that waits for the work that it has replaced: a task of that work that has not stopped. */
  readonly replaced?: (Relative & { readonly agent: string | undefined }) | undefined;
  /** For a task that waits for its turn: the head of its order key, and the number of tasks ahead. */
  readonly order?: { readonly head: Relative; readonly ahead: number } | undefined;
  /** For a limited task: its limit, and its position in the wait queue. */
  readonly limited?: { readonly seen: LimitState; readonly place: LimitPlace };
  /** For a task with a risk that awaits approval: the threshold of its capability's autonomy rule, if there is one. */
  readonly threshold?: number;
  /** The mark of the cancelled tree that the task is in. */
  readonly mark?: CancelMark | undefined;
  /** Set for a finished task whose publisher has not received its reply. */
  readonly failedReply?: FailedReply | undefined;
  /** Set for a dead task whose work is no longer wanted. */
  readonly superseded?: Superseded | undefined;
  /** Set for a dead task that would wait for a superseded task again. */
  readonly awaitsSuperseded?: boolean;
  /** The handler's question for the approver. */
  readonly question?: string | undefined;
  /** Whether an answer to that question must have data. */
  readonly dataTerms?: DataTerms | undefined;
  /** An approval that the task's state does not show: its own, or else that of a descendant. */
  readonly openApproval?: OpenApproval | undefined;
  /** The approval that raises the budget. `question` is then that of this approval. */
  readonly budgetAsk?: { readonly task: string; readonly key: string } | undefined;
  /** Set if the task waits for the budget of its tenant. */
  readonly tenantBudget?: StoredBudget | undefined;
  /** The awaited locks. For a limited task, only those that are currently held. */
  readonly locks?: readonly LockState[];
  /** The agent lease duration and the heartbeat interval of bus-only agents, in ms. */
  readonly leaseMs: number;
  readonly heartbeatMs: number;
  /** If true, the sentence omits commands. */
  readonly plain?: boolean;
}

export const START_MANAGER = ": start one with 'muster manager'";

/** Includes a sentence fragment that names a command, unless `plain` is set. */
export const commandText = ({ plain }: Pick<WhySnapshot, 'plain'>, text: string): string =>
  plain === true ? '' : text;

/** A snapshot of a stored task. */
export type StoredTaskSnapshot = WhySnapshot & { readonly task: Task };

/** What explains the wait of a ready task, or of all tasks on a route. */
export interface QueueSnapshot
  extends Pick<
    WhySnapshot,
    'nowMs' | 'agents' | 'unfit' | 'paused' | 'pause' | 'breaker' | 'ahead' | 'managers' | 'broker' | 'plain'
  > {
  readonly task: Pick<
    Task,
    | 'capability'
    | 'status'
    | 'requires'
    | 'release'
    | 'pinned'
    | 'assigned_to'
    | 'ready_at'
    | 'attempt'
    | 'lost_attempts'
  >;
}

export type Cause = readonly [reason: WhyReason, text: string, facts?: Readonly<Record<string, unknown>>];

export function msSince(time: string | undefined, nowMs: number): number {
  return time === undefined ? 0 : Math.max(0, nowMs - Date.parse(time));
}

export function durationSince(time: string | undefined, nowMs: number): string {
  return formatDuration(msSince(time, nowMs));
}

/** Holds the longest stored error, together with the longest that can quote it. */
const MAX_DETAIL = 4000;

/** A question or an error on one line, without secrets. */
export const inFull = (text: string): string => clip(redactText(text).replace(/\s+/g, ' ').trim(), MAX_DETAIL);

/** Interfaces that use the plain sentence show the whole error separately. */
export const errorText = ({ plain }: Pick<WhySnapshot, 'plain'>, message: string): string =>
  plain === true ? errorLine(inFull(message)) : inFull(message);
