// Events of budgets.
import { event } from '../../../base/telemetry/define-event.js';
import type { Amounts } from './contract.js';

interface UnknownTenant {
  readonly tenant: string;
  readonly alike?: string | undefined;
}

export const unknownTenantText = ({ tenant, alike }: UnknownTenant): string =>
  `the tenant '${tenant}' was never created, although other tenants have budgets; ${alike === undefined ? '' : `did you mean '${alike}'? Otherwise `}run 'muster tenant create ${tenant}'`;

export const budgetEvents = {
  /** A task was refused because its tenant was never created, although other tenants have budgets. */
  'tenant.unknown': event<{ readonly tenant: string; readonly task: string; readonly alike?: string | undefined }>({
    level: 'warn',
    message: unknownTenantText,
  }),
  /** A spent budget asks for more. Approve or refuse `task`. See docs/guides/budgets.md. */
  'budget.asked': event<{
    readonly root: string;
    /** The task to approve or refuse. */
    readonly task: string;
    readonly question: string;
  }>({
    level: 'warn',
    message: (e) => `the budget of ${e.root} asks for more: ${e.question}`,
  }),
  /**
   * The budget of a tenant has stopped a task. Emitted once per period, and again after the budget changes. See
   * docs/guides/tenants.md.
   */
  'tenant.budget_spent': event<{
    readonly tenant: string;
    readonly limits: Amounts;
    readonly spent: Amounts;
    readonly resets_at: string;
  }>({
    level: 'warn',
    message: (e) => `the budget of the tenant ${e.tenant} stops its tasks until ${e.resets_at}`,
  }),
  /** The budget was raised to `limits`, directly or by an approval. */
  'budget.raised': event<{ readonly root: string; readonly limits: Amounts; readonly by: string }>({
    level: 'info',
    message: (e) => {
      const limits = Object.entries(e.limits).map(([unit, limit]) => `${limit} ${unit}`);
      return `${e.by} raised the budget of ${e.root} to ${limits.join(' and ')}`;
    },
  }),
  /** The request for more was refused. */
  'budget.refused': event<{ readonly root: string; readonly by: string; readonly reason: string }>({
    level: 'info',
    message: (e) => `${e.by} refused to raise the budget of ${e.root}: ${e.reason}`,
  }),
};
