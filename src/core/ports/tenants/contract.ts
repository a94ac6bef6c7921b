// Schemas of tenants. A tenant needs a record only for a budget, limits or a key: without one it still owns its tasks.
import { z } from 'zod';
import { limitKey, name } from '../../../base/names.js';
import { bound, role } from '../../access/contract.js';
import { amounts } from '../../policies/budgets/contract.js';
import { limit, limitSpec } from '../../policies/limits/contract.js';

export const tenantName = limitKey.meta({ description: 'The value of the field `tenant` of its tasks.' });

/** The key of the limit that applies to every task of a tenant with a record. common.lua derives it too. */
export const tenantLimitKey = (tenant: string): string => `tenant:${tenant}`;

const per = z.enum(['day', 'month']).meta({ description: 'The period of the budget, in UTC.' });
export type Per = z.infer<typeof per>;

const onSpent = z.enum(['fail', 'wait']).meta({
  description:
    'What happens to tasks once the budget is spent. fail: they die with BUDGET_SPENT. wait: they are suspended until the next period or a raise.',
});
const budget = amounts.meta({ description: 'What all its tasks may spend per period, such as { "usd": 50 }.' });
const { concurrency, rate, burst } = limitSpec.shape;

/** The stored record. The tenant's limits are those of tenantLimitKey(). */
export interface TenantRecord {
  readonly name: string;
  /** Empty: no budget. */
  readonly budget: z.infer<typeof amounts>;
  readonly per: Per;
  readonly on_budget_spent: z.infer<typeof onSpent>;
  readonly created_at: string;
  readonly created_by: string;
  /** The id of its first key. Absent while its creation is unfinished. */
  readonly key?: string;
}

export const newTenant = z.strictObject({
  name: tenantName,
  budget: budget.default({}),
  per: per.default('month'),
  on_budget_spent: onSpent.default('fail'),
  /** The maximum number of its running tasks. */
  concurrency,
  /** The rate at which its attempts start, such as '100/min'. */
  rate,
  /** How many attempts may start together after an idle period. */
  burst,
  role: role.exclude(['admin']).default('agent').meta({
    description: 'The role of its key. agent: submits and reads. operator: also cancels, replays and approves.',
  }),
  only: bound.optional().meta({
    description:
      "The capabilities whose tasks its key reaches, or ['*'] for all. Default: it starts only exposed ones.",
  }),
  may_leave: z.boolean().optional().meta({ description: 'Its key may export and erase the tenant.' }),
  expires_in_seconds: z
    .union([z.number().positive().max(1e10), z.literal('never')])
    .default(90 * 86_400)
    .meta({ description: 'The lifetime of its key.' }),
});
export type NewTenant = z.input<typeof newTenant>;

const orNone = <Schema extends z.ZodType>(schema: Schema, description: string) =>
  z
    .union([schema, z.literal('none')])
    .optional()
    .meta({ description: `${description} 'none' removes it.` });

/** Omitted settings keep their values. */
export const tenantChanges = z.strictObject({
  budget: z
    .record(name, z.union([amounts.valueType, z.literal('none')]))
    .optional()
    .meta({ description: "Changes these units and keeps the others. 'none' removes a unit, and {} the whole budget." }),
  per: per.optional(),
  on_budget_spent: onSpent.optional(),
  /** The maximum number of its running tasks. 'none' removes it. */
  concurrency: orNone(concurrency.unwrap(), 'The maximum number of its running tasks.'),
  /** The rate at which its attempts start, such as '100/min'. A new rate resets the burst. 'none' removes it. */
  rate: orNone(rate.unwrap(), "The rate at which its attempts start, such as '100/min'. A new rate resets the burst."),
  /** How many attempts may start together after an idle period. */
  burst,
});
export type TenantChanges = z.input<typeof tenantChanges>;

const time = z.iso.datetime();

export const tenant = z.strictObject({
  name: tenantName,
  status: z.enum(['available', 'short', 'spent', 'erasing']).meta({
    description:
      'short: the rest of its budget has not covered a reservation. spent: its budget lets no further task start. erasing: its erasure is running, or was interrupted and must be repeated.',
  }),
  budget,
  per,
  on_budget_spent: onSpent,
  spent: amounts.meta({ description: 'The usage of the current period.' }),
  reserved: amounts.meta({ description: 'What running handlers have reserved and not yet settled.' }),
  remaining: amounts.meta({ description: 'The budget less the spent and reserved amounts, and at least 0.' }),
  resets_at: time.meta({ description: 'When the next period begins.' }),
  limit: limit.optional().meta({ description: 'The limit that applies to all its tasks.' }),
  keys: z
    .array(
      z.strictObject({
        id: z.string(),
        label: z.string(),
        role,
        state: z.enum(['valid', 'expired', 'revoked']),
        expires_at: time.optional(),
      }),
    )
    .meta({ description: 'The API keys that are restricted to this tenant alone, without their secrets.' }),
  /** When the tenant was created. */
  created_at: time,
  /** Who created it. */
  created_by: z.string(),
});
export type Tenant = z.infer<typeof tenant>;

export const createdTenant = tenant.extend({
  key: z.string().optional().meta({
    description: 'The secret of its key, which is never shown again. Absent if an earlier call has created the tenant.',
  }),
});
export type CreatedTenant = z.infer<typeof createdTenant>;
