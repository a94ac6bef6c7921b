// The interface of the budget store.

import type { Decision } from '../../journal/decisions.js';
import type { Per } from '../../ports/tenants/contract.js';
import type { Charge, Estimate } from '../costs/rules.js';
import type { TreeRecord } from '../costs/store.js';
import type { Amounts, OnBudgetSpent } from './contract.js';

/** One wording of the question for more, and the limits that approving it sets. */
export interface Offer {
  readonly question: string;
  readonly limits: Amounts;
  /** The reservation that did not fit. */
  readonly wanted: Amounts;
  /** When the round began to ask, in Unix ms. */
  readonly since: number;
}

export interface StoredBudget {
  readonly descendants: number;
  readonly limits: Amounts;
  readonly spent: Amounts;
  /** The sum of the open reservations. */
  readonly reserved: Amounts;
  /** The number of reservations that have ended. */
  readonly ended: number;
  /** Only a tenant's budget waits. */
  readonly onSpent: OnBudgetSpent | 'wait';
  /** The number of raises and refusals. Each round has at most one question. */
  readonly round: number;
  /** The task whose approval is this round's question. */
  readonly asker?: string | undefined;
  /** The latest wordings of that question, oldest first. */
  readonly offers: readonly Offer[];
  /** The asker of the previous round. */
  readonly asked?: string | undefined;
  /** Who refused to raise the budget, and why. Cleared by a raise. */
  readonly refused?: string | undefined;
  /** Set for the budget of a tenant, whose `spent` is that of the current period. */
  readonly tenant?: TenantPeriod | undefined;
}

export interface TenantPeriod {
  readonly name: string;
  readonly isCreated: boolean;
  readonly per: Per;
  /** In Unix ms. */
  readonly resetsAt: number;
  /** Whether the budget has stopped a task in this period and round. */
  readonly hasStopped: boolean;
  /** What restoreTenant() has last recorded. */
  readonly checked: string | undefined;
}

export const NO_BUDGET: StoredBudget = {
  descendants: 0,
  limits: {},
  spent: {},
  reserved: {},
  ended: 0,
  onSpent: 'fail',
  round: 0,
  offers: [],
};

export interface ChargedBudget extends StoredBudget {
  /** The charge was recorded before, so this call did not add it. */
  readonly isRepeated: boolean;
  /** Set if it was recorded before as an estimate. */
  readonly estimate?: Estimate | undefined;
}

export interface ChangedBudget extends StoredBudget {
  readonly isChanged: boolean;
}

/** Amounts that an attempt has set aside. `id` is unique within the root. */
export interface StoredReservation {
  readonly id: string;
  readonly task: string;
  readonly token: number;
  /** The instance that runs the attempt. */
  readonly holder: string;
  readonly amounts: Amounts;
  /** What is charged if nobody reports the usage. A late report has the same id, and replaces it. */
  readonly estimate?: Charge | undefined;
  /** The number of the attempt, if the estimate applies only after that attempt was interrupted. */
  readonly ifInterrupted?: number | undefined;
  /** A request has no attempt, so its reservation ends at this time, in Unix ms. */
  readonly until?: number | undefined;
  /** A later attempt may report the usage, so it ends only with its task. */
  readonly outlastsAttempt?: boolean | undefined;
}

/** blocked: only other reservations are in the way. spent: the amounts do not fit even without them. */
export type Fit = 'granted' | 'blocked' | 'spent';

export interface Asking {
  readonly task: string;
  readonly round: number;
  /** An asker that has finished without an answer. */
  readonly replaces?: string | undefined;
  readonly offers?: readonly Offer[];
}

/**
 * Each method is atomic. `root`: the run on whose behalf tasks were submitted, directly or indirectly. A budget expires
 * 30 days after its last use. Methods reject with STORE_UNAVAILABLE if the outcome is unknown. All except descend()
 * and renewTenant() are idempotent.
 *
 * reserve(), release(), reservations(), closeCharges() and find() also take a tenantBudget() as the root.
 *
 * Invariant: a reservation never brings spent plus reserved above a limit, or for compensation above twice that.
 */
export interface BudgetStore {
  /**
   * Sets the limits of a root. Existing limits and their policy are not changed, unless the budget is in the round
   * `replaces`: it is then discarded with its usage, and the new one begins in the next round.
   */
  open(root: string, limits: Amounts, onSpent?: OnBudgetSpent, replaces?: number): Promise<void>;
  /**
   * Raises existing limits to these amounts, and ends the round if one has changed. Lower amounts and other units are
   * ignored. With `round`, the raise answers that round's question: it ends that round in any case, and no other.
   * `decision` is recorded for the journal if the budget changes.
   */
  raise(root: string, limits: Amounts, round?: number, decision?: Decision): Promise<ChangedBudget>;
  /** Ends this round, if it is the current one. The budget then counts as spent until it is raised. */
  refuse(root: string, round: number, why: string): Promise<ChangedBudget>;
  /** Makes a task the asker, unless the round has ended or has another asker, or the budget does not ask. */
  ask(root: string, asking: Asking): Promise<ChangedBudget>;
  /**
   * Counts tasks that are about to be submitted on behalf of a root. Returns false, and counts nothing, if the total
   * would exceed the limit.
   */
  descend(root: string, tasks: number, limit: number): Promise<boolean>;
  /** Adds to the usage, even beyond the limit, and to the costs. Ends the reservation `settles` in the same step. */
  spend(charge: Charge, settles?: string): Promise<ChargedBudget>;
  /** The same for the budget of the charge's tenant. It adds to the day and month of the charge, and not to the costs. */
  spendOfTenant(charge: Charge & { readonly tenant: string }, settles?: string): Promise<ChargedBudget>;
  /** Records that the budget has stopped a task, unless the round has ended. Resolves to false if that is known already. */
  stopTenant(tenant: string, round: number, resetsAt: number): Promise<boolean>;
  /** Up to `limit` tenants whose budgets have stopped a task in their current period and round. */
  stoppedTenants(limit: number): Promise<readonly string[]>;
  /** The time of the first call, in ms. Earlier versions accepted the tasks of any tenant, and those must finish. */
  requireTenants(): Promise<number>;
  /** Call after a change of the tenant's budget. Ends its round, and resolves to the round that has ended. */
  renewTenant(tenant: string): Promise<number>;
  /** Raises the usage of a period to these amounts, and records `checked`. Resolves to whether usage was missing. */
  restoreTenant(tenant: string, period: string, usage: Amounts, checked: string): Promise<boolean>;
  /** Deletes the usage and the reservations. */
  forgetTenant(tenant: string): Promise<void>;
  /** Raises the usage, limits and round to those of the record. If usage was missing, replaces the costs and returns true. */
  restore(root: string, record: TreeRecord): Promise<boolean>;
  /** These open charges of a task will not be repeated. */
  closeCharges(root: string, task: string, ids: readonly string[]): Promise<void>;
  /** Stores the reservation if it fits. With `compensates`, it must fit forCompensation(). */
  reserve(root: string, reservation: StoredReservation, compensates?: boolean): Promise<Fit>;
  /** Ends at most 250 reservations. */
  release(root: string, ids: readonly string[]): Promise<void>;
  /** Up to `limit` open reservations. Repeated calls eventually return each of them. */
  reservations(root: string, limit: number): Promise<readonly StoredReservation[]>;
  /** undefined: the root has no budget and no descendants. A tenant always has a budget, possibly without limits. */
  find(root: string): Promise<StoredBudget | undefined>;
}
