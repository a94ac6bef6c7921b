// The aliases of published events. They are added when an event leaves its process, so logs, metrics and traces do not
// have them.
import { redactPayload } from '../telemetry/redact.js';
import { type Fields, objectInText } from './values.js';

interface EventAliases {
  /** A second name by which subscribers can ask for the event. Several events may share it. */
  readonly name?: string;
  /** A further name, which is `event_type` with the prefix `agent.`. The Python client relies on that. */
  readonly topic?: string;
  /** `content`: the user data that was passed to Emitter.emit(). */
  readonly fields: (event: Fields, content: Fields) => Fields;
}

/** The feed keeps events in Redis's memory, and task events are by far the most frequent. */
const MAX_TASK_BYTES = 1024;
const MAX_BYTES = 12_000;

/** Redacts user data, since viewers receive events. If it is too large, `omitted` lists its fields instead. */
function userData(data: Fields, maxBytes = MAX_BYTES): Fields {
  const fits = Buffer.byteLength(JSON.stringify(data)) <= maxBytes;
  return fits ? (redactPayload(data) as Fields) : { omitted: Object.keys(data) };
}

function parametersOf(message: string): Fields {
  // A much longer message is not worth parsing.
  if (message.length > 4 * MAX_TASK_BYTES) return { omitted: ['parameters'] };
  const { parameters = null, parameters_blob: blob } = JSON.parse(message) as Fields;
  return blob === undefined ? userData({ parameters }, MAX_TASK_BYTES) : { omitted: ['parameters'] };
}

/** `output` is JSON, or undefined if the result is in the blob store. */
const resultOf = (output: unknown): Fields =>
  typeof output === 'string' && output.length <= MAX_TASK_BYTES
    ? userData({ result: JSON.parse(output) }, MAX_TASK_BYTES)
    : { omitted: ['result'] };

/** `agent_id` is null if the task failed outside of an attempt, such as through a dependency. */
const failure: EventAliases = {
  name: 'agent.error.occurred',
  fields: (e, { agent = null }) => ({ task_id: e.task, agent_id: agent }),
};

const ALIASES: Readonly<Record<string, EventAliases>> = {
  'agent.message.sent': {
    fields: (e, { metadata = null }) => ({
      entity_type: 'message',
      entity_id: e.message,
      payload: {
        thread_id: e.thread,
        from_agent_id: e.from,
        to_agent_id: e.to ?? null,
        message_type: e.type,
        ...userData({ message_metadata: metadata }),
      },
    }),
  },
  'agent.handoff.requested': {
    fields: (e, { thread }) => ({
      entity_type: 'handoff',
      entity_id: e.handoff,
      payload: {
        thread_id: thread,
        from_agent_id: e.from,
        to_agent_id: e.agent ?? null,
        task_id: e.task,
        reason: e.reason,
      },
    }),
  },
  'session.started': {
    fields: (e, { context }) => ({ session_id: e.session, initiator: e.agent, ...userData({ context }) }),
  },
  'session.completed': {
    fields: (e, { outcome }) => ({
      session_id: e.session,
      ...userData({ outcome: objectInText(outcome) ?? { summary: outcome } }),
    }),
  },
  'task.submitted': {
    name: 'task.created',
    fields: (e, { message }) => ({
      task_id: e.task,
      type: e.capability,
      ...(typeof message === 'string' && parametersOf(message)),
    }),
  },
  'task.started': {
    name: 'task.assigned',
    topic: 'agent.task.assigned',
    fields: (e) => ({ task_id: e.task, agent_id: e.agent }),
  },
  'task.retrying': failure,
  'task.dead': failure,
  'task.completed': { fields: (e, { output }) => ({ task_id: e.task, ...resultOf(output) }) },
  'approval.requested': { name: 'hitl_approval_required', fields: (e) => ({ task_id: e.task ?? null }) },
  'finding.reported': {
    topic: 'agent.finding.reported',
    fields: (e, { content }) => ({ finding_id: e.finding, agent_id: e.agent, ...userData({ content }) }),
  },
  'hypothesis.proposed': {
    fields: (e, { content, confidence }) => ({
      hypothesis_id: e.finding,
      agent_id: e.agent,
      confidence,
      ...userData({ description: content }),
    }),
  },
  'hypothesis.validated': {
    fields: (e, { evidence = [] }) => ({
      hypothesis_id: e.finding,
      validated_by: e.agent,
      result: e.holds,
      ...userData({ evidence }),
    }),
  },
};

/** Other names only add a binding to a subscriber's queue, so they cost no message. */
const PRIMARY_NAMES = new Map<string, readonly string[]>();
for (const [event, { name, topic }] of Object.entries(ALIASES))
  for (const other of [name, topic])
    if (other !== undefined) PRIMARY_NAMES.set(other, [...(PRIMARY_NAMES.get(other) ?? []), event]);

/** The events whose other name is exactly `pattern`. A pattern such as '*.created' is meant for a user's own topics. */
export const primaryNamesOf = (pattern: string): readonly string[] => PRIMARY_NAMES.get(pattern) ?? [];

/** The event as it is published. */
export function withEventAliases<Event extends { readonly event: string }>(record: Event, content: Fields = {}): Event {
  const aliases = ALIASES[record.event];
  if (aliases === undefined) return record;
  // A spread that is followed by new fields takes V8 ten times as long.
  return Object.assign({}, record, { event_type: aliases.name ?? record.event }, aliases.fields(record, content));
}

export const HAS_STRICT_FORM = 'agent.handoff.requested';

/** A published event in the strict form. */
export const strictEvent = (event: Fields): Fields =>
  event.event === HAS_STRICT_FORM && 'payload' in event
    ? { ...event, entity_id: Object(event.payload).thread_id }
    : event;

/** For display. The aliases of a published event are its fields from `event_type` on. */
export function withoutEventAliases(published: Fields): Fields {
  const fields = Object.entries(published);
  const first = fields.findIndex(([name]) => name === 'event_type');
  if (first < 0 || !Object.hasOwn(ALIASES, String(published.event))) return published;
  // `id` is the event's position in the feed.
  return Object.fromEntries(fields.filter(([name], i) => i < first || name === 'id'));
}
