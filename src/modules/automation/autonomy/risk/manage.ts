// Operator actions on risk rules: setting and removing a rule, and marking an approval as wrong.

import { name } from '../../../../base/names.js';
import { validate } from '../../../../base/validation/validate.js';
import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { AutonomyHost } from '../ports.js';
import { type RiskRule, type RiskTerms, riskTerms } from './contract.js';
import { NotApprovedByRule, RiskRuleNotFound } from './errors.js';
import { learn } from './rules.js';

export async function allowRisk(
  { ports, emitter }: AutonomyHost,
  capability: string,
  terms: RiskTerms,
  by: string,
): Promise<RiskRule> {
  validate(name, capability, 'The capability');
  const { risk: threshold, min, max = threshold, trusts_submitters } = validate(riskTerms, terms, 'The rule');
  const set_at = new Date(await ports.schedules.now()).toISOString();
  const rule = {
    capability,
    threshold,
    min,
    max,
    ...(trusts_submitters && { trusts_submitters }),
    set_by: by,
    set_at,
    succeeded: 0,
    failed: 0,
  };
  await ports.risks.set(capability, rule);
  emitter.emit('autonomy.allowed', { capability, threshold, by });
  return rule;
}

export async function forbidRisk({ ports, emitter }: AutonomyHost, capability: string, by: string): Promise<void> {
  if (!(await ports.risks.set(validate(name, capability, 'The capability'), undefined)))
    throw RiskRuleNotFound(capability);
  emitter.emit('autonomy.forbidden', { capability, by });
}

/** Lowers the threshold as a failure would, unless the task already counted as failed or wrong. */
export async function markApprovalWrong(
  { ports, emitter }: AutonomyHost,
  task: string,
  reason: string,
): Promise<readonly GivenApproval[]> {
  const { risks } = ports;
  for (;;) {
    const given = await risks.given(task);
    const last = given?.at(-1);
    if (given === undefined || last === undefined) throw NotApprovedByRule(task);
    if (last.outcome === 'wrong') return given;
    const { rule: capability } = last;
    const rule = await risks.rule(capability);
    const lowers = rule !== undefined && last.outcome !== 'failed';
    const next = lowers ? learn(rule, 'failed', last.risk) : rule;
    const after = [...given.slice(0, -1), { ...last, outcome: 'wrong' as const, reason }];
    const change = { capability, rule: { from: rule, to: next }, task, given: { from: given, to: after } };
    // Retry if the rule was changed concurrently.
    if (!(await risks.change(change))) continue;
    if (lowers)
      emitter.emit('autonomy.learned', {
        capability,
        task,
        outcome: 'wrong',
        threshold: next!.threshold,
        before: rule.threshold,
      });
    return after;
  }
}
