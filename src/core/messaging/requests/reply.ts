// The result of a request to one agent, and how it counts for circuit breakers.

import { type ErrorRecord, errorRecord, isNamedIn } from '../../../base/errors/record.js';
import { type CountedResult, showsOutage } from '../../policies/breakers/counted.js';
import type { Losses } from '../events/losses.js';
import type { RequestEvent, ResponseEvent } from './contract.js';
import { RequestTimeout } from './errors.js';
import { EXPIRED, type Terms } from './terms.js';

/** The error code of an agent that is full, draining or stopping. The caller tries the next agent. */
export const BUSY = 'AGENT_BUSY';

/** The error codes of a pushed request whose connection broke, or whose answer was not a response event. */
export const LOST = 'AGENT_LOST';
export const BAD_RESPONSE = 'BAD_RESPONSE';

/**
 * Only the API posts to a `callback_url`, and it sends none to agents. In a message from another program it is refused:
 * with a reply address the request is still served, and otherwise nobody could receive its result.
 */
export function refusesForCallback(
  losses: Losses,
  agent: string | undefined,
  request: RequestEvent,
  hasReplyTo: boolean,
): boolean {
  if (request.callback_url == null) return false;
  losses.add({ kind: hasReplyTo ? 'callback' : 'request', name: request.action, reason: 'refused', agent });
  return !hasReplyTo;
}

/** An agent that may get the request. */
export interface Candidate {
  readonly agentId: string;
  readonly instance: string;
  /** An API process posts the request to the agent. */
  readonly isPushed?: true;
  /** The agent's card has `strict_events`. */
  readonly isStrict?: true;
  /** See isPresumed(). */
  readonly isPresumed?: boolean;
}

/** returned: no queue took the message. lost: the agent was lost. aborted: the caller gave up. */
export type Reply = ResponseEvent | 'returned' | 'timeout' | 'lost' | 'aborted';

/** The error code of an agent that does not offer the action. It does not count toward breakers. */
const NOT_OFFERED = 'NOT_SUPPORTED';

export interface SentRequest {
  readonly candidate: Candidate;
  readonly action: string;
  readonly parameters: unknown;
  readonly timeoutMs: number;
  /** Whether the agent had the caller's full timeout, as the first candidate or one of several called concurrently. */
  readonly isWhole: boolean;
  readonly terms?: Terms | undefined;
}

/** Whether a pushed request ended without a response event from the agent. */
export const isUnanswered = (reply: ResponseEvent | 'timeout'): boolean =>
  reply === 'timeout' || reply.status === 'timeout' || [BUSY, LOST, BAD_RESPONSE].includes(reply.error?.code ?? '');

/** How a reply counts for the breakers. A timeout does not count if earlier agents had used up part of the time. */
export function countedResult(reply: Reply, { candidate, action, timeoutMs, isWhole }: SentRequest): CountedResult {
  if (reply === 'returned' || reply === 'lost' || reply === 'aborted') return ['released'];
  // These breakers also stop tasks, which an agent that serves no requests must keep getting.
  if (candidate.isPresumed && isUnanswered(reply)) return ['released'];
  if (reply === 'timeout')
    return isWhole ? ['failed', errorRecord(RequestTimeout(candidate.agentId, action, timeoutMs))] : ['released'];
  const { status, error } = reply;
  if (status === 'success') return ['succeeded'];
  const { code = 'ERROR', message = 'no message' } = error ?? {};
  if (code === BUSY || code === NOT_OFFERED || code === EXPIRED || (status === 'timeout' && !isWhole))
    return ['released'];
  // A response has no `retryable`, so only the class of its error can declare a deliberate failure.
  const record = (error ?? { code, message }) as ErrorRecord;
  if (isNamedIn(['NonRetryableError', 'NOT_RETRYABLE'], record) && !showsOutage(record)) return ['succeeded'];
  return ['failed', { code, message }];
}
