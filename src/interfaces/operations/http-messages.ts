// The operations with which HTTP agents receive events, thread messages and votes, publish events and respond to
// requests; see docs/integrations/http-agents.md. Requests are claimed in api/routes/claim-requests.ts.

import { z } from 'zod';
import { clip } from '../../base/clip.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { httpAdviceFields, reportedAdvice } from '../../base/errors/reported-advice.js';
import { reportedError } from '../../base/errors/schema.js';
import { json } from '../../base/json/value.js';
import { agentName, messageId, name, runId, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { errorInText } from '../../base/wire/agent-events.js';
import { matchesTopic } from '../../core/messaging/events/rules.js';
import { responseEvent } from '../../core/messaging/requests/contract.js';
import { ACK_OUTCOMES } from '../../core/messaging/requests/mailbox.js';
import { eventRetryPolicy } from '../../core/messaging/subscriptions/contract.js';
import { judgeEvent } from '../../core/messaging/subscriptions/rules.js';
import { boundPatterns } from '../../core/messaging/subscriptions/subscription-queue.js';
import { vote } from '../../core/ports/votes/contract.js';
import { failedWith } from '../../core/queue/attempt/settle.js';
import { originOfParent, ownersOfParent } from '../../core/queue/submit/parent.js';
import { traceExtras } from '../../core/tasks/contract.js';
import { message } from '../../modules/collaboration/threads/contract.js';
import { httpAgentsOf } from '../http-agents/agents.js';
import { eventRecord } from '../http-agents/event-record.js';
import { awaitMessages, awaitVotes } from '../http-agents/pending.js';
import { respond, returnAddressOf } from '../http-agents/request-relay.js';
import { operation } from './operation.js';
import { OF_AGENT } from './scoping.js';

const BUS_ERRORS = ['BROKER_UNAVAILABLE', 'THROTTLED'];
const CONFIRM_ERRORS = [...BUS_ERRORS, 'CONFIRM_TIMEOUT', 'PUBLISH_NACKED'];
const ofAgent = ({ agent_id: id }: { readonly agent_id: string }): string => id;
const params = z.strictObject({ agent_id: agentName });

export const pollFields = {
  max: z.int().min(1).max(100).default(1),
  wait_seconds: z.number().min(1).max(60).default(30).meta({ description: 'How long to wait if there are none.' }),
};

const respondToRequest = operation({
  id: 'respondToRequest',
  path: 'POST /agents/{agent_id}/requests/respond',
  role: 'agent',
  scope: OF_AGENT,
  summary: 'Respond to a claimed request',
  description:
    'Safe to repeat. An error with the code AGENT_BUSY declines the request: the caller then tries another agent.',
  params,
  input: takes(
    'RequestOutcome',
    z.strictObject({
      reply_to: z
        .string()
        .max(8000)
        .optional()
        .meta({ description: 'From the claim, unchanged. Required without `request_id`.' }),
      request_id: z.string().max(128).optional().meta({ description: 'The `event_id` of the claimed request.' }),
      status: z
        .enum([...responseEvent.shape.status.options, 'failure'])
        .default('success')
        .meta({ description: '`failure` is an `error` whose message defaults to the `result`.' }),
      result: json.optional(),
      untrusted: responseEvent.shape.untrusted,
      error: z.looseObject({ code: z.string().min(1).max(64), message: z.string().max(2000) }).optional(),
      retryable: z
        .boolean()
        .optional()
        .meta({ description: 'For a request with `attempt`: whether a retry can succeed.' }),
      retry_after_seconds: httpAdviceFields.retry_after_seconds.meta({
        description: 'The minimum wait before a retry.',
      }),
    }),
  ),
  answer: 'The response was sent. The caller may have stopped waiting.',
  errors: CONFIRM_ERRORS,
  ofAgent,
  async run({ client: { instance } }, { agent_id, reply_to, request_id, status, ...outcome }) {
    const address = reply_to ?? (request_id && (await returnAddressOf(instance, agent_id, request_id)));
    if (address === undefined) throw InvalidInput('The response', 'reply_to: it is required without request_id');
    if (status !== 'failure') return respond(instance, agent_id, address, { ...outcome, status });
    const { result = 'no message' } = outcome;
    const error =
      outcome.error ?? errorInText.parse(clip(typeof result === 'string' ? result : JSON.stringify(result), 2000));
    return respond(instance, agent_id, address, { ...outcome, status: 'error', error });
  },
});

const publishEvent = operation({
  id: 'publishEvent',
  path: 'POST /api/v1/topics/{topic}/events',
  role: 'agent',
  summary: 'Publish an event to a topic',
  description: "The event's `by` names the caller. A repeated call publishes it again.",
  params: z.strictObject({ topic: z.string().meta({ description: 'Lower-case words joined by dots.' }) }),
  input: takes(
    'PublishedEvent',
    z.strictObject({
      data: json.default(null),
      parent: taskId.optional().meta({ description: 'The task that publishes it. The event names its root.' }),
    }),
  ),
  answer: 'RabbitMQ has confirmed the event, whether or not it has subscribers.',
  errors: [...CONFIRM_ERRORS, 'TASK_NOT_FOUND'],
  owners: ownersOfParent,
  async run({ client, origin }, { topic, data, parent }) {
    const { instance, identity: by } = client;
    const from = parent === undefined ? origin : await originOfParent(instance.ports.tasks, parent, origin);
    await instance.topics.publish(topic, data, {
      root: from?.root,
      tenant: from?.tenant,
      by,
      untrusted: from?.untrusted,
      traceparent: from?.traceparent,
      traceExtras: from?.traceExtras,
    });
  },
});

const shared = z.boolean().default(false).meta({
  description:
    "If true, the name belongs to the whole fleet, and all subscribers with that name share the events. An agent's credentials must then allow the name as a capability.",
});
const ofSubscription = {
  role: 'agent',
  params: params.extend({ name }),
  ofAgent,
  offers: (given: { readonly name: string; readonly shared: boolean }) => (given.shared ? [given.name] : []),
} as const;

const subscribe = operation({
  ...ofSubscription,
  id: 'subscribe',
  path: 'PUT /agents/{agent_id}/subscriptions/{name}',
  summary: 'Create a durable subscription, or add a pattern to it',
  input: takes(
    'SubscriptionSpec',
    z.strictObject({
      pattern: z.string().meta({ description: "A topic in which '*' matches one word and '#' any number." }),
      shared,
      replace: z
        .boolean()
        .default(false)
        .meta({ description: 'Remove the patterns that the subscription had before.' }),
    }),
  ),
  answer: 'Matching events are kept from now on.',
  errors: ['BROKER_UNAVAILABLE', 'TOPOLOGY_MISSING'],
  run({ client: { instance }, origin }, { agent_id: agent, pattern, replace, ...rest }) {
    const bound = origin?.scope === undefined ? [] : boundPatterns(instance, [pattern]);
    const own = [...instance.modules.eventNames].find((event) => bound.some((each) => matchesTopic(each, event)));
    if (own !== undefined)
      throw Forbidden(
        `Subscribing to '${pattern}'`,
        `Muster's own events, such as '${own}', show the work of all agents, so it needs a key with --only '*'`,
      );
    return httpAgentsOf(instance).subscriptions.subscribe({ agent, ...rest }, pattern, replace);
  },
});

const eventContext = z.strictObject({
  id: z.string().meta({ description: 'The same in every attempt and replay of the event.' }),
  attempt: z.int(),
  traceparent: z.string().optional().meta({ description: "The publisher's trace context." }),
  trace_extras: traceExtras.optional(),
  key: z.string().optional().meta({ description: 'The same in the repeats that a lost connection causes.' }),
  may_repeat: z
    .boolean()
    .meta({ description: 'If the agent has handled this `key`, it can just acknowledge the event.' }),
});

const claimEvents = operation({
  ...ofSubscription,
  id: 'claimEvents',
  path: 'POST /agents/{agent_id}/subscriptions/{name}/claim',
  summary: 'Claim events of a subscription, or wait for one',
  input: takes(
    'EventClaim',
    z.strictObject({
      shared,
      ...pollFields,
      ack_seconds: z.number().min(1).max(600).default(60).meta({
        description: 'An event that is not acknowledged within this time counts as failed, and is delivered again.',
      }),
      patterns: z.array(z.string().max(200)).min(1).max(100).optional().meta({
        description: "The patterns of this agent's handler. The claim then leaves out the events of other releases.",
      }),
      ordered: z.boolean().default(false).meta({
        description: 'Claim one event, and only when no other ordered claim holds one.',
      }),
    }),
  ),
  output: gives(
    'ClaimedEvents',
    z.strictObject({
      events: z.array(z.strictObject({ receipt: z.string(), event: eventRecord })),
      deliveries: z.record(z.string(), eventContext).meta({ description: 'By receipt.' }),
    }),
  ),
  answer: 'The events, or none if the wait timed out.',
  errors: ['SUBSCRIPTION_NOT_FOUND', 'BROKER_UNAVAILABLE', 'OVERLOADED'],
  async run({ client, signal }, { agent_id: agent, max, wait_seconds, ack_seconds, ordered, ...rest }) {
    const { subscriptions } = httpAgentsOf(client.instance);
    const options = { max, waitMs: wait_seconds * 1000, signal };
    return subscriptions[ordered ? 'claimInOrder' : 'claim']({ agent, ...rest }, options, ack_seconds * 1000);
  },
});

const receipt = z.string().regex(/^[\w/-]{1,80}\.[a-z0-9]{20}$/, { error: 'send the `receipt` of an event unchanged' });

const acknowledgeEvents = operation({
  id: 'acknowledgeEvents',
  path: 'POST /agents/{agent_id}/events/ack',
  role: 'agent',
  summary: 'Acknowledge claimed events',
  description: 'Safe to repeat. Receipts that have expired are ignored.',
  params,
  input: takes(
    'EventAcknowledgement',
    z.strictObject({
      receipts: z.array(receipt).max(100),
      outcome: z.enum(ACK_OUTCOMES).default('done').meta({
        description:
          'done: remove the events. failed: deliver them again immediately, up to 20 times; `events/fail` waits instead. released: return them unhandled. working: restart `ack_seconds`.',
      }),
    }),
  ),
  answer: 'The acknowledgement was sent.',
  errors: BUS_ERRORS,
  ofAgent,
  run: ({ client }, { agent_id, receipts, outcome }) =>
    httpAgentsOf(client.instance).held.acknowledge({ agent: agent_id, receipts, outcome }),
});

const failEvent = operation({
  id: 'failEvent',
  path: 'POST /agents/{agent_id}/events/fail',
  role: 'agent',
  summary: 'Report that the handler of a claimed event has failed',
  description: 'The event is retried after a backoff, or becomes a dead letter with this error. Safe to repeat.',
  params,
  input: takes(
    'EventFailure',
    z.strictObject({
      receipt,
      attempt: z.int().min(1).meta({ description: 'From the claim, plus one for each retry with `keep`.' }),
      error: reportedError,
      retryable: z.boolean().default(true).meta({ description: 'Set to false to make it a dead letter immediately.' }),
      retry_after_seconds: httpAdviceFields.retry_after_seconds.meta({
        description: 'The minimum wait before a retry.',
      }),
      classes: httpAdviceFields.classes,
      retry: eventRetryPolicy.default({}),
      keep: z.boolean().default(false).meta({
        description:
          'The agent keeps the receipt, and retries the event itself after the wait. That preserves the order.',
      }),
    }),
  ),
  output: gives(
    'EventVerdict',
    z.strictObject({
      retry_in_seconds: z.number().optional().meta({ description: 'Absent if the event becomes a dead letter.' }),
    }),
  ),
  answer: 'The failure was sent.',
  errors: BUS_ERRORS,
  ofAgent,
  async run({ client: { instance } }, { agent_id: agent, receipt, attempt, error, retry, keep, ...advice }) {
    const verdict = judgeEvent(failedWith(error, reportedAdvice(advice)), retry, attempt, instance.ports.random());
    const failure = { attempt, verdict, keep };
    await httpAgentsOf(instance).held.acknowledge({ agent, receipts: [receipt], outcome: 'failed', failure });
    return verdict.do === 'retry' ? { retry_in_seconds: verdict.afterMs / 1000 } : {};
  },
});

const unsubscribe = operation({
  ...ofSubscription,
  id: 'unsubscribe',
  path: 'DELETE /agents/{agent_id}/subscriptions/{name}',
  summary: 'Delete a subscription with its events',
  input: takes('SubscriptionRemoval', z.strictObject({ shared })),
  answer: 'The subscription no longer exists.',
  errors: ['BROKER_UNAVAILABLE'],
  run: ({ client }, { agent_id: agent, ...rest }) =>
    httpAgentsOf(client.instance).subscriptions.unsubscribe({ agent, ...rest }),
});

const waitInput = (id: z.ZodString) =>
  z.strictObject({
    except: z.array(id).max(10_000).default([]).meta({ description: 'Ids to omit, such as those being handled.' }),
    wait_seconds: z.number().min(0).max(60).meta({ description: 'How long to wait if there are none.' }),
  });

const waitForMessages = operation({
  id: 'waitForMessages',
  path: 'POST /agents/{agent_id}/messages/wait',
  role: 'agent',
  summary: "Get an agent's unread messages, or wait for one",
  description: 'A message is returned until it is marked as read.',
  params,
  input: takes('MessageWait', waitInput(messageId)),
  output: gives('UnreadMessages', z.strictObject({ messages: z.array(message) })),
  answer: 'Up to 100 messages, oldest first within each thread.',
  ofAgent,
  async run({ client, signal }, { agent_id, except, wait_seconds }) {
    const wait = { except: new Set(except), waitMs: wait_seconds * 1000, signal };
    return { messages: await awaitMessages(client.instance, agent_id, wait) };
  },
});

const waitForVotes = operation({
  id: 'waitForVotes',
  path: 'POST /agents/{agent_id}/votes/wait',
  role: 'agent',
  summary: "Get the open votes that await an agent's ballot, or wait for one",
  params,
  input: takes('VoteWait', waitInput(runId)),
  output: gives('PendingVotes', z.strictObject({ votes: z.array(vote) })),
  answer: 'Up to 100 votes, newest first.',
  ofAgent,
  async run({ client, signal }, { agent_id, except, wait_seconds }) {
    const wait = { except: new Set(except), waitMs: wait_seconds * 1000, signal };
    return { votes: await awaitVotes(client.instance, agent_id, wait) };
  },
});

export const operations = [
  respondToRequest,
  publishEvent,
  subscribe,
  claimEvents,
  acknowledgeEvents,
  failEvent,
  unsubscribe,
  waitForMessages,
  waitForVotes,
];
