// `muster notification set|list|test`: manages the rules that report approvals and failures.
import { listNotificationRules, setNotificationRule, testNotificationRule } from '../../../operations/notifications.js';
import { checked } from '../../../operations/operation.js';
import { readDuration } from '../../input/option-values.js';
import { type Output, table } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { invoke } from '../../runtime/caller.js';
import { WHOLE_LIST } from '../../runtime/pages.js';

export async function notificationSet(output: Output, [name]: Args, options: Options): Promise<void> {
  const list = (option: string) => text(options, option)?.split(/\s*,\s*/);
  const spec = {
    name,
    on: list('on'),
    url_env: text(options, 'urlEnv'),
    format: text(options, 'format'),
    secret_env: text(options, 'secretEnv'),
    team: text(options, 'team'),
    filters: { capabilities: list('capabilities'), except_capabilities: list('exceptCapabilities') },
    group_ms: optional(options, 'group', readDuration),
  };
  // Validate before connecting, so that invalid options fail immediately.
  const given = checked(setNotificationRule, spec, 'The notification rule');
  const rule = await invoke(setNotificationRule, given);
  output.result(rule, () => [
    `${rule.name} reports ${rule.on.join(', ')} to the URL in ${rule.url_env}`,
    `Check it with 'muster notification test ${rule.name}'.`,
  ]);
}

export async function notificationList(output: Output): Promise<void> {
  const { items: all } = await invoke(listNotificationRules, WHOLE_LIST);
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
}

export async function notificationTest(output: Output, [name]: Args): Promise<number> {
  const given = checked(testNotificationRule, { name }, 'The notification rule');
  const outcome = await invoke(testNotificationRule, given);
  output.result(outcome, () => (outcome.delivered ? 'Delivered.' : `Not delivered: ${outcome.problem}.`));
  return outcome.delivered ? EXITS.ok.code : EXITS.failed.code;
}
