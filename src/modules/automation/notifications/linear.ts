// Delivers a notification as an issue in Linear. The issue's id follows from the notification's, so a retry creates no
// second issue.
import { z } from 'zod';
import { readJson } from '../../../base/json/parse.js';
import { uuidOf } from '../../../base/wire/agent-events.js';
import type { Notification } from './contract.js';
import { linearIssue } from './formats.js';
import { type Received, refusalOf, type Send, type Undelivered } from './send.js';

const CREATE = 'mutation ($input: IssueCreateInput!) { issueCreate(input: $input) { success } }';
const FIND = 'query ($id: String!) { issue(id: $id) { id } }';
const MAX_RESPONSE_BYTES = 64 * 1024;

/** The values of `extensions.type`, and whether a retry can help. Messages are not shown, since they quote the input. */
const ERROR_TYPES: ReadonlyMap<string, boolean> = new Map([
  ['ratelimited', true],
  ['internal error', true],
  ['network error', true],
  ['lock timeout', true],
  ['bootstrap error', true],
  ['authentication error', false],
  ['forbidden', false],
  ['feature not accessible', false],
  ['usage limit exceeded', false],
  ['invalid input', false],
  ['user error', false],
  ['graphql error', false],
]);

const response = z.object({
  data: z
    .object({
      issueCreate: z.object({ success: z.boolean() }).nullish(),
      issue: z.object({ id: z.string() }).nullish(),
    })
    .nullish(),
  errors: z
    .array(z.object({ extensions: z.object({ type: z.unknown(), code: z.unknown() }).partial().nullish() }))
    .nullish(),
});

export interface LinearTarget {
  readonly team: string;
  /** A personal API key, or `Bearer` and an OAuth token. */
  readonly authorization: string;
  readonly dashboard: string | undefined;
}

export async function createIssue(
  send: Send,
  { team, authorization, dashboard }: LinearTarget,
  notification: Notification,
  now: number,
): Promise<Undelivered | undefined> {
  const call = (query: string, variables: object) =>
    send(Buffer.from(JSON.stringify({ query, variables })), { authorization }, () => MAX_RESPONSE_BYTES);
  const id = uuidOf(notification.id);
  const created = await call(CREATE, { input: { id, teamId: team, ...linearIssue(notification, dashboard) } });
  if ('problem' in created) return created;
  if (bodyOf(created).data?.issueCreate?.success === true) return undefined;
  const failure = failureOf(created, now);
  if (failure.retryable) return failure;
  // Linear also refuses an id that is taken, which an attempt whose response was lost may have done.
  const found = await call(FIND, { id });
  if ('problem' in found) return found;
  if (bodyOf(found).data?.issue?.id === id) return undefined;
  const unanswered = failureOf(found, now);
  return unanswered.retryable ? unanswered : failure;
}

function bodyOf({ text }: Received): z.infer<typeof response> {
  const read = readJson(Buffer.from(text));
  return response.safeParse('value' in read ? read.value : undefined).data ?? {};
}

/** Linear reports errors in the body, and a rate limit with the status 400. */
function failureOf(received: Received, now: number): Undelivered {
  const { type: given, code } = bodyOf(received).errors?.[0]?.extensions ?? {};
  const type = code === 'RATELIMITED' ? 'ratelimited' : String(given);
  const refusal = refusalOf(received, now);
  const retryable = ERROR_TYPES.get(type);
  if (retryable === undefined)
    return received.status >= 300
      ? refusal
      : { problem: 'the receiver did not confirm an issue', retryable: received.isCutOff };
  const problem = `Linear responded with ${received.status} (${type})`;
  if (type !== 'ratelimited') return { ...refusal, problem, retryable };
  const header = (limit: string, name: string) => Number(received.headers[`x-ratelimit-${limit}-${name}`]);
  const spent = ['complexity', 'endpoint-requests'].find((limit) => header(limit, 'remaining') === 0) ?? 'requests';
  const waitMs = header(spent, 'reset') - now;
  return {
    problem,
    retryable,
    rateLimited: true,
    retryAfterMs: refusal.retryAfterMs ?? (waitMs > 0 ? waitMs : undefined),
  };
}
