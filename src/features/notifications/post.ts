// Posts one notification. The URL is a secret, so no error mentions any part of it.
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { failedResponseIn } from '../../base/errors/failed-response.js';
import { errorRecord } from '../../base/errors/record.js';
import type { RetryAdvice } from '../../base/errors/retry-advice.js';
import { callbackRules, guardedLookup, urlProblem } from '../../base/net/addresses.js';
import { webhookHeaders } from '../../base/net/webhook-signature.js';
import type { Config } from '../../base/process/config.js';
import { secretFromEnv } from '../../base/process/secrets.js';
import type { Clock } from '../../base/time/clock.js';
import type { Notification, StoredRule } from './contract.js';
import { bodyOf } from './formats.js';

export const POST_TIMEOUT_MS = 10_000;
/** Retryable status codes below 500: timeout, too early, too many requests. */
const RETRIED_STATUS = new Set([408, 425, 429]);
const MAX_REASON_CHARS = 100;

export interface Undelivered extends RetryAdvice {
  readonly problem: string;
}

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
  return { url: new URL(url), secret };
}

/** A code such as Slack's `channel_is_archived`. Any other text could repeat the URL, or come from a private service. */
function reasonIn(body: string, url: URL): string | undefined {
  const code = body.trim();
  return code.length <= MAX_REASON_CHARS && /^[a-z]+(_[a-z]+)+$/.test(code) && !url.href.includes(code)
    ? code
    : undefined;
}

/** Resolves to undefined on a 2xx response. Redirects are not followed, since their target has not been checked. */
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
  const body = Buffer.from(JSON.stringify(bodyOf(rule.spec.format, notification, config.MUSTER_DASHBOARD_URL)));
  const headers = webhookHeaders(secret, clock, notification.id, body);
  return new Promise((resolve) => {
    const send = url.protocol === 'https:' ? requestHttps : requestHttp;
    const sent = send(url, { method: 'POST', headers, lookup: guardedLookup(callbackRules(config, rule.isLocal)) });
    /** Set once the status is known. It stands if the body never ends. */
    let refusal: Undelivered | undefined;
    const cancel = clock.after(POST_TIMEOUT_MS, () => {
      resolve(
        refusal ?? { problem: `the receiver did not respond within ${POST_TIMEOUT_MS / 1000} s`, retryable: true },
      );
      sent.destroy();
    });
    sent.once('close', () => {
      cancel();
      resolve(refusal ?? { problem: 'the receiver closed the connection', retryable: true });
    });
    sent.on('error', (error) => {
      const { code } = errorRecord(error);
      if (refusal !== undefined) resolve(refusal);
      else if (code !== 'FORBIDDEN') resolve({ problem: `the receiver is unreachable (${code})`, retryable: true });
      else resolve({ problem: 'MUSTER_CALLBACK_HOSTS does not allow the address of the receiver', retryable: false });
    });
    sent.once('response', (response) => {
      const status = response.statusCode ?? 0;
      const { retryAfterMs } = failedResponseIn([{ status, headers: response.headers }], clock.now()) ?? {};
      if (status >= 200 && status < 300) {
        response.destroy();
        return resolve(undefined);
      }
      const retryable = status >= 500 || RETRIED_STATUS.has(status);
      const problem = `the receiver responded with ${status}`;
      const failure = { problem, retryable, retryAfterMs, rateLimited: status === 429 };
      refusal = failure;
      let text = '';
      response.on('data', (chunk) => {
        text += chunk;
        if (text.length > MAX_REASON_CHARS) response.destroy();
      });
      response.once('end', () => {
        const reason = reasonIn(text, url);
        resolve(reason === undefined ? failure : { ...failure, problem: `${problem} (${reason})` });
      });
    });
    sent.end(body);
  });
}
