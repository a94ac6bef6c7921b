// The aliases in response bodies.

import type { Priority } from '../priority.js';
import { strictEvent } from './events.js';
import { durationText, type Fields, objectInText } from './values.js';

/** The core's field, or that field with a function that returns an object for its value. */
export type ResponseAlias = string | { readonly of: string; readonly toObject: (value: unknown) => Fields | undefined };

export interface ResponseAliases {
  readonly aliases?: Readonly<Record<string, ResponseAlias>>;
  /** The aliases in the items of a list, by the list's field. */
  readonly lists?: Readonly<Record<string, ResponseAliases>>;
  /** The fields that the strict form adds or gives another type. */
  readonly strict?: (body: Fields) => Fields;
}

/** Only the class of a priority is stored. */
const PRIORITY_NUMBERS: Readonly<Record<Priority, number>> = { P0: 10, P1: 8, P2: 5, P3: 2 };

const thread: ResponseAliases = {
  aliases: { thread_id: 'id', thread_type: 'type', task_id: 'task', ticket_id: 'ticket', thread_metadata: 'metadata' },
};
const message: ResponseAliases = {
  aliases: {
    message_id: 'id',
    thread_id: 'thread',
    from_agent_id: 'from',
    to_agent_id: 'to',
    message_type: 'type',
    content: 'text',
    message_metadata: 'metadata',
  },
};
const vote: ResponseAliases = {
  aliases: {
    proposal: { of: 'question', toObject: objectInText },
    votes_for: 'yes',
    votes_against: 'no',
    abstentions: 'abstain',
  },
  lists: {
    ballots: {
      aliases: { agent: 'voter', vote: 'choice' },
      strict: (ballot) => orNull(ballot, 'confidence', 'reason'),
    },
  },
  strict: (body) => ({
    ...orNull(body, 'threshold'),
    decision: body.action ?? body.decision ?? null,
    timeout: durationText(Date.parse(body.closes_at as string) - Date.parse(body.opened_at as string)),
  }),
};
const task: ResponseAliases = {
  aliases: { type: 'capability' },
  strict(body) {
    const { timeout, requires_approval = false } = Object(body.constraints);
    return {
      ...orNull(body, 'assigned_to', 'parameters'),
      priority: PRIORITY_NUMBERS[body.priority as Priority],
      constraints: { timeout: timeout === undefined ? null : durationText(timeout * 1000), requires_approval },
    };
  },
};
const finding: ResponseAliases = {
  aliases: { content_object: { of: 'content', toObject: objectInText } },
  strict: ({ content, confidence = null }) => ({ content: objectInText(content) ?? content, confidence }),
};
const workflow: ResponseAliases = { aliases: { participating_agents: 'agents' } };
const pageOf = (items: ResponseAliases): ResponseAliases => ({ lists: { items } });

/** By the name of the body's schema in the OpenAPI document. */
export const RESPONSE_ALIASES: Readonly<Record<string, ResponseAliases>> = {
  HandoffAsked: { aliases: { thread_id: 'thread', message_id: 'message' } },
  Workflow: workflow,
  WorkflowPage: pageOf(workflow),
  ClaimedEvents: { lists: { events: { strict: ({ event }) => ({ event: strictEvent(event as Fields) }) } } },
  Thread: thread,
  ThreadPage: pageOf(thread),
  Message: message,
  MessagePage: pageOf(message),
  Vote: vote,
  VotePage: pageOf(vote),
  WaitingVotes: pageOf(vote),
  Finding: finding,
  FindingPage: pageOf(finding),
  Task: task,
  ShownTask: task,
  TaskPage: pageOf(task),
};

const orNull = (body: Fields, ...names: string[]): Fields =>
  Object.fromEntries(names.map((name) => [name, body[name] ?? null]));

/** If its field is absent, an alias is null in the strict form, and otherwise absent from the JSON. */
export function withAliases(
  { aliases = {}, lists = {}, strict }: ResponseAliases,
  body: Fields,
  isStrict = false,
): Fields {
  const result: Record<string, unknown> = { ...body };
  for (const [name, alias] of Object.entries(aliases))
    result[name] = typeof alias === 'string' ? body[alias] : alias.toObject(body[alias.of]);
  for (const [name, table] of Object.entries(lists))
    result[name] = (body[name] as readonly Fields[] | undefined)?.map((item) => withAliases(table, item, isStrict));
  return isStrict ? { ...result, ...orNull(result, ...Object.keys(aliases)), ...strict?.(body) } : result;
}
