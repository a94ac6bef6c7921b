// Schemas of an agent's record and its capabilities, with snake_case fields. schemas/agent.json and capability.json are
// generated from them.

import { z } from 'zod';
import { retryPolicy } from '../../base/async/retry.js';
import { defaultsOption, type StoredLevel, storedLevel } from '../../base/defaults.js';
import { agentOf } from '../../base/instances.js';
import { json } from '../../base/json/value.js';
import { agentName, name, releaseName } from '../../base/names.js';
import { breakerRecord } from '../policies/breakers/contract.js';
import { exposure } from '../ports/exposure/contract.js';
import { untrustedGuard } from '../queue/task/untrusted/contract.js';
import { expirationMs, labelFields, limitTexts } from '../tasks/contract.js';

/** The name of a label. */
export const routeBy = z.string().min(1).max(64);

export const capabilityRecord = z.looseObject({
  /** The name under which tasks are submitted. */
  name,
  /** What the capability does. */
  description: z.string().max(2000).default(''),
  parameters: z.record(z.string(), z.unknown()).default({}).meta({
    description: 'A JSON Schema, or the short form {"repo_url": "str", "pr_number": "int"}, which is expanded to one.',
  }),
  result: z.record(z.string(), z.unknown()).optional().meta({ description: 'JSON Schema of the result.' }),
  cost_estimate: z
    .string()
    .max(200)
    .optional()
    .meta({ description: 'Informational, such as "~100 tokens" or "~30s compute".' }),
  /** Keywords for search. */
  tags: z.array(z.string().max(64)).max(64).default([]),
  retry: retryPolicy
    .loose()
    .optional()
    .meta({ description: "The default retry policy. A task's own policy overrides it field by field." }),
  timeout_ms: z.number().optional().meta({
    description: 'The timeout that the agent applies to tasks without one. Such tasks are never reported as hung.',
  }),
  expiration_ms: expirationMs.optional().meta({
    description: 'How long a task without its own expiration may wait for its first attempt.',
  }),
  breaker: breakerRecord.optional().meta({
    description:
      "Overrides the circuit breaker settings. 'ignore' lists error codes that do not count as failures. false disables the breakers.",
  }),
  limits: limitTexts.optional().meta({
    description:
      "The limits that every task of the capability counts towards, in addition to the task's own. `openai=1200` is a key with a weight.",
  }),
  label_fields: labelFields.optional().meta({
    description: 'The input fields that become labels of its tasks, by label name: `{"customer": "customer.id"}`.',
  }),
  route_by: routeBy.optional().meta({
    description: 'A label of its tasks, such as `language`. Learned routing compares agents separately for each value.',
  }),
  expose: exposure.optional(),
  untrusted: untrustedGuard.optional(),
  accepts_untrusted: z.boolean().optional().meta({
    description: 'Without a guard, it runs even the untrusted work that another handler or a model has read.',
  }),
  workflow_versions: z.array(z.string()).optional().meta({
    description:
      'The versions of a workflow that the agent can continue, the current one first. Absent for other capabilities.',
  }),
});
export type CapabilityRecord = z.infer<typeof capabilityRecord>;

export const agentStatus = z.enum(['active', 'busy', 'offline']);
export const healthStatus = z.enum(['unknown', 'healthy', 'degraded', 'unhealthy']);

/** Each capability has four queues. */
export const MAX_CAPABILITIES = 256;

/** An agent's description of itself when it joins; the registry adds further fields. */
export const agentCard = z.looseObject({
  /** The agent's id in the fleet. */
  agent_id: agentName,
  /** The display name. */
  agent_name: z.string().min(1).max(200),
  pools: z.array(agentName).max(8).optional().meta({
    description: 'Names that it shares with its replicas. A request or gathering for such a name reaches one of them.',
  }),
  version: z.string().min(1).max(64).optional().meta({
    description: 'The version of the agent program. Versions are compared when a capability starts to fail.',
  }),
  muster_version: z.string().min(1).max(64).optional().meta({
    description: "The version of Muster's Python package, if the agent uses it.",
  }),
  release: releaseName.optional().meta({
    description:
      'The release of its code, such as a commit. Work that waits stays on the release that began it, and new work goes to the current one. Ignored for a bus-only agent.',
  }),
  /** The agent's HTTP base URL, under which managers probe its health. */
  base_url: z.url().optional(),
  request_delivery: z.enum(['claim', 'push', 'none']).optional().meta({
    description:
      'How an HTTP agent receives requests. claim: it polls for them. push: the API posts them to `<base_url>/agent-request`. Default: push with a `base_url`, otherwise none.',
  }),
  // A record is a card too, and one stored by release 0.6.0 has either level.
  defaults: (defaultsOption as z.ZodType<StoredLevel, StoredLevel>).optional().meta({ description: 'Has no effect.' }),
  asks_to_start: z.boolean().optional().meta({
    description:
      'A bus-only agent must set it to true, and run a task only after a manager has accepted its `task.started`.',
  }),
  validates_input: z.boolean().optional().meta({
    description: 'The agent checks its input, so its schemas may have keywords that Muster cannot apply.',
  }),
  strict_events: z.boolean().optional().meta({
    description:
      'If true, the request events of an HTTP or bus-only agent have all fields, a UUID as `event_id` and an integer `timeout_seconds`.',
  }),
  queues_on_demand: z.boolean().optional().meta({
    description: 'Set by an agent with the SDK that has `MUSTER_QUEUES=on-demand`. Ignored for other agents.',
  }),
  process_id: z
    .string()
    .regex(/^[\w-]{1,64}$/)
    .optional()
    .meta({
      description:
        'A random id that all agents of one process share. Tasks that may be crashing their agent run in different processes.',
    }),
  /** The capabilities that it offers. */
  capabilities: z
    .array(capabilityRecord)
    .max(MAX_CAPABILITIES, { error: `an agent offers at most ${MAX_CAPABILITIES} capabilities` }),
  /** How many tasks it runs concurrently. */
  capacity: z.int().min(1).max(10_000).default(1),
  reserve_p0: z.int().min(1).max(10_000).optional().meta({
    description: 'How many of its slots the agent keeps for P0 tasks. No other task is routed to them.',
  }),
  /** Tags by which agents are filtered, and which tasks may require. */
  tags: z.array(z.string().max(64)).max(64).default([]),
  /** Arbitrary JSON that is shown with the agent. */
  metadata: z.record(z.string().max(64), json).default({}),
});
export type AgentCard = z.infer<typeof agentCard>;

export const agentRecord = z.looseObject({
  ...agentCard.shape,
  defaults: storedLevel.optional().meta({ description: 'As in its card.' }),
  instance: z.string().meta({
    description:
      "The current process of this agent: '<agent_id>-<random>', 'bus:<agent_id>' for a bus-only agent, 'http:<agent_id>-<random>' over HTTP.",
  }),
  /** How it connects: to RabbitMQ and Redis ('full'), only to RabbitMQ ('bus'), or to the HTTP API. */
  kind: z.enum(['full', 'bus', 'http']),
  /** 'busy' means that all its slots are occupied. */
  status: agentStatus,
  /** The result of its last health check. */
  health_status: healthStatus,
  /** Whether it has stopped taking tasks. */
  draining: z.boolean(),
  stalled_since: z.string().optional().meta({
    description: 'Since when its event loop has been blocked. It keeps its tasks, and gets no new ones.',
  }),
  open_breakers: z
    .array(z.string())
    .optional()
    .meta({ description: 'Capabilities for which the agent takes no tasks because its circuit breaker is open.' }),
  /** The number of tasks that it holds. */
  in_flight: z.int(),
  stuck_slots: z.int().optional().meta({
    description: 'Slots whose handlers still run after a timeout or cancellation. `in_flight` includes them.',
  }),
  lease_ms: z.int().optional().meta({ description: 'The lease of an HTTP agent that registered with `replicas`.' }),
  /** When its last heartbeat arrived. */
  last_heartbeat: z.string(),
  /** When it first registered. */
  created_at: z.string(),
  /** When it last joined, or changed its card. */
  updated_at: z.string(),
});
export type AgentRecord = z.infer<typeof agentRecord>;

export const offers = ({ capabilities }: AgentRecord, capability: string): boolean =>
  capabilities.some(({ name }) => name === capability);

/** The capabilities of all these agents, with duplicates. */
export const offeredNames = (agents: readonly AgentRecord[]): string[] =>
  agents.flatMap(({ capabilities }) => capabilities.map(({ name }) => name));

/** The number of occupied slots. An agent may have more tasks, some of which are waiting for a slot. */
export const busySlots = ({ in_flight, capacity }: AgentRecord): number => Math.min(in_flight, capacity);

/** Whether the agent finds task queues that are declared after it has joined, and so needs none before. */
export const hasLazyQueues = ({ kind, queues_on_demand }: AgentRecord): boolean =>
  kind === 'full' && queues_on_demand === true;

/** Whether a capability with these agents gets each task queue on first use. */
export function areAllLazy(agents: readonly AgentRecord[]): boolean {
  const online = agents.filter(({ status }) => status !== 'offline');
  return online.length > 0 && online.every(hasLazyQueues);
}

/** Whether this is a further process of an agent (replicas.ts), whose id is then `agentOf(instance)`. */
export const isReplica = ({ agent_id, instance }: AgentRecord): boolean =>
  /--\d+$/.test(agent_id) && agent_id !== agentOf(instance);

/** Whether the record is that of agent `id`, or of one of its replicas. */
export const isProcessOf = (record: AgentRecord, id: string): boolean =>
  record.agent_id === id || (isReplica(record) && agentOf(record.instance) === id);

/** A search result with a breakdown of its score. Each part is between 0 and 1, and the score is their weighted sum. */
export const agentMatch = z.strictObject({
  /** The agent that matched. */
  agent: agentRecord,
  /** The weighted sum of `parts`. */
  score: z.number(),
  /** The components of the score, each from 0 to 1. */
  parts: z.strictObject({
    overlap: z.number(),
    availability: z.number(),
    health: z.number(),
    free_capacity: z.number(),
  }),
});
export type AgentMatch = z.infer<typeof agentMatch>;

/** An agent search. An agent must offer all `capabilities` to match. */
export const agentQuery = z.strictObject({
  /** Only agents that offer all of these. */
  capabilities: z.array(z.string()).optional(),
  /** Words to find in names, tags and descriptions. */
  keyword: z.string().optional(),
  /** Only agents that have all of these tags, themselves or on a capability. */
  tags: z.array(z.string()).optional(),
  /** Whether offline agents match too. Default: false. */
  include_offline: z.boolean().optional(),
});
export type AgentQuery = z.infer<typeof agentQuery>;

/** The details of a capability's pause. */
export const pauseRecord = z.strictObject({
  by: z.string().optional().meta({ description: 'The actor that paused it, as in the journal.' }),
  reason: z.string().optional(),
  since: z.string().optional().meta({ description: 'Absent if a version before format 1 paused it.' }),
});
export type PauseRecord = z.infer<typeof pauseRecord>;
