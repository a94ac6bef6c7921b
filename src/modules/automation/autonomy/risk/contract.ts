// Schemas of risk rules, which approve tasks automatically, and of the approvals that they grant.
import { z } from 'zod';
import { identity, name } from '../../../../base/names.js';
import { risk } from '../../../../core/tasks/contract.js';

const threshold = 'Tasks with a risk below this threshold are approved automatically; 0 to 1.';
const submitters =
  'Also approve by the risk that the submitter of a task declares. Default: only by that of its handler.';

/** The settings of a rule. */
export const riskTerms = z
  .strictObject({
    risk: risk.meta({ description: threshold }),
    min: risk.default(0).meta({ description: 'The threshold never falls below this.' }),
    max: risk.optional().meta({ description: 'The threshold never rises above this. Default: `risk`.' }),
    trusts_submitters: z.boolean().optional().meta({ description: submitters }),
  })
  .refine(({ risk: at, min, max = at }) => min <= at && at <= max, {
    path: ['risk'],
    error: 'it must be between min and max',
  });
export type RiskTerms = z.input<typeof riskTerms>;

export const riskRule = z.strictObject({
  /** The capability whose tasks the rule approves. */
  capability: name,
  threshold: z.number().meta({ description: threshold }),
  /** The threshold never falls below this. */
  min: z.number(),
  /** The threshold never rises above this. */
  max: z.number(),
  trusts_submitters: z.literal(true).optional().meta({ description: submitters }),
  /** Who set the rule. */
  set_by: identity,
  /** When it was set. */
  set_at: z.string(),
  succeeded: z.int().meta({ description: 'Approved tasks that completed since the rule was set.' }),
  failed: z.int().meta({ description: 'Approved tasks that failed permanently, or that an operator marked as wrong.' }),
});
export type RiskRule = z.infer<typeof riskRule>;
