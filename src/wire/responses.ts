// The aliases in response bodies.
import { type Fields, objectInText } from './values.js';

/** The core's field, or that field with a function that returns an object for its value. */
export type ResponseAlias = string | { readonly of: string; readonly toObject: (value: unknown) => Fields | undefined };

export interface ResponseAliases {
  readonly aliases?: Readonly<Record<string, ResponseAlias>>;
  /** The aliases in the items of a list, by the list's field. */
  readonly lists?: Readonly<Record<string, ResponseAliases>>;
}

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
  lists: { ballots: { aliases: { agent: 'voter', vote: 'choice' } } },
};
const task: ResponseAliases = { aliases: { type: 'capability' } };
const finding: ResponseAliases = { aliases: { content_object: { of: 'content', toObject: objectInText } } };
const pageOf = (items: ResponseAliases): ResponseAliases => ({ lists: { items } });

/** By the name of the body's schema in the OpenAPI document. */
export const RESPONSE_ALIASES: Readonly<Record<string, ResponseAliases>> = {
  HandoffAsked: { aliases: { thread_id: 'thread', message_id: 'message' } },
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

/** An alias is undefined, and therefore absent from the JSON, if its field is. */
export function withAliases({ aliases = {}, lists = {} }: ResponseAliases, body: Fields): Fields {
  const result: Record<string, unknown> = { ...body };
  for (const [name, alias] of Object.entries(aliases))
    result[name] = typeof alias === 'string' ? body[alias] : alias.toObject(body[alias.of]);
  for (const [name, table] of Object.entries(lists))
    result[name] = (body[name] as readonly Fields[] | undefined)?.map((item) => withAliases(table, item));
  return result;
}
