// Operations on notification rules: set, list, test and remove them.
import { z } from 'zod';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import {
  notificationRule,
  notificationRuleSpec,
  notificationTest,
  ruleName,
} from '../../modules/automation/notifications/contract.js';
import { toRule } from '../../modules/automation/notifications/rules.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';

const stored = gives('NotificationRule', notificationRule);
const params = z.strictObject({ name: ruleName });

const changed = (action: string, name: string): Change => ({
  action,
  object: name,
  state: async ({ notifications }) => (await notifications.find(name))?.spec,
});

export const setNotificationRule = operation({
  id: 'setNotificationRule',
  path: 'PUT /api/v1/notifications/{name}',
  command: 'notification set',
  role: 'operator',
  summary: 'Report approvals and failures to Slack or a webhook; replaces the rule with this name',
  description:
    'The URL and the signing secret are read from environment variables of the managers. A new rule reports pending approvals, and everything else from now on.',
  params,
  input: takes('NotificationRuleSpec', notificationRuleSpec),
  output: stored,
  answer: 'The stored rule.',
  changes: ({ name }) => changed('notification.set', name),
  run: ({ client, actor }, given) => client.notifications.set(given, actor),
});

export const listNotificationRules = storeQuery({
  id: 'listNotificationRules',
  path: 'GET /api/v1/notifications',
  command: 'notification list',
  role: 'viewer',
  summary: 'Notification rules, in the order of their names',
  input: z.strictObject(pageQuery),
  output: page('NotificationRulePage', stored),
  answer: 'A page of rules.',
  run: async ({ notifications }, at) =>
    pageByKey('notifications', (await notifications.list()).map(toRule), ({ name }) => name, at),
});

export const testNotificationRule = operation({
  id: 'testNotificationRule',
  path: 'POST /api/v1/notifications/{name}/test',
  command: 'notification test',
  role: 'operator',
  summary: 'Have a manager send a test notification',
  params,
  output: gives('NotificationTest', notificationTest),
  answer: 'Whether the receiver accepted it.',
  errors: ['NOTIFICATION_RULE_NOT_FOUND'],
  changes: ({ name }) => ({ action: 'notification.test', object: name }),
  run: ({ client }, { name }) => client.notifications.test(name),
});

const removeNotificationRule = operation({
  id: 'removeNotificationRule',
  path: 'DELETE /api/v1/notifications/{name}',
  command: 'notification remove',
  role: 'operator',
  summary: 'Remove a notification rule, and drop its undelivered notifications',
  params,
  answer: 'The rule was removed.',
  errors: ['NOTIFICATION_RULE_NOT_FOUND'],
  changes: ({ name }) => changed('notification.remove', name),
  run: ({ client, actor }, { name }) => client.notifications.remove(name, actor),
});

export const operations = [setNotificationRule, listNotificationRules, testNotificationRule, removeNotificationRule];
