// The aliases in the bodies of HTTP requests and AMQP messages, and their translation to the fields of the core.

import { z } from 'zod';
import { InvalidInput } from '../errors/errors.js';
import { isRecord } from '../is-record.js';
import { digestOf } from '../json/digest.js';
import { agentName } from '../names.js';
import { validate } from '../validation/validate.js';
import { errorInText } from './agent-events.js';
import { asRequestEvent, type EnvelopeUse, isEnvelope, openEnvelope } from './envelope.js';
import { swarm } from './swarm.js';
import { duration, type Fields, objectAsText } from './values.js';

/** In place of a field: the alias names the agent that the request acts for, like the header `muster-agent`. */
export const ACTING_AGENT = 'muster-agent';

/** The core's field, or that field with a schema that converts the alias's value. */
type Alias = string | { readonly of: string; readonly schema: z.ZodType };

/** The state from which omitted fields are derived. */
export interface Lookup {
  /** The running attempt of a task. Rejects if there is none. */
  attempt(task: string): Promise<{ readonly capability: string; readonly token: number }>;
}

export interface BodyAliases {
  readonly aliases?: Readonly<Record<string, Alias>>;
  /** Fields that also accept another JSON type, which `schema` converts. */
  readonly widened?: Readonly<Record<string, { readonly type: 'string' | 'object'; readonly schema: z.ZodType }>>;
  readonly nested?: Readonly<Record<string, BodyAliases>>;
  readonly lists?: Readonly<Record<string, ListAliases>>;
  /** Optional fields that have one possible value, and no effect. */
  readonly constants?: Readonly<Record<string, string | null>>;
  /** The body may be wrapped in a coordination message of this type. */
  readonly envelope?: EnvelopeUse;
  /** The fields of a body that have no effect, and that the core would refuse. */
  readonly ignored?: (given: Fields) => readonly string[];
  /** Required fields that may be omitted if the body has the alias `with`. */
  readonly derived?: {
    readonly with: string;
    readonly fields: readonly string[];
    readonly read: (body: Fields, lookup: Lookup) => Promise<Fields>;
  };
}

/** For the items of a list. `named`: a string stands for an item with that `name`. */
type ListAliases = BodyAliases & { readonly named?: true };

const taskFields: BodyAliases = {
  aliases: { type: 'capability' },
  nested: {
    constraints: { widened: { timeout: { type: 'string', schema: duration.transform((ms) => ms / 1000) } } },
  },
};
/** A new task may state the status and the result that every new task has. */
export const TASK_ALIASES: BodyAliases = { ...taskFields, constants: { status: 'pending', result: null } };
export const RUN_ALIASES: BodyAliases = { lists: { tasks: TASK_ALIASES } };
const card: BodyAliases = { lists: { capabilities: { named: true } } };
export const REPORT_ALIASES: BodyAliases = { nested: { agent: card, task: taskFields } };

const finding: BodyAliases = {
  widened: { content: { type: 'object', schema: objectAsText } },
  lists: { evidence: {} },
};

const participating: BodyAliases = { aliases: { participating_agents: 'agents' } };

/** By the name of the body's schema in the OpenAPI document. An empty entry only makes null mean absent. */
export const REQUEST_ALIASES: Readonly<Record<string, BodyAliases>> = {
  AgentRegistration: card,
  AgentRequest: { envelope: 'request', aliases: { to: 'target', capability: 'action' } },
  Gathering: { aliases: { target_agents: 'targets' } },
  RequestOutcome: { envelope: 'response', widened: { error: { type: 'string', schema: errorInText } } },
  NewWorkflow: participating,
  WorkflowUpdate: participating,
  NewSession: {},
  Joining: {},
  NewFinding: { ...finding, envelope: 'finding' },
  HypothesisTest: finding,
  NewAction: { envelope: 'action' },
  ActionEnd: {},
  HandoffAcceptance: {},
  HandoffRefusal: {},
  HandoffRequest: {
    aliases: { from_agent_id: 'from', to_agent_id: 'agent', task_id: 'task' },
    derived: {
      with: 'task_id',
      fields: ['capability', 'token'],
      read: ({ task }, lookup) => lookup.attempt(task as string),
    },
  },
  ThreadSpec: {
    aliases: {
      thread_type: 'type',
      participants: 'with',
      task_id: 'task',
      ticket_id: 'ticket',
      thread_metadata: 'metadata',
    },
    derived: { with: 'thread_type', fields: ['subject'], read: async ({ type }) => ({ subject: type }) },
  },
  MessageSpec: {
    envelope: 'any',
    aliases: {
      thread_id: 'thread',
      from_agent_id: { of: ACTING_AGENT, schema: agentName },
      to_agent_id: 'to',
      message_type: 'type',
      content: 'text',
      message_metadata: 'metadata',
    },
  },
  TaskSubmission: TASK_ALIASES,
  RunSubmission: RUN_ALIASES,
  VoteSpec: {
    constants: { type: 'voting' },
    aliases: {
      session_id: 'session',
      proposal: { of: 'question', schema: objectAsText },
      timeout: { of: 'timeout_ms', schema: duration },
    },
    ignored: ({ proposal, quorum }) =>
      proposal != null && quorum != null && quorum !== 'threshold' ? ['threshold'] : [],
  },
  Ballot: { aliases: { agent: { of: ACTING_AGENT, schema: agentName }, vote: 'choice' } },
  SessionEnd: { widened: { outcome: { type: 'object', schema: objectAsText } } },
  PatternRun: { aliases: { swarm: { of: 'pattern', schema: swarm } } },
};

export const fieldOf = (alias: Alias): string => (typeof alias === 'string' ? alias : alias.of);

/**
 * Translates a body for `schema`, which must still validate it. `actingAgent`: the agent that the header names.
 * `session`: the session in the path.
 * Rejects with INVALID_INPUT if an alias is invalid or contradicts its field.
 */
export async function fromAliases(
  table: BodyAliases,
  schema: z.ZodObject,
  sent: Fields,
  lookup: Lookup,
  { actingAgent, session }: { readonly actingAgent?: string | undefined; readonly session?: string | undefined },
): Promise<{ readonly body: Fields; readonly actingAgent: string | undefined }> {
  const message = table.envelope && isEnvelope(sent) ? openEnvelope(table.envelope, sent, session) : undefined;
  const agent = actingAgent ?? message?.agent;
  if (message !== undefined && message.agent !== agent)
    throw InvalidInput('The message', `source.agent: it differs from the header ${ACTING_AGENT}; send only one`);
  const given = message?.body ?? sent;
  const caller = { agent };
  const translated = translateFields(table, schema, given, [], caller);
  const body = table.envelope === 'request' ? asRequestEvent(sent, translated) : translated;
  const { derived } = table;
  const derives = derived !== undefined && given[derived.with] != null && derived.fields.some((one) => !(one in body));
  return { body: derives ? { ...(await derived.read(body, lookup)), ...body } : body, actingAgent: caller.agent };
}

/**
 * Translates the body of an AMQP message, or a part of any body, for `schema`, which must still validate it. Throws
 * INVALID_INPUT like fromAliases().
 */
export function translate(
  table: ListAliases,
  schema: z.ZodType,
  value: unknown,
  path: readonly string[] = [],
): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault || schema instanceof z.ZodNullable)
    return translate(table, schema.unwrap() as z.ZodType, value, path);
  if (schema instanceof z.ZodArray && Array.isArray(value))
    return value.map((item, i) =>
      table.named && typeof item === 'string'
        ? { name: item }
        : translate(table, schema.element as z.ZodType, item, [`${path.join('.')}[${i}]`]),
    );
  const options: readonly unknown[] = schema instanceof z.ZodUnion ? schema.options : [schema];
  const objects = options.filter((option) => option instanceof z.ZodObject);
  return objects.length === 1 && isRecord(value) ? translateFields(table, objects[0]!, value, path, {}) : value;
}

/** Resolves aliases, converts widened fields, and drops null where it is not a value of the field. */
function translateFields(
  table: BodyAliases,
  schema: z.ZodObject,
  given: Fields,
  path: readonly string[],
  caller: { agent?: string | undefined },
): Fields {
  const body: Record<string, unknown> = { ...given };
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(schema.shape, name)) continue;
    const field: z.ZodType = schema.shape[name];
    const widened = table.widened?.[name];
    if (value === null) {
      if (!field.safeParse(null).success) delete body[name];
    } else if (widened !== undefined && typeof value === widened.type) {
      body[name] = read([...path, name], widened.schema, value);
    } else {
      body[name] = translate(table.nested?.[name] ?? table.lists?.[name] ?? {}, field, value, [...path, name]);
    }
  }
  for (const [name, value] of Object.entries(table.constants ?? {})) {
    if (!Object.hasOwn(given, name)) continue;
    read([...path, name], z.literal(value).nullish(), given[name]);
    delete body[name];
  }
  for (const name of table.ignored?.(given) ?? []) delete body[name];
  for (const [name, alias] of Object.entries(table.aliases ?? {})) {
    if (!Object.hasOwn(body, name)) continue;
    delete body[name];
    if (given[name] === null) continue;
    const field = fieldOf(alias);
    const value = read([...path, name], typeof alias === 'string' ? schema.shape[field] : alias.schema, given[name]);
    const other = field === ACTING_AGENT ? caller.agent : body[field];
    if (other !== undefined && digestOf(read([field], schema.shape[field] ?? agentName, other)) !== digestOf(value))
      throw InvalidInput('The body', `${name}: it is an alias of '${field}', which has another value; send only one`);
    if (field === ACTING_AGENT) caller.agent = value as string;
    else body[field] = value;
  }
  return body;
}

/** Validates one value, so that an error names the field that the caller wrote. */
function read(path: readonly string[], schema: z.ZodType, value: unknown): unknown {
  const name = path.join('.');
  return validate(z.object({ [name]: schema }), { [name]: value }, 'The body')[name];
}
