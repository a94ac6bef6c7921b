// Errors of risk rules.
import { defineError } from '../../../../base/errors/muster-error.js';

export const RiskRuleNotFound = defineError(
  'RISK_RULE_NOT_FOUND',
  { status: 404, retryable: false },
  (capability: string) =>
    `No risk rule exists for '${capability}', so its tasks need manual approval. 'muster autonomy rules' lists the rules; 'muster autonomy allow' sets one.`,
);

export const NotApprovedByRule = defineError(
  'NOT_APPROVED_BY_RULE',
  { status: 409, retryable: false },
  (task: string) =>
    `No rule approved task '${task}' in the last 30 days, so no threshold was changed. 'muster journal' shows who approved it.`,
);
