// Operations that register, list, search, drain and remove agents. Agents that register here have no Redis connection,
// and stay registered as long as they send heartbeats. The operations on their tasks are in http-agents.ts.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import type { NameRange } from '../../base/name-range.js';
import { agentName, name, releaseName, taskId } from '../../base/names.js';
import { flag, fromCursor, many, pageInStore, pageQuery, toCursor } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { isStoreUnavailable } from '../../core/journal/record.js';
import {
  type AgentRecord,
  agentCard,
  agentMatch,
  agentRecord,
  agentStatus,
  healthStatus,
} from '../../core/registry/contract.js';
import { findAgent, setDraining } from '../../core/registry/manage.js';
import { matchAgents } from '../../core/registry/search.js';
import { removeFromRegistry } from '../../core/tasks/recovery/remove-agent.js';
import { offer } from '../../modules/views/offers/contract.js';
import { readOffer } from '../../modules/views/offers/read.js';
import { httpAgentsOf } from '../http-agents/agents.js';
import { instance as ownInstance } from './http-agents.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';
import { OF_AGENT } from './scoping.js';

const card = takes(
  'AgentRegistration',
  agentCard.extend({
    kind: z.enum(['http', 'bus']).default('http').meta({
      description:
        'http: the agent claims its tasks over HTTP. bus: it consumes them from RabbitMQ and reports their results there.',
    }),
    instance: z.string().max(128).optional().meta({
      description:
        'To update the registration of a running http agent, pass the `instance` from the first response. Without it, the caller counts as a new process, and the tasks of the previous process are reassigned.',
    }),
    replicas: z.boolean().default(false).meta({
      description:
        'If true, http processes with this `agent_id` run side by side, each with its own record and a short lease. Each must send its `instance` with every call.',
    }),
    lease_seconds: z.number().min(1).max(600).optional().meta({
      description:
        'With `replicas`: the length of the lease. Default: MUSTER_LEASE_MS. Three intervals of MUSTER_HEARTBEAT_MS remain the upper limit.',
    }),
  }),
);
const record = gives('Agent', agentRecord);
const match = gives('AgentMatch', agentMatch);
const beat = gives(
  'Heartbeat',
  z.strictObject({
    agent_id: agentName.meta({ description: 'The id of the record of this process. That of a replica has a number.' }),
    next_within_ms: z.int().meta({
      description: 'Send the next heartbeat within this time. After three times as long, the agent counts as offline.',
    }),
    lost: z.array(taskId).meta({
      description:
        'The tasks in `holding` that the agent has lost: cancelled, timed out, or reassigned. It must stop working on them.',
    }),
    recalled: z.array(taskId).optional().meta({
      description: 'The cached workflows that can resume, or are no longer cached. Call `resume` for each within 5 s.',
    }),
  }),
);
const heartbeat = takes(
  'HeartbeatSent',
  z.strictObject({
    instance: z.string().max(128).optional().meta({
      description:
        'The `instance` from the registration. If set, the heartbeat is rejected if another process has since registered as this agent.',
    }),
    holding: z.array(taskId).max(1000).default([]).meta({ description: 'The tasks that an http agent is working on.' }),
    cached: z.array(taskId).max(1000).optional().meta({
      description: 'The suspended tasks whose code an http agent has kept.',
    }),
    stuck: z.int().min(0).optional().meta({
      description: 'The number of slots whose handlers still run although their attempts have ended.',
    }),
    port: z.int().min(0).max(65_535).optional().meta({
      description:
        'With `replicas`: the local port of this connection. If no proxy has changed it, the process counts as dead one second after the connection closes, unless it calls again.',
    }),
    wait_seconds: z.number().min(0).max(60).default(0).meta({
      description:
        'For an http agent that has lost no task: how long to wait for one of its tasks to be cancelled, including those that it claims meanwhile. Capped at half the heartbeat interval.',
    }),
  }),
);
const health = gives(
  'AgentHealth',
  z.strictObject({
    agent_id: agentName,
    status: agentStatus,
    health_status: healthStatus,
    draining: z.boolean(),
    in_flight: z.int(),
    capacity: z.int(),
    last_heartbeat: z.string(),
  }),
);
const params = z.strictObject({ agent_id: agentName });
const tag = z.string().min(1).max(64);

const changed = (action: string, id: string): Change => ({
  action,
  object: id,
  async state({ agents }) {
    const found = await agents.find(id);
    if (found === undefined) return undefined;
    const { draining, version, capabilities } = found;
    return { draining, version, capabilities: capabilities.map(({ name }) => name) };
  },
});

const registerAgent = operation({
  id: 'registerAgent',
  path: 'POST /register',
  role: 'agent',
  scope: OF_AGENT,
  summary: 'Register an agent, or update its registration',
  description:
    'The agent counts as offline after three missed heartbeats. Another process with the same `agent_id` is replaced, unless both set `replicas`.',
  input: card,
  output: record,
  answer: 'The registered agent.',
  creates: {},
  errors: ['AGENT_REPLACED', 'BROKER_UNAVAILABLE', 'THROTTLED'],
  ofAgent: ({ agent_id: id }) => id,
  offers: ({ capabilities }) => capabilities.map((capability) => capability.name),
  changes: ({ agent_id: id }) => changed('agent.register', id),
  async run({ client, http }, { instance, kind, replicas, lease_seconds: seconds, ...given }) {
    const agents = httpAgentsOf(client.instance);
    if (kind === 'bus') return agents.registerOnBus(given);
    const leaseMs = seconds === undefined ? client.instance.config.MUSTER_LEASE_MS : Math.round(seconds * 1000);
    const agent = await agents.register(given, instance, replicas ? leaseMs : undefined);
    http?.leases.heard(agent);
    return agent;
  },
});

const listAgents = storeQuery({
  id: 'listAgents',
  path: 'GET /agents',
  command: 'agent list',
  role: 'viewer',
  summary: 'List agents, ordered by id',
  input: z.strictObject({
    status: many(agentStatus),
    capability: many(name).meta({
      description: 'Only agents that offer this capability; repeat the parameter to require several.',
    }),
    tag: many(tag),
    schemas: flag.meta({
      description:
        'If false, `parameters` of each capability is empty and `result` is omitted. These schemas make up most of the response.',
    }),
    ...pageQuery,
  }),
  output: page('AgentPage', record),
  answer: 'A page of agents.',
  async run({ agents }, { status, capability: capabilities, tag: tags, schemas, ...at }) {
    const isFiltered = (status ?? capabilities ?? tags) !== undefined;
    const read = async (range: NameRange) =>
      matchAgents(await agents.all(isFiltered ? {} : range), { capabilities, tags, include_offline: true })
        .map(({ agent }) => agent)
        .filter((agent) => status?.includes(agent.status) ?? true);
    const { items, next } = await pageInStore('agents', read, ({ agent_id }) => agent_id, at);
    return { items: schemas === false ? items.map(withoutSchemas) : items, ...(next !== undefined && { next }) };
  },
});

const withoutSchemas = (agent: AgentRecord): AgentRecord => ({
  ...agent,
  capabilities: agent.capabilities.map(({ result: _, ...capability }) => ({ ...capability, parameters: {} })),
});

export const showAgent = storeQuery({
  id: 'showAgent',
  path: 'GET /agents/{agent_id}',
  command: 'agent show',
  role: 'viewer',
  summary: 'Show an agent',
  params,
  output: record,
  answer: 'The agent.',
  errors: ['AGENT_NOT_FOUND'],
  run: ({ agents }, { agent_id: id }) => findAgent(agents, id),
});

const removeAgent = operation({
  id: 'removeAgent',
  path: 'DELETE /agents/{agent_id}',
  role: 'agent',
  scope: OF_AGENT,
  summary: 'Remove an agent from the registry',
  description:
    'The tasks of an http agent are reassigned immediately, and those of any other agent when its lease expires. An SDK agent that is still running registers again.',
  params,
  input: takes('AgentRemoval', z.strictObject({ instance: ownInstance })),
  answer: 'The agent was removed.',
  errors: ['AGENT_NOT_FOUND', 'AGENT_REPLACED'],
  ofAgent: ({ agent_id: id }) => id,
  changes: ({ agent_id: id }) => changed('agent.remove', id),
  run: ({ client: { instance } }, { agent_id: id, instance: own }) =>
    own === undefined ? removeFromRegistry(instance, id) : httpAgentsOf(instance).leave(id, own),
});

const beatAgent = operation({
  id: 'beatAgent',
  path: 'POST /agents/{agent_id}/heartbeat',
  role: 'agent',
  scope: OF_AGENT,
  summary: 'Send the heartbeat of a registered agent',
  description:
    'For http and bus agents; the SDK sends its own. Any report on a task counts as a heartbeat too. After a 404, register again.',
  params,
  input: heartbeat,
  output: beat,
  answer: 'When the next heartbeat is due, and which tasks the agent has lost.',
  errors: ['AGENT_NOT_FOUND', 'AGENT_REPLACED'],
  ofAgent: ({ agent_id: id }) => id,
  async run({ client: { instance }, signal, http }, given) {
    const agents = httpAgentsOf(instance);
    const { agent, hasMoved } = await agents.beat(given.agent_id, given.instance, given.stuck).catch((error) => {
      if (isStoreUnavailable(error)) http?.leases.refused();
      throw error;
    });
    const isDirect = given.port !== undefined && given.port === http?.connection.remotePort;
    http?.leases.heard(agent, isDirect ? http.connection : undefined);
    const { holding, cached } = given;
    const waitMs = hasMoved ? 0 : given.wait_seconds * 1000;
    const { lost, recalled } = await agents.news(agent, holding, { waitMs, cached, signal });
    const shortMs = Math.floor((agent.lease_ms ?? Number.POSITIVE_INFINITY) / 3);
    const next_within_ms = Math.min(instance.config.MUSTER_HEARTBEAT_MS, shortMs);
    return { agent_id: agent.agent_id, next_within_ms, lost, ...(recalled.length > 0 && { recalled }) };
  },
});

export const drainAgent = operation({
  id: 'drainAgent',
  path: 'POST /api/v1/agents/{agent_id}/drain',
  command: 'agent drain',
  role: 'operator',
  summary: 'Drain an agent: it finishes its running tasks and takes no new ones',
  params,
  output: record,
  answer: 'The agent.',
  errors: ['AGENT_NOT_FOUND'],
  changes: ({ agent_id: id }) => changed('agent.drain', id),
  run: ({ client }, { agent_id: id }) => setDraining(client.instance, id, true),
});

export const undrainAgent = operation({
  id: 'undrainAgent',
  path: 'POST /api/v1/agents/{agent_id}/undrain',
  command: 'agent drain',
  role: 'operator',
  summary: 'Let a drained agent take tasks again',
  params,
  output: record,
  answer: 'The agent.',
  errors: ['AGENT_NOT_FOUND'],
  changes: ({ agent_id: id }) => changed('agent.undrain', id),
  run: ({ client }, { agent_id: id }) => setDraining(client.instance, id, false),
});

const searchCapabilities = operation({
  id: 'searchCapabilities',
  path: 'GET /capabilities/search',
  command: 'agent list',
  role: 'viewer',
  summary: 'Search for agents by what they offer, best match first',
  description:
    'An agent matches if it has every capability, tag and word of the query. Each result includes a breakdown of its score.',
  input: z.strictObject({
    q: z.string().max(500).optional().meta({
      description: 'Words to find in names, descriptions or tags. All must match.',
    }),
    capability: many(name).meta({
      description: 'Only agents that offer this capability; repeat the parameter to require several.',
    }),
    tag: many(tag),
    include_offline: flag,
    ...pageQuery,
  }),
  output: page('AgentMatchPage', match),
  answer: 'A page of matches.',
  async run({ client }, { q: keyword, capability: capabilities, tag: tags, include_offline, limit, cursor }) {
    if (keyword === undefined && capabilities === undefined && tags === undefined)
      throw InvalidInput('The query', 'it is empty; specify q, capability or tag');
    const found = await client.agents({ capabilities, tags, keyword, include_offline });
    // Scores change with the load, so resume after the score and id at which the previous page ended.
    const after = fromCursor('matches', z.tuple([z.number(), z.string()]), cursor);
    const rest = found.filter(
      ({ score, agent }) =>
        after === undefined || score < after[0] || (score === after[0] && agent.agent_id > after[1]),
    );
    const items = rest.slice(0, limit);
    const last = items.at(-1);
    const isMore = rest.length > limit && last !== undefined;
    return { items, ...(isMore && { next: toCursor('matches', [last.score, last.agent.agent_id]) }) };
  },
});

const showOffer = storeQuery({
  id: 'showOffer',
  path: 'GET /api/v1/capabilities/{capability}/offer',
  role: 'viewer',
  scope: {
    calls: ({ capability }) => [capability],
    refuses: (_, { tenants }) => (tenants ? "a tenant's credentials cannot read what the agents offer" : undefined),
  },
  summary: 'Get the input schema of the release that will run a task',
  description: 'New work goes to the current release. During a canary, the schema accepts the input of either release.',
  params: z.strictObject({ capability: name }),
  input: z.strictObject({
    requires: many(tag).meta({ description: 'The tags that the task requires of its agent.' }),
    pinned_to: releaseName.optional().meta({ description: 'The release to which the task is pinned.' }),
  }),
  output: offer,
  answer: 'The schema, and the number of agents that could run the task.',
  run: (stores, { pinned_to: pinnedTo, ...needs }) => readOffer(stores, { ...needs, pinnedTo }),
});

const agentHealth = storeQuery({
  id: 'agentHealth',
  path: 'GET /health/{agent_id}',
  command: 'agent show',
  role: 'viewer',
  summary: 'Check whether an agent is online and healthy',
  params,
  output: health,
  answer: 'The state of the agent in the registry.',
  errors: ['AGENT_NOT_FOUND'],
  async run({ agents }, { agent_id }) {
    const { status, health_status, draining, in_flight, capacity, last_heartbeat } = await findAgent(agents, agent_id);
    return { agent_id, status, health_status, draining, in_flight, capacity, last_heartbeat };
  },
});

export const operations = [
  registerAgent,
  listAgents,
  showAgent,
  removeAgent,
  beatAgent,
  drainAgent,
  undrainAgent,
  searchCapabilities,
  showOffer,
  agentHealth,
];
