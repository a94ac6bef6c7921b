// Which names are allowed. Names become part of queue names, routing keys and Redis keys, where '#', '*', '.' and '{'
// have a meaning.
import { z } from 'zod';
import { show } from './show.js';

/** Capability names and task keys: lower case, 1-63 characters, no dots. */
export const NAME_PATTERN = /^[a-z0-9][a-z0-9_-]{0,62}$/;
/** Agent ids: like names, with slashes inside too, such as 'ops/release-manager'. */
export const AGENT_PATTERN = /^[a-z0-9](?:[a-z0-9_-]{0,62}|[a-z0-9_/-]{0,61}[a-z0-9_-])$/;
/** Run ids: like names, with upper case too, so that a UUID or ULID of another program can be one. */
export const RUN_PATTERN = /^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/;
/** A task id is `<run>.<key>`, or the run's id if the run has a single task. */
export const TASK_ID_PATTERN = /^[A-Za-z0-9][A-Za-z0-9_-]{0,63}(\.[a-z0-9][a-z0-9_-]{0,62})?$/;

const grammar = "lower-case letters, digits, '-' and '_', starting with a letter or digit, at most 63 characters";

export const name = z
  .string()
  .regex(NAME_PATTERN, { error: (issue) => `${show(issue.input)} is not a name: use ${grammar}` });
export const agentName = z.string().regex(AGENT_PATTERN, {
  error: (issue) => `${show(issue.input)} is not a name: use ${grammar}; '/' may separate the parts of an agent id`,
});
export const runId = z.string().regex(RUN_PATTERN, {
  error: (issue) => `${show(issue.input)} is not a run id: use letters, digits, '-' and '_', at most 64 characters`,
});
export const taskId = z.string().regex(TASK_ID_PATTERN, {
  error: (issue) => `${show(issue.input)} is not a task id: use '<run>' or '<run>.<key>'`,
});

/** Keys of limits and tenants: like names, with capitals, dots and colons too, such as 'customer:Acme'. */
export const LIMIT_PATTERN = /^[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}$/;
const keyGrammar = "letters, digits, '-', '_', '.' and ':', starting with a letter or digit, at most 63 characters";
export const limitKey = z.string().regex(LIMIT_PATTERN, {
  error: (issue) => `${show(issue.input)} is not a valid limit key or tenant: use ${keyGrammar}`,
});
/** A key with an optional weight, such as 'openai=1200'. */
export const limitKeyWithWeight = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}(?:=[1-9]\d{0,8})?$/, {
  error: (issue) =>
    `${show(issue.input)} is not a valid limit key: use ${keyGrammar}; a weight from 1 to 999999999 may follow, as in 'openai=1200'`,
});
/** A key, or a pattern such as 'customer:*'. */
export const limitKeyOrPattern = z.string().regex(/^[A-Za-z0-9](?:[A-Za-z0-9_.:-]{0,62}|[A-Za-z0-9_.:-]{0,60}:\*)$/, {
  error: (issue) => `${show(issue.input)} is not a valid limit key: use ${keyGrammar}; a pattern ends with ':*'`,
});

/**
 * A participant in a vote or thread: an agent id, or the journal name of a person or program, such as 'ann@laptop' or
 * 'key:ci'.
 */
export const identity = z
  .string()
  .max(200)
  .regex(/^[^\s\p{Cc}]([^\p{Cc}]*[^\s\p{Cc}])?$/u, {
    error: (issue) =>
      `${show(issue.input)} is not a valid identity: use an agent id, or a name as it appears in the journal`,
  });

/** Maximum participants in a vote or thread. */
export const MAX_PARTICIPANTS = 100;

/** `<thread>.<number>`. */
const MESSAGE_ID = /^([A-Za-z0-9][A-Za-z0-9_-]{0,63})\.([1-9]\d{0,5})$/;
export const messageId = z.string().regex(MESSAGE_ID, {
  error: (issue) => `${show(issue.input)} is not a message id: use '<thread>.<number>'`,
});

export const toMessageId = (thread: string, number: number): string => `${thread}.${number}`;

/** Returns undefined if `id` is not a message id. */
export function readMessageId(id: string): { readonly thread: string; readonly number: number } | undefined {
  const [, thread, number] = MESSAGE_ID.exec(id) ?? [];
  return thread === undefined ? undefined : { thread, number: Number(number) };
}

/** An id in the event feed: '<seq>-<ms>', or <seq> alone. 'now' starts at the next event. */
export const eventId = z.string().regex(/^(\d{1,15}(-\d{1,15})?|now)$/, {
  error: (issue) => `${show(issue.input)} is not an event id, such as 1042 or 1042-1764230000123`,
});

export { show };

/** Splits a task id. The key is '' for the only task of a run. */
export function splitTaskId(id: string): { run: string; key: string } {
  const dot = id.indexOf('.');
  return dot < 0 ? { run: id, key: '' } : { run: id.slice(0, dot), key: id.slice(dot + 1) };
}

export function joinTaskId(run: string, key: string): string {
  return key === '' ? run : `${run}.${key}`;
}

const TOPIC = /^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/;
const TOPIC_PATTERN = /^([a-z0-9_-]+|\*|#)(\.([a-z0-9_-]+|\*|#))*$/;
const MAX_TOPIC = 200;
/** The name of an event: lower-case words joined by dots. */
export const isTopic = (text: string): boolean => text.length <= MAX_TOPIC && TOPIC.test(text);
/** A topic in which '*' stands for one word and '#' for any number. */
export const isTopicPattern = (text: string): boolean => text.length <= MAX_TOPIC && TOPIC_PATTERN.test(text);

/** Whether a setting such as MUSTER_SPREAD names a capability. */
export function readCapabilities(setting: string): (capability: string) => boolean {
  const names = new Set(setting.split(','));
  return setting === '*' ? () => true : (capability) => names.has(capability);
}

/** The release of an agent's code, such as a commit or a version. */
export const releaseName = z
  .string()
  .regex(
    /^[A-Za-z0-9][\w.+-]{0,63}$/,
    'a release has 1 to 64 letters, digits and . _ + -, and starts with a letter or digit',
  );

/** The name of another application's queue. RabbitMQ reserves the names that start with 'amq.'. */
export const foreignQueueName = z
  .string()
  .regex(/^(?!amq\.)[^\x00-\x1f\x7f]+$/, "must be a queue's name, without control characters or the prefix 'amq.'")
  .refine((text) => new TextEncoder().encode(text).length <= 255, 'must have at most 255 bytes');

/** A string of AMQP's properties, such as `correlation_id`. */
export const shortString = z
  .string()
  .regex(/^[^\x00-\x1f\x7f\ufffd]+$/, 'must be UTF-8 without control characters, and not empty')
  .refine((text) => new TextEncoder().encode(text).length <= 255, 'must have at most 255 bytes');
