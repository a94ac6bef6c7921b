// The interface of the store of sessions.

import type { Decision } from '../../../core/journal/decisions.js';
import type { Marked } from '../../../core/policies/untrusted/marked.js';
import type { Purge, Reviewed } from '../../../core/ports/retention/contract.js';
import type { Owned } from '../../../core/queue/submit/tenant-names.js';
import type { Untrusted } from '../../../core/queue/task/untrusted/contract.js';
import type { Action, ActionStatus, ActionType, Category, Finding } from './contract.js';

/** The capacity of a session. Must match `common.lua`. */
export const SESSION_LIMITS = { participants: 500, findings: 100_000, actions: 10_000, questions: 10_000 } as const;
export interface NewSession extends Marked {
  readonly topic: string;
  /** The tenant of the task that starts it. */
  readonly tenant?: string | undefined;
  readonly context: Readonly<Record<string, unknown>>;
  /** A digest of topic, context and caller, which identifies a repeated start. */
  readonly digest: string;
  readonly focus?: string | undefined;
  /** The types of actions that need approval. Default: DEFAULT_POLICY. */
  readonly policy?: readonly ActionType[] | undefined;
}

/** Why a session refuses a change. `full`: one of SESSION_LIMITS is reached. */
export type Refusal =
  | { readonly outcome: 'unknown' }
  | { readonly outcome: 'completed' }
  | { readonly outcome: 'full'; readonly of: keyof typeof SESSION_LIMITS };

/** `joined`: the caller became a participant with this call. */
interface Done {
  readonly outcome: 'done';
  readonly joined: boolean;
}

/** A claimed or answered question. Times are ms since 1970. */
export interface Claim {
  readonly question: string;
  readonly by: string;
  /** When the claim ends, if there is no answer by then. */
  readonly ends?: number;
  /** The claiming agent's instance. The claim also expires with that instance's lease. */
  readonly instance?: string;
  /** The number of the finding that answers it. */
  readonly finding?: string;
}

export interface PostedFinding {
  readonly finding: Omit<Finding, 'id' | 'at' | 'status'>;
  /** Identifies a repeated finding by the same caller. */
  readonly digest: string;
  /** The digest of the question that it answers. */
  readonly question?: string | undefined;
}

/** `requires_approval`: the proposer asks for approval. The store may require it too. */
export type ProposedAction = Pick<Action, 'by' | 'task' | 'type' | 'target' | 'parameters' | 'requires_approval'>;

export interface ProposeOptions {
  /** A second digest of the same action, which is tried first. */
  readonly alias?: string | undefined;
  /** Who would use an approval, as in use(). */
  readonly user?: string | undefined;
  /** Adds the action although the same one was rejected. It then needs approval. */
  readonly shouldRetry?: boolean | undefined;
}

/** A status transition of an action, and who made it. */
export interface ActionStep {
  readonly from: ActionStatus;
  readonly to: ActionStatus;
  /** The target of an action that is rejected. Later actions on it need approval. */
  readonly guards?: string;
  /** Recorded for the journal if the action moves. */
  readonly decision?: Decision | undefined;
  readonly details: Partial<Pick<Action, 'decided_by' | 'reason' | 'ended_by' | 'result' | 'error'>>;
}

export interface Participant {
  readonly name: string;
  readonly joinedAt: number;
  /** It was in the registry when it joined. */
  readonly isAgent?: true;
  readonly focus?: string;
}

/** The findings of one participant in one category, as sums. */
export interface Weight {
  readonly name: string;
  readonly category: Category;
  /** Sum of 5 + number of evidence items. */
  readonly weight: number;
  /** The sum of each weight multiplied by its finding's confidence in millionths. */
  readonly weighted: number;
}

/** The number of an agent's findings that were graded in completed sessions, and the number that were correct. */
export type Expertise = Readonly<Partial<Record<Category, { readonly judged: number; readonly right: number }>>>;

export interface StoredSummary extends Marked, Owned {
  readonly id: string;
  readonly topic: string;
  readonly startedBy: string;
  readonly startedAt: number;
  readonly changedAt: number;
  readonly findings: number;
  readonly actions: number;
  readonly completedAt?: number;
}

export interface UndecidedSession extends Pick<StoredSummary, 'id' | 'topic' | 'actions'> {
  /** How many of its first actions are known to be decided. */
  readonly decided: number;
}

export interface StoredSession extends StoredSummary {
  readonly context: Readonly<Record<string, unknown>>;
  readonly version: number;
  readonly policy?: readonly ActionType[];
  readonly participants: readonly Participant[];
  readonly weights: readonly Weight[];
  /** The expertise of each author of a finding, by name. */
  readonly expertise: ReadonlyMap<string, Expertise>;
  /** Claimed questions without an answer, at most 100. */
  readonly asking: readonly Claim[];
  readonly outcome?: string;
  readonly completedBy?: string;
}

export interface SessionRead {
  /** Reads only entries after this number. */
  readonly after: number;
  readonly limit: number;
}

/**
 * Each method is atomic except find(), which reads its parts separately. `by` is the authenticated caller, who becomes
 * a participant by changing the session. A session expires one retention period after its last change. Methods reject
 * with STORE_UNAVAILABLE if the outcome is unknown.
 */
export interface SessionStore {
  /** 'repeated': the same caller started it with the same topic and context before. */
  start(id: string, by: string, session: NewSession): Promise<'started' | 'repeated' | 'exists'>;
  /** Marks a session, unless it has a mark. Call it before untrusted work writes. false: there is no such session. */
  mark(id: string, mark: Untrusted): Promise<boolean>;
  /** Call it after a read, so that the mark covers everything that was read. */
  markOf(id: string): Promise<Untrusted | undefined>;
  /** undefined: there is no such session. */
  ownerOf(id: string): Promise<Owned | undefined>;
  /** Omitting `focus` keeps the previous one. */
  join(id: string, by: string, focus?: string): Promise<Done | Refusal>;
  /**
   * Returns 'changed' without writing if the context has another version. `call` is a unique id that deduplicates the
   * call until the next update, or with `isDurable` for the life of the session.
   */
  update(
    id: string,
    by: string,
    version: number,
    context: Readonly<Record<string, unknown>>,
    call: string,
    isDurable?: boolean,
  ): Promise<
    (Done & { readonly version: number }) | { readonly outcome: 'changed'; readonly version: number } | Refusal
  >;
  /**
   * Claims a question, unless it is already claimed or answered. `call` is a unique id. In a handler it starts with
   * '<task>/<attempt>/', and a later attempt can take over the claim.
   */
  ask(
    id: string,
    by: string,
    question: { readonly digest: string; readonly text: string },
    forMs: number,
    call: string,
  ): Promise<(Done & { readonly granted: boolean; readonly claim: Claim }) | Refusal>;
  /** `released` is false if the caller had not claimed it, or if it has an answer. */
  release(id: string, by: string, digest: string): Promise<(Done & { readonly released: boolean }) | Refusal>;
  /**
   * Deduplicates findings by the same caller, except for a test whose result has since been overturned. 'missing': the
   * hypothesis `finding.tests` does not exist.
   */
  post(
    id: string,
    by: string,
    posted: PostedFinding,
  ): Promise<(Done & { readonly id: string; readonly isNew: boolean }) | { readonly outcome: 'missing' } | Refusal>;
  /**
   * Returns the earlier action with this digest if it is pending, was rejected, or has an approval that no other user
   * holds. A new action needs approval if the proposer asks for it, if the policy lists its type, or if an action on
   * its target was rejected. An automatically approved action is not returned if a new one would need approval.
   */
  propose(
    id: string,
    by: string,
    action: ProposedAction,
    digest: string,
    options?: ProposeOptions,
  ): Promise<(Done & { readonly id: string; readonly isNew: boolean }) | Refusal>;
  /** Assigns an action's approval to the first user. false if another user holds it or the action does not exist. */
  use(id: string, action: string, user: string): Promise<boolean>;
  /** `moved` is false if the same step was made before. 'conflict': the action has another status. */
  move(
    id: string,
    action: string,
    step: ActionStep,
  ): Promise<
    | { readonly outcome: 'done'; readonly moved: boolean }
    | { readonly outcome: 'conflict'; readonly status: ActionStatus }
    | { readonly outcome: 'missing' }
    | { readonly outcome: 'unknown' }
  >;
  /**
   * With `right`, all findings are graded and count toward the expertise of their authors. `digest` identifies a
   * repeated completion by the same caller. 'missing': an id in `right` does not exist.
   */
  complete(
    id: string,
    by: string,
    end: { readonly outcome: string; readonly right?: readonly string[] | undefined; readonly digest: string },
  ): Promise<
    | {
        readonly outcome: 'done';
        readonly isNew: boolean;
        readonly findings: number;
        readonly startedAt: number;
        readonly participants: readonly string[];
      }
    | { readonly outcome: 'missing'; readonly finding: string }
    | Refusal
  >;
  find(id: string): Promise<StoredSession | undefined>;
  /** Those of the `limit` most recently changed sessions that may have actions which await approval. */
  undecided(limit: number): Promise<readonly UndecidedSession[]>;
  /** Most recently changed first. `before` is an exclusive cursor on the time of change and the id. */
  list(limit: number, before?: { readonly at: number; readonly id: string }): Promise<readonly StoredSummary[]>;
  /** In the order they were reported. undefined if the session does not exist. */
  findings(
    id: string,
    read: SessionRead & { readonly category?: Category | undefined },
  ): Promise<readonly Finding[] | undefined>;
  actions(id: string, read: SessionRead): Promise<readonly Action[] | undefined>;
  /** Call after the referrers of a session have changed, since it has no expiry while it has any. */
  applyRetention(id: string): Promise<void>;
  /** Applies the policy, or a purge, to every session. A purge deletes only completed ones. */
  review(purge?: Purge): AsyncIterable<Reviewed>;
}
