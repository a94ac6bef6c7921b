// Who submits a task, and what the task inherits from its submitter.

import type { StoredLevel } from '../../../base/defaults.js';
import type { PriorityInput } from '../../../base/priority.js';
import type { TraceExtras } from '../../../base/telemetry/trace-extras.js';
import type { Scope } from '../../access/contract.js';
import type { Labels } from '../../tasks/contract.js';
import type { ReplyRequest } from '../replies/request.js';
import { strictest, type Untrusted } from './untrusted/contract.js';

/** The request or handler that submits a task. A handler's tasks inherit its root, with `hops` increased by one. */
export interface Origin {
  /** That of the submitting task. Only a compensation task inherits it. */
  readonly defaults?: StoredLevel | undefined;
  readonly traceparent: string;
  readonly traceExtras?: TraceExtras | undefined;
  readonly root?: string;
  readonly hops?: number;
  /** The length of the chain of nested requests that led to this one. */
  readonly asked?: number;
  /** In a request: the task for which it was sent, whose budget pays for its model calls and tasks. */
  readonly payer?: string | undefined;
  /** The HTTP caller that requests name as their `source_agent`. */
  readonly source?: string;
  /** Scopes idempotency keys to an HTTP caller or a trigger. Unset for SDK clients, which share one scope. */
  readonly caller?: string;
  /** `caller` stands for credentials. The keys of its tasks are those of their tenant, whoever retries a submission. */
  readonly sharesTaskKeys?: true;
  /**
   * The name of an authenticated HTTP caller in sessions, votes and threads: its agent, or its credentials. Unset for
   * SDK clients.
   */
  readonly author?: string;
  /** The author is an agent without an instance: one that uses an API key or token, or a model over MCP. */
  readonly isAgent?: boolean;
  /** The scope of an HTTP caller, which restricts what it may submit. */
  readonly scope?: Scope | undefined;
  /** See approvals/deciders.ts. Unset: that depends on the running work. */
  readonly mayDecide?: boolean;
  /** It is the origin of a request's handler or of a listener, whose tenant applies even if it has none. */
  readonly isResponder?: boolean;
  /** The task whose handler makes the call. */
  readonly parent?: string;
  /** What the new tasks inherit from `parent`; see originBelow(). */
  readonly ancestors?: string[] | undefined;
  readonly detachedAncestor?: string | undefined;
  readonly labels?: Labels | undefined;
  readonly addedLabels?: string[] | undefined;
  readonly budgeted?: boolean | undefined;
  readonly replaceable?: true | undefined;
  readonly tenant?: string | undefined;
  readonly priority?: PriorityInput | undefined;
  /** Marks the new tasks; see untrustedFrom(). */
  readonly untrusted?: Untrusted | undefined;
  /** The task that a marked HTTP caller says it runs. Unlike `parent`, it passes nothing on to new tasks. */
  readonly forTask?: string | undefined;
  /** The submission belongs to work that was accepted earlier, so a full Redis or a cancelled tree does not refuse it. */
  readonly isAccepted?: boolean | undefined;
  /** Where the outcome of a standalone task or a new run goes. Its descendants do not inherit this. */
  readonly reply?: ReplyRequest | undefined;
  /** Likewise: see source-id.ts. */
  readonly sourceId?: string | undefined;
  /** Called before the caller's client returns untrusted data. The client rejects if this does. */
  readonly onUntrusted?: ((mark: Untrusted) => Promise<void>) | undefined;
}

/** What running work passes on through every client, even to tasks that do not join its tree. */
export type Carried = Pick<Origin, 'untrusted' | 'tenant' | 'payer'>;

export const carriedBy = (origin: Origin | undefined, work: Carried): Carried => ({
  untrusted: strictest([origin?.untrusted, work.untrusted]),
  tenant: origin?.tenant ?? work.tenant,
  payer: origin?.payer ?? work.payer,
});
