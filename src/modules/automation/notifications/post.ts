// Posts one notification. The URL is a secret, so no error mentions any part of it.
import { errorRecord } from '../../../base/errors/record.js';
import { callbackRules, guardedLookup, urlProblem } from '../../../base/net/addresses.js';
import { webhookHeaders } from '../../../base/net/webhook-signature.js';
import type { Config } from '../../../base/process/config.js';
import { secretFromEnv } from '../../../base/process/secrets.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Notification, StoredRule } from './contract.js';
import { bodyOf } from './formats.js';
import { createIssue } from './linear.js';
import { refusalOf, senderTo, type Undelivered } from './send.js';

const MAX_REASON_CHARS = 100;

type Receiver = { readonly url: URL; readonly secret: string | undefined } | { readonly problem: string };

/** Reads the variables that a rule names from the environment of this process. */
export function receiverOf(config: Config, { spec, isLocal }: StoredRule): Receiver {
  let url: string;
  let secret: string | undefined;
  try {
    url = secretFromEnv(config, spec.url_env);
    secret = spec.secret_env && secretFromEnv(config, spec.secret_env);
  } catch (error) {
    return { problem: `on a manager: ${errorRecord(error).message.replace(/\.$/, '')}` };
  }
  const problem = urlProblem(url, callbackRules(config, isLocal));
  if (problem !== undefined) return { problem: `the value of ${spec.url_env} is refused: ${problem}` };
  if (spec.format === 'linear' && !/^[ -~]+$/.test(secret?.trim() ?? ''))
    return { problem: `the value of ${spec.secret_env} is not an API key` };
  return { url: new URL(url), secret };
}

/** A code such as Slack's `channel_is_archived`. Any other text could repeat the URL, or come from a private service. */
function reasonIn(body: string, url: URL): string | undefined {
  const code = body.trim();
  return code.length <= MAX_REASON_CHARS && /^[a-z]+(_[a-z]+)+$/.test(code) && !url.href.includes(code)
    ? code
    : undefined;
}

/** Resolves to undefined if the receiver has accepted the notification. */
export async function post(
  config: Config,
  clock: Clock,
  rule: StoredRule,
  notification: Notification,
): Promise<Undelivered | undefined> {
  const receiver = receiverOf(config, rule);
  // The next attempt may run on a manager that has the variable.
  if ('problem' in receiver) return { problem: receiver.problem, retryable: true };
  const { url, secret } = receiver;
  const { format, team } = rule.spec;
  const dashboard = config.MUSTER_DASHBOARD_URL;
  const send = senderTo(url, guardedLookup(callbackRules(config, rule.isLocal)), clock);
  if (format === 'linear')
    return createIssue(send, { team: team!, authorization: secret!.trim(), dashboard }, notification, clock.now());
  const body = Buffer.from(JSON.stringify(bodyOf(format, notification, dashboard)));
  const isAccepted = (status: number): boolean => status >= 200 && status < 300;
  const headers = webhookHeaders(secret, clock, notification.id, body);
  const received = await send(body, headers, (status) => (isAccepted(status) ? 0 : MAX_REASON_CHARS));
  if ('problem' in received) return received;
  if (isAccepted(received.status)) return undefined;
  const refusal = refusalOf(received, clock.now());
  const reason = reasonIn(received.text, url);
  return reason === undefined ? refusal : { ...refusal, problem: `${refusal.problem} (${reason})` };
}
