// Redis keys and hashes of sessions.
import { defineHash, json, number, text, time } from '../../../base/redis/fields.js';
import { type KeysOf, key } from '../../../base/redis/keys.js';

export const sessionKeys = {
  sessions: key('sessions', 'zset; session -> ms of its last change'),
  // Named like `session`, so that existing Redis users may access it.
  decidedSessions: key(
    'session:#decided',
    'zset; session -> ms of its latest change after which no action awaited approval; with the session',
  ),
  session: key(
    (session: string) => `session:${session}`,
    'hash per session; topic, context and outcome; like all session keys, until the retention period after the last change, and while it has referrers',
  ),
  sessionMembers: key(
    (session: string) => `session-members:${session}`,
    'hash per session; m:<name> -> JSON: when a participant joined. n:, w: and c: with <category>:<name> -> its findings, their weight, and their weight times confidence',
  ),
  sessionFindings: key(
    (session: string) => `session-findings:${session}`,
    'hash per session; number -> JSON of a finding; o<number> -> <category>:<author>; s<number> -> the latest test of a hypothesis; d<digest> -> number, to deduplicate findings',
  ),
  sessionCategory: key(
    (session: string, category: string) => `session-category:${session}:${category}`,
    'zset per session and category; numbers of its findings',
  ),
  sessionActions: key(
    (session: string) => `session-actions:${session}`,
    'hash per session; number -> JSON of an action; s<number> -> JSON of its status; d<digest> -> number; x<number> -> who used its approval; r<target> -> an action on it was rejected; u<call> -> the version that an update by a handler made',
  ),
  sessionQuestions: key(
    (session: string) => `session-questions:${session}`,
    'hash per session; digest of a question -> JSON of its claim, or of the finding that answers it',
  ),
  sessionAsking: key(
    (session: string) => `session-asking:${session}`,
    'zset per session; digest of a claimed question -> ms when the claim ends',
  ),
  expertise: key(
    (agent: string) => `expertise:${agent}`,
    'hash per agent; <category>:judged and <category>:right -> findings; 90 days after the last one was judged',
  ),
};

export type SessionKeys = KeysOf<typeof sessionKeys>;

/** A session. */
export const SESSION = defineHash('SESSION', {
  topic: text('t', 'subject of the investigation'),
  tenant: text('tn', 'the tenant of the task that started it'),
  context: json('x', 'the shared context'),
  version: number('v', 'version of the context'),
  update: text('u', 'id of the last update, to deduplicate a resent command'),
  digest: text('d', 'digest of the start options, to recognize a repeated start'),
  policy: json('p', 'the types of actions that need approval; not set: all but query'),
  untrusted: json('ut', 'JSON of the mark, if untrusted work has written to it'),
  started_by: text('sb', 'who started it'),
  started_at: time('sa', 'ms since 1970'),
  changed_at: time('ca', 'ms since 1970'),
  findings: number('f', 'number of findings, which is also the id of the last one'),
  actions: number('a', 'number of actions'),
  decided: number('ad', 'number of its first actions that no longer await approval'),
  members: number('m', 'number of participants'),
  outcome: text('o', 'outcome of a completed session'),
  completed_by: text('eb', 'who completed it'),
  completed_at: time('ea', 'ms since 1970'),
  completion: text('ed', 'digest of the completion, to recognize a repeated one'),
});
