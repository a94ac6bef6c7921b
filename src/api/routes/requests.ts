// Direct requests to agents. The reply is returned as the HTTP response, or posted to `callback_url`.
import { z } from 'zod';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { json } from '../../base/json/value.js';
import { agentName, name } from '../../base/names.js';
import { priorityInput } from '../../base/priority.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { responseEvent } from '../../features/requests/contract.js';
import { RequestFailed } from '../../features/requests/errors.js';
import { STRATEGIES } from '../../features/requests/rules.js';
import { actorOf, callerOf } from '../actor.js';
import { type Call, ok, type Route, route } from '../route.js';

const agentRequest = takes(
  'AgentRequest',
  z.strictObject({
    target: agentName.meta({
      description:
        "An agent id, a capability, or 'any' for any agent that offers the action. `strategy` chooses among several agents.",
    }),
    action: name.meta({ description: 'The capability that the agent should run.' }),
    parameters: json.optional(),
    timeout_seconds: z.number().positive().max(3600).optional().meta({
      description: 'How long to wait for the reply. Default: 50, or 300 with a callback.',
    }),
    priority: priorityInput.optional(),
    strategy: z.enum(STRATEGIES).optional().meta({
      description: 'How to choose among several agents if `target` is not an agent id. Default: least-connections.',
    }),
    correlation_id: z.string().min(1).max(128).optional(),
    callback_url: z.url().max(2000).optional().meta({
      description: 'Post the response to this URL as JSON. The request then returns immediately.',
    }),
  }),
);
const response = gives('AgentResponse', responseEvent);
const accepted = gives('AcceptedRequest', z.strictObject({ request_id: z.string() }));
const DEFAULT_S = 50;
const DEFAULT_CALLBACK_S = 300;

export const requestRoutes: readonly Route[] = [
  route({
    method: 'POST',
    path: '/api/v1/requests',
    id: 'askAgent',
    tag: 'requests',
    summary: 'Send a request to an agent and get its reply',
    description:
      'The request is not stored. With `callback_url` the response is posted there, in up to 5 attempts. Redirects are not followed. The headers are those of Standard Webhooks: webhook-id, webhook-timestamp, webhook-signature.',
    role: 'agent',
    body: agentRequest,
    responses: {
      200: { description: "The agent's reply.", schema: response },
      202: { description: 'The request was sent. Its response will be posted to `callback_url`.', schema: accepted },
    },
    errors: [
      'REQUEST_TIMEOUT',
      'REQUEST_FAILED',
      'NO_AGENT_AVAILABLE',
      'CIRCUIT_OPEN',
      'OVERLOADED',
      'THROTTLED',
      'BROKER_UNAVAILABLE',
      'CLOSED',
    ],
    async handle(call) {
      const { body, client, services, traceparent, principal } = call;
      if (body.callback_url !== undefined) {
        const id = client.instance.ports.names.runId();
        const callback = { url: body.callback_url, id, by: callerOf(principal), traceparent };
        services.callbacks.start(callback, () => responseEventOf(call, id));
        return { status: 202, body: { request_id: id } };
      }
      const reply = await sendRequest(call, DEFAULT_S, call.signal).catch((error) => {
        if (!call.signal.aborted) throw error;
        const why = 'the API is stopping; the agent may or may not have done the work';
        throw RequestFailed(body.target, body.action, why, { details: { code: 'CLOSED' } });
      });
      if (reply.status === 'success') return ok(reply);
      const { code = 'ERROR', message = 'no message' } = reply.error ?? {};
      throw RequestFailed(body.target, body.action, message, { details: { code, agent: reply.source_agent } });
    },
  }),
];

type RequestCall = Call<undefined, undefined, z.output<typeof agentRequest>>;

function sendRequest({ client, body }: RequestCall, defaultSeconds: number, signal?: AbortSignal) {
  const {
    target,
    action,
    parameters,
    timeout_seconds: seconds,
    priority,
    correlation_id: correlation,
    strategy,
  } = body;
  return client.ask(target, action, parameters, {
    timeoutMs: (seconds ?? defaultSeconds) * 1000,
    priority,
    strategy,
    correlationId: correlation,
    signal,
  });
}

/** The callback body. Failures and timeouts also become response events, so a callback is always posted. */
async function responseEventOf(call: RequestCall, id: string): Promise<z.output<typeof responseEvent>> {
  const { clock, names } = call.client.instance.ports;
  const from = clock.monotonic();
  const own = { request_id: id, target_agent: actorOf(call.principal, call.client.instance.config) };
  try {
    return { ...(await sendRequest(call, DEFAULT_CALLBACK_S)), ...own };
  } catch (error) {
    const { code, message } = errorRecord(error);
    const isLate = error instanceof MusterError && error.code === 'REQUEST_TIMEOUT';
    return {
      event_type: 'agent_response',
      event_id: names.runId(),
      source_agent: call.client.instance.id,
      ...own,
      status: isLate ? 'timeout' : 'error',
      error: { code, message },
      duration_ms: Math.round(clock.monotonic() - from),
      created_at: new Date(clock.now()).toISOString(),
    };
  }
}
