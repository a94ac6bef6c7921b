// The schemas of messages other than tasks: requests, responses, and the reports of bus-only agents.

import { z } from 'zod';
import { retryPolicy } from '../../../base/async/retry.js';
import { errorRecord } from '../../../base/errors/schema.js';
import { json } from '../../../base/json/value.js';
import { priorityInput } from '../../../base/priority.js';
import { untrusted } from '../../queue/task/untrusted/contract.js';

/** A request to an agent. It exists only as a message, and is not stored. */
export const requestEvent = z.looseObject({
  event_type: z.literal('agent_request'),
  event_id: z.string().min(1).max(128),
  source_agent: z.string().max(128),
  target_agent: z.string().max(128).meta({ description: "An agent id, or '*' for a broadcast." }),
  action: z.string().min(1).max(128),
  parameters: json.default({}),
  callback_url: z.url().nullish(),
  priority: priorityInput.default('medium'),
  timeout_seconds: z.number().positive().default(300),
  correlation_id: z.string().max(128).nullish(),
  untrusted: untrusted.optional(),
  created_at: z.string(),
});
export type RequestEvent = z.infer<typeof requestEvent>;

export const responseEvent = z.looseObject({
  /** Identifies a response. */
  event_type: z.literal('agent_response'),
  /** The id of the response. */
  event_id: z.string(),
  request_id: z.string().meta({ description: "The request's event_id." }),
  /** The agent that responded. */
  source_agent: z.string(),
  /** The caller. */
  target_agent: z.string(),
  /** How the request ended. */
  status: z.enum(['success', 'error', 'timeout']),
  /** What the handler returned. */
  result: json.optional(),
  /** Why the request failed. */
  error: errorRecord.nullish(),
  untrusted: untrusted.optional(),
  /** How long the request took. */
  duration_ms: z.number(),
  /** When the response was created. */
  created_at: z.string(),
});
export type ResponseEvent = z.infer<typeof responseEvent>;

/** No limit applies to a request, and every failure counts as an attempt. */
export const requestRetryPolicy = retryPolicy.omit({ max_rate_limited: true, max_outage_ms: true, pause_limit: true });

const WORDS: ReadonlySet<unknown> = new Set(['critical', 'high', 'medium', 'low']);
const isName = (value: unknown): boolean => typeof value === 'string' && value.length > 0 && value.length <= 128;
/** JSON can contain 1e999, which parses as Infinity. */
const isNumber = (value: unknown): boolean => Number.isFinite(value);
const isAbsent = (value: unknown): boolean => value === undefined || value === null;

/**
 * A fast path for requests in the form that the SDK writes, which are valid and which the schema would not change.
 * Schema validation takes longer than parsing the message.
 */
export function isUsualRequest(body: unknown): body is RequestEvent {
  const request = (body ?? {}) as Partial<Record<keyof RequestEvent, unknown>>;
  return (
    request.event_type === 'agent_request' &&
    isName(request.event_id) &&
    isName(request.source_agent) &&
    isName(request.target_agent) &&
    isName(request.action) &&
    request.parameters !== undefined &&
    isAbsent(request.callback_url) &&
    request.untrusted === undefined &&
    WORDS.has(request.priority) &&
    isNumber(request.timeout_seconds) &&
    Number(request.timeout_seconds) > 0 &&
    (isAbsent(request.correlation_id) || isName(request.correlation_id)) &&
    typeof request.created_at === 'string'
  );
}

/** The same for a response without an error. */
export function isUsualResponse(body: unknown): body is ResponseEvent {
  const response = (body ?? {}) as Partial<Record<keyof ResponseEvent, unknown>>;
  return (
    response.event_type === 'agent_response' &&
    response.status === 'success' &&
    isName(response.event_id) &&
    isName(response.request_id) &&
    isName(response.source_agent) &&
    isName(response.target_agent) &&
    isAbsent(response.error) &&
    response.untrusted === undefined &&
    isNumber(response.duration_ms) &&
    typeof response.created_at === 'string'
  );
}
