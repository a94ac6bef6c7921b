// Direct requests to agents. The reply is returned as the HTTP response, or posted to `callback_url`.

import { z } from 'zod';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorRecord } from '../../../base/errors/record.js';
import { json } from '../../../base/json/value.js';
import { AGENT_PATTERN, agentName, name, show, taskId } from '../../../base/names.js';
import { priorityInput } from '../../../base/priority.js';
import { gives, takes } from '../../../base/validation/named-schemas.js';
import { selectsStrict, strictResponse, uuidOf } from '../../../base/wire/agent-events.js';
import { withMembers } from '../../../core/messaging/requests/candidates.js';
import { type ResponseEvent, requestRetryPolicy, responseEvent } from '../../../core/messaging/requests/contract.js';
import { RequestFailed } from '../../../core/messaging/requests/errors.js';
import { STRATEGIES } from '../../../core/messaging/requests/rules.js';
import { originOfParent } from '../../../core/queue/submit/parent.js';
import type { Origin } from '../../../core/queue/task/origin.js';
import { untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { OF_PARENT, type Scoping } from '../../operations/scoping.js';
import { actorOf, callerOf, originOf } from '../actor.js';
import { type Call, ok, type Route, type RouteResponse, route } from '../route.js';

const DEFAULT_S = 50;
const DEFAULT_LONG_S = 300;
const EVERYONE = '*';
export const OF_EVENT = ['event_id', 'source_agent', 'target_agent', 'created_at'] as const;

const target = z.string().refine((text) => text === EVERYONE || AGENT_PATTERN.test(text), {
  error: ({ input }) => `${show(input)} is not a name: use an agent id, a capability, 'any' or '*'`,
});
const common = {
  action: name.meta({ description: 'The capability that the agent should run.' }),
  parameters: json.optional(),
  timeout_seconds: z.number().positive().max(3600).nullish().meta({
    description: 'How long to wait for the reply. Default: 50, or 300 for an event or with a callback.',
  }),
  priority: priorityInput.nullish(),
  correlation_id: z.string().min(1).max(128).nullish(),
  wait: z.boolean().optional().meta({ description: 'Wait for a free agent, by priority, within the timeout.' }),
  retry: z.union([z.boolean(), requestRetryPolicy]).optional().meta({
    description:
      'Retry a retryable failure, or the loss of the agent, within the timeout. `true` means three attempts.',
  }),
  parent: taskId.optional().meta({ description: 'The task that makes the request, so that MUSTER_MAX_HOPS applies.' }),
};
const agentRequest = takes(
  'AgentRequest',
  z
    .strictObject({
      target: target.optional().meta({
        description:
          "An agent id, a capability, 'any' for any agent that offers the action, or '*' for a broadcast. `strategy` chooses among several agents. Required without `event_type`.",
      }),
      ...common,
      strategy: z.enum(STRATEGIES).optional().meta({
        description: 'How to choose among several agents if `target` is not an agent id. Default: least-connections.',
      }),
      exclude: z.array(agentName).max(1000).optional().meta({ description: 'The agents that ignore a broadcast.' }),
      callback_url: z.url().max(2000).nullish().meta({
        description: 'Post the response to this URL as JSON. The request then returns immediately.',
      }),
      event_type: z.literal('agent_request').optional().meta({
        description: 'Makes the body a request event. The result is then a response event even if the request failed.',
      }),
      event_id: z
        .string()
        .regex(/^[!-~]{1,128}$/)
        .nullish()
        .meta({ description: "Becomes the response's `request_id`." }),
      source_agent: z.string().min(1).max(128).nullish().meta({ description: 'The sender. Default: the caller.' }),
      target_agent: target.nullish().meta({ description: 'The `target` of an event. Required with `event_type`.' }),
      created_at: z.string().max(64).nullish(),
    })
    .superRefine((body, context) => {
      const refuse = (field: string, message: string) => context.addIssue({ code: 'custom', path: [field], message });
      if (body.event_type === undefined) {
        if (body.target === undefined) refuse('target', 'it is required');
        for (const field of OF_EVENT) if (body[field] != null) refuse(field, "it needs event_type: 'agent_request'");
      } else {
        if (body.target_agent == null) refuse('target_agent', 'it is required');
        if (body.target !== undefined) refuse('target', 'an event has target_agent instead');
      }
      if (body.exclude !== undefined && (body.target ?? body.target_agent) !== EVERYONE)
        refuse('exclude', "it applies only to the target '*'");
    }),
);
const gathering = takes(
  'Gathering',
  z.strictObject({
    targets: z
      .union([z.literal('all'), z.array(agentName).max(1000)])
      .meta({ description: "Agent ids, or 'all' for every agent that offers the action." }),
    ...common,
  }),
);
const response = gives('AgentResponse', responseEvent);
const accepted = gives('AcceptedRequest', z.strictObject({ request_id: z.string() }));
const gathered = gives(
  'Gathered',
  z.strictObject({
    replies: z.record(z.string(), json).meta({ description: 'The results, by agent.' }),
    errors: z.record(z.string(), z.string()).meta({ description: 'The error messages, by agent.' }),
    silent: z.array(z.string()).meta({ description: 'The agents that did not reply in time.' }),
    untrusted: untrusted.optional(),
  }),
);
const ERRORS = ['UNTRUSTED_REFUSED', 'TASK_NOT_FOUND', 'THROTTLED', 'BROKER_UNAVAILABLE', 'CLOSED'];

const OF_REQUEST: Scoping<Common> = {
  ...OF_PARENT,
  calls: ({ action }) => [action],
  refuses: (_, { tenants }) => (tenants ? 'a request has no tenant and no budget; submit a task instead' : undefined),
};

export const requestRoutes: readonly Route[] = [
  route({
    method: 'POST',
    path: '/api/v1/requests',
    id: 'askAgent',
    tag: 'requests',
    scope: OF_REQUEST,
    summary: 'Send a request to an agent and get its reply',
    description:
      'The request is not stored. With `callback_url` the response is posted there, in up to 5 attempts, or else becomes a dead letter. Redirects are not followed. The headers are those of Standard Webhooks: webhook-id, webhook-timestamp, webhook-signature. With the header `muster-strict-events: true`, a response event has all its fields, and its `error` is a string.',
    role: 'agent',
    body: agentRequest,
    ofAgent: ({ body }) => body.source_agent ?? undefined,
    responses: {
      200: { description: "The agent's reply.", schema: response },
      202: { description: 'The request was sent. Responses are posted to `callback_url`, if given.', schema: accepted },
    },
    errors: [
      'REQUEST_TIMEOUT',
      'REQUEST_FAILED',
      'NO_AGENT_AVAILABLE',
      'CIRCUIT_OPEN',
      'OVERLOADED',
      'CONFIRM_TIMEOUT',
      'PUBLISH_NACKED',
      ...ERRORS,
    ],
    async handle(given) {
      const { body, signal } = given;
      const isStrict = selectsStrict(given.headers);
      const origin = await originOfSender(given, body.source_agent);
      const call = { ...given, isStrict, origin, client: given.client.onBehalfOf(origin) };
      const to = (body.target ?? body.target_agent)!;
      const id = body.event_id ?? uuidOf(call.client.instance.ports.names.runId());
      if (to === EVERYONE) return broadcast(call, id);
      if (body.callback_url != null) {
        await postLater(call, id, () => responseEventOf(call, to, id));
        return { status: 202, body: { request_id: id } };
      }
      if (body.event_type !== undefined) return ok(formFor(call, await responseEventOf(call, to, id, signal)));
      const reply = await sendRequest(call, to, DEFAULT_S, signal);
      if (reply.status === 'success') return ok(formFor(call, reply));
      const { code = 'ERROR', message = 'no message' } = reply.error ?? {};
      throw RequestFailed(to, body.action, message, {
        details: { code, agent: reply.source_agent, untrusted: reply.untrusted },
      });
    },
  }),
  route({
    method: 'POST',
    path: '/api/v1/requests/gather',
    id: 'gatherReplies',
    tag: 'requests',
    scope: OF_REQUEST,
    summary: 'Send a request to several agents and get their replies',
    role: 'agent',
    body: gathering,
    responses: { 200: { description: 'All agents have replied, or the timeout has passed.', schema: gathered } },
    errors: ERRORS,
    async handle(call) {
      const { body, signal } = call;
      const client = call.client.onBehalfOf(await originOfSender(call));
      return ok(await client.gather(body.targets, body.action, body.parameters, optionsOf(body, DEFAULT_S, signal)));
    },
  }),
];

type Common = z.output<z.ZodObject<typeof common>>;
type RequestCall = Call<undefined, undefined, z.output<typeof agentRequest>> & {
  readonly isStrict: boolean;
  readonly origin: Origin;
};

/** A response in the form that the caller has selected. */
const formFor = ({ isStrict }: RequestCall, event: ResponseEvent): object =>
  isStrict ? strictResponse(event) : { ...event, event_id: uuidOf(event.event_id) };

/** Requests name the caller, and not this process, as their source. */
async function originOfSender(call: Call<unknown, unknown, Common>, source?: string | null): Promise<Origin> {
  const { client, body } = call;
  const own = { ...originOf(call), source: source ?? client.identity.slice(0, 128) };
  const { tasks } = client.instance.ports;
  return body.parent === undefined ? own : originOfParent(tasks, body.parent, own);
}

function optionsOf(body: Common, defaultSeconds: number, signal?: AbortSignal) {
  return {
    timeoutMs: (body.timeout_seconds ?? defaultSeconds) * 1000,
    priority: body.priority ?? undefined,
    correlationId: body.correlation_id ?? undefined,
    wait: body.wait,
    retry: body.retry,
    signal,
  };
}

function sendRequest({ client, body }: RequestCall, to: string, defaultSeconds: number, signal?: AbortSignal) {
  const options = { ...optionsOf(body, defaultSeconds, signal), strategy: body.strategy };
  return client.ask(to, body.action, body.parameters, options).catch((error) => {
    if (signal?.aborted !== true) throw error;
    const why = 'the API is stopping; the agent may or may not have done the work';
    throw RequestFailed(to, body.action, why, { details: { code: 'CLOSED' } });
  });
}

/** With a callback, each agent is asked separately, and its response is posted with its own `webhook-id`. */
async function broadcast(call: RequestCall, id: string): Promise<RouteResponse> {
  const { client, body } = call;
  const { action, parameters, exclude = [] } = body;
  if (body.callback_url == null)
    await client.broadcast(action, parameters, { ...optionsOf(body, DEFAULT_LONG_S), exclude });
  else {
    const registry = await client.instance.agents();
    const excluded = withMembers(registry, exclude);
    const agents = registry
      .byCapability(action)
      .filter(({ agent_id, status }) => status !== 'offline' && !excluded.includes(agent_id));
    call.services.callbacks.check(body.callback_url, callerOf(call.principal), agents.length);
    await Promise.all(
      agents.map(({ agent_id: to }) => postLater(call, `${id}/${to}`, () => responseEventOf(call, to, id))),
    );
  }
  return { status: 202, body: { request_id: id } };
}

function postLater(call: RequestCall, id: string, respond: () => Promise<ResponseEvent>): Promise<void> {
  const { services, body, principal, origin } = call;
  const request = { target: body.target ?? body.target_agent, action: body.action, parameters: body.parameters };
  return services.callbacks.start({ url: body.callback_url!, id, by: callerOf(principal), origin, request }, async () =>
    formFor(call, await respond()),
  );
}

/** Failures and timeouts also become response events, so a callback is always posted. */
async function responseEventOf(
  call: RequestCall,
  to: string,
  id: string,
  signal?: AbortSignal,
): Promise<ResponseEvent> {
  const { ports, config } = call.client.instance;
  const { clock, names } = ports;
  const from = clock.monotonic();
  const own = { request_id: id, target_agent: call.body.source_agent ?? actorOf(call.principal, config) };
  const isEvent = call.body.event_type !== undefined;
  // An event has all its fields.
  const absent = isEvent ? { result: null, error: null } : {};
  try {
    return { ...absent, ...(await sendRequest(call, to, DEFAULT_LONG_S, signal)), ...own };
  } catch (error) {
    const { code, message } = errorRecord(error);
    const isLate = error instanceof MusterError && error.code === 'REQUEST_TIMEOUT';
    return {
      event_type: 'agent_response',
      event_id: names.runId(),
      source_agent: isEvent || call.body.target === EVERYONE ? to : call.client.instance.id,
      ...own,
      status: isLate ? 'timeout' : 'error',
      ...absent,
      error: { code, message },
      duration_ms: Math.round(clock.monotonic() - from),
      created_at: new Date(clock.now()).toISOString(),
    };
  }
}
