// `muster notification set|list|test`: manages the rules that report approvals and failures.

import { listNotificationRules, setNotificationRule, testNotificationRule } from '../../../operations/notifications.js';
import { table } from '../../output/output.js';
import { EXITS } from '../../program/exits.js';
import { performs } from '../../program/performs.js';

const commaSeparated = (field: string) => (typed: string) => ({ [field]: typed.split(/\s*,\s*/) });

export const notificationSet = performs(
  setNotificationRule,
  ({ output, answer: rule }) =>
    output.result(rule, () => [
      `${rule.name} reports ${rule.on.join(', ')} to the URL in ${rule.url_env}`,
      `Check it with 'muster notification test ${rule.name}'.`,
    ]),
  {
    readers: {
      on: commaSeparated('on'),
      capabilities: commaSeparated('filters.capabilities'),
      exceptCapabilities: commaSeparated('filters.except_capabilities'),
    },
  },
);

export const notificationList = performs(listNotificationRules, ({ output, answer: { items: all } }) => {
  output.result(all, () =>
    all.length === 0
      ? "No notification rules; 'muster notification set' creates one."
      : table(
          ['rule', 'on', 'format', 'url', 'last delivery', 'problem'],
          all.map((one) => [
            one.name,
            one.on.join(','),
            one.format,
            one.url_env,
            one.last_delivered_at ?? '-',
            one.problem ?? '-',
          ]),
        ),
  );
});

export const notificationTest = performs(testNotificationRule, ({ output, answer: outcome }) => {
  output.result(outcome, () => (outcome.delivered ? 'Delivered.' : `Not delivered: ${outcome.problem}.`));
  return outcome.delivered ? EXITS.ok.code : EXITS.failed.code;
});
