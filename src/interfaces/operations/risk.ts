// Operations on risk rules: list, set and remove them, and call an approval wrong.
import { z } from 'zod';
import { name, taskId } from '../../base/names.js';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { givenApproval } from '../../core/tasks/approvals/contract.js';
import { riskRule, riskTerms } from '../../modules/automation/autonomy/risk/contract.js';
import { allowRisk, forbidRisk, markApprovalWrong } from '../../modules/automation/autonomy/risk/manage.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';

const stored = gives('RiskRule', riskRule);
const params = z.strictObject({ capability: name.meta({ description: 'The capability of the tasks.' }) });

const changed = (action: string, capability: string): Change => ({
  action,
  object: capability,
  async state({ risks }) {
    const rule = await risks.rule(capability);
    return rule === undefined ? undefined : { threshold: rule.threshold, min: rule.min, max: rule.max };
  },
});

const listRiskRules = storeQuery({
  id: 'listRiskRules',
  path: 'GET /api/v1/autonomy/rules',
  command: 'autonomy rules',
  role: 'viewer',
  summary: 'Rules that approve tasks without a person, and how these tasks ended',
  input: z.strictObject(pageQuery),
  output: page('RiskRulePage', stored),
  answer: 'A page of rules, in the order of their capabilities.',
  run: async ({ risks }, at) =>
    pageByKey('risk rules', [...(await risks.rules()).values()], (one) => one.capability, at),
});

const allowTasks = operation({
  id: 'allowRisk',
  path: 'PUT /api/v1/autonomy/rules/{capability}',
  command: 'autonomy allow',
  role: 'operator',
  summary: 'Approve tasks of a capability without a person if their risk is below a threshold',
  description:
    'The threshold falls quickly after a task that was approved so has failed, and rises slowly after successes. Tasks without a risk need a person.',
  params,
  input: takes('RiskTerms', riskTerms),
  output: stored,
  answer: 'The rule.',
  changes: ({ capability }) => changed('autonomy.allow', capability),
  run: ({ client, actor }, { capability, ...terms }) => allowRisk(client.instance, capability, terms, actor),
});

const forbidTasks = operation({
  id: 'forbidRisk',
  path: 'DELETE /api/v1/autonomy/rules/{capability}',
  command: 'autonomy forbid',
  role: 'operator',
  summary: 'Remove the rule of a capability: a person approves its tasks again',
  params,
  answer: 'The rule is removed.',
  errors: ['RISK_RULE_NOT_FOUND'],
  changes: ({ capability }) => changed('autonomy.forbid', capability),
  run: ({ client, actor }, { capability }) => forbidRisk(client.instance, capability, actor),
});

const wrongApproval = operation({
  id: 'callApprovalWrong',
  path: 'POST /api/v1/tasks/{task_id}/wrong',
  command: 'autonomy wrong',
  role: 'operator',
  summary: 'Say that a rule should not have approved a task: its threshold falls as after a failure',
  params: z.strictObject({ task_id: taskId.meta({ description: 'The task.' }) }),
  input: z.strictObject({
    reason: z.string().trim().min(1).max(1000).meta({ description: 'What was wrong, for the task and the journal.' }),
  }),
  output: z.strictObject({ items: z.array(givenApproval) }),
  answer: 'The approvals that rules gave the task.',
  errors: ['NOT_APPROVED_BY_RULE'],
  changes: ({ task_id: object, reason }) => ({ action: 'autonomy.wrong', object, reason }),
  run: async ({ client }, { task_id: id, reason }) => ({
    items: [...(await markApprovalWrong(client.instance, id, reason))],
  }),
});

export const operations = [listRiskRules, allowTasks, forbidTasks, wrongApproval];
