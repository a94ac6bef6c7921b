// Read-only operations that list, group, count and show dead letters. They remove no messages from the queues. The
// mutating operations are in dead-letter-changes.ts.
import { z } from 'zod';
import { fromCursor, pageInStore, pageQuery, toCursor } from '../../base/paging.js';
import { gives, page } from '../../base/validation/named-schemas.js';
import { lastLogLines } from '../../core/data/output/logs/contract.js';
import { logsOfFailure } from '../../core/data/output/logs/read.js';
import {
  deadLetter,
  letterEdit,
  letterGroup,
  replayNotes,
  superseded,
} from '../../core/queue/dead-letters/contract.js';
import { taskPath } from '../../core/tasks/contract.js';
import { DeadLetters } from '../../modules/dead-letters/dead-letters.js';
import { filterQuery, letterParams, toFilter } from '../../modules/dead-letters/selection.js';
import { withPaths } from '../../modules/views/tree/paths.js';
import { type BaseCaller, sdkOperation } from './definition.js';

const letter = gives('DeadLetter', deadLetter.extend({ path: taskPath, superseded: superseded.optional() }));
const openLetter = gives(
  'OpenDeadLetter',
  deadLetter.extend({
    path: taskPath,
    superseded: superseded.optional(),
    edits: z.array(letterEdit),
    notes: replayNotes,
    logs: lastLogLines,
    body: z.string().optional().meta({ description: 'The body after the last edit, if it is text.' }),
    body_base64: z.string().optional().meta({ description: 'The body after the last edit, if it is not text.' }),
  }),
);
const counts = z.record(z.string(), z.int());
const stats = gives(
  'DeadLetterStats',
  z.strictObject({
    letters: z.int(),
    bytes: z.int(),
    by_capability: counts,
    by_reason: counts,
    by_age: counts,
    oldest: z.string().optional(),
    newest: z.string().optional(),
  }),
);

export const deadLettersOf = ({ client, actor }: BaseCaller): Promise<DeadLetters> =>
  DeadLetters.of(client.instance, actor);

export const listDeadLetters = sdkOperation({
  id: 'listDeadLetters',
  path: 'GET /api/v1/dead-letters',
  command: 'dlq list',
  role: 'viewer',
  scope: { filters: {} },
  summary: 'List the dead letters that match all filters, newest first',
  input: z.strictObject({ ...filterQuery, ...pageQuery }),
  output: page('DeadLetterPage', letter),
  answer: 'A page of dead letters.',
  async run(caller, { limit, cursor, ...given }) {
    const after = fromCursor('letters', z.tuple([z.iso.datetime(), z.string()]), cursor);
    const deadLetters = await deadLettersOf(caller);
    const rest = await deadLetters.newest(toFilter(given), limit + 1, after && [Date.parse(after[0]), after[1]]);
    const items = await withPaths(
      caller.client.instance.ports.tasks,
      await deadLetters.judge(rest.slice(0, limit)),
      ({ task }) => task,
      given.tenant,
    );
    const last = items.at(-1);
    const isMore = rest.length > limit && last !== undefined;
    return { items, ...(isMore && { next: toCursor('letters', [last.died_at, last.id]) }) };
  },
});

const groupDeadLetters = sdkOperation({
  id: 'groupDeadLetters',
  path: 'GET /api/v1/dead-letters/groups',
  command: 'dlq groups',
  role: 'viewer',
  scope: { filters: {} },
  summary: 'Group dead letters by failure, and show what changed since the last success',
  input: z.strictObject({ ...filterQuery, ...pageQuery }),
  output: page('DeadLetterGroupPage', letterGroup),
  answer: 'A page of groups, ordered by fingerprint.',
  async run(caller, { limit, cursor, ...given }) {
    const deadLetters = await deadLettersOf(caller);
    return pageInStore(
      'groups',
      (range) => deadLetters.groups(toFilter(given), range),
      ({ fingerprint }) => fingerprint,
      { limit, cursor },
    );
  },
});

const countDeadLetters = sdkOperation({
  id: 'countDeadLetters',
  path: 'GET /api/v1/dead-letters/stats',
  command: 'dlq stats',
  role: 'viewer',
  scope: { filters: {} },
  summary: 'Count dead letters by capability, reason and age',
  input: z.strictObject(filterQuery),
  output: stats,
  answer: 'The counts.',
  run: async (caller, given) => (await deadLettersOf(caller)).stats(toFilter(given)),
});

export const showDeadLetter = sdkOperation({
  id: 'showDeadLetter',
  path: 'GET /api/v1/dead-letters/{letter_id}',
  command: 'dlq show',
  role: 'viewer',
  scope: { work: ({ letter_id: id }) => [{ id, kind: 'letter' }] },
  summary: 'Show a dead letter and its body',
  params: letterParams,
  // Not strict: existing clients may send other parameters, such as a timestamp that bypasses caches.
  input: z.object({
    max_bytes: z.coerce.number().int().min(0).optional().meta({
      description: 'Do not load a larger input from the blob store. `parameters_blob` in the body has its size.',
    }),
  }),
  output: openLetter,
  answer: 'The dead letter.',
  errors: ['LETTER_NOT_FOUND', 'LETTER_BUSY', 'BROKER_UNAVAILABLE'],
  async run(caller, { letter_id: id, max_bytes }) {
    const deadLetters = await deadLettersOf(caller);
    const opened = await deadLetters.show(id, max_bytes);
    const { letter: found, body, edits } = opened;
    const { notes } = await deadLetters.notice(opened);
    const text = body.toString();
    const isText = Buffer.from(text).equals(body);
    const judged = await deadLetters.judge([found]);
    const [named] = await withPaths(caller.client.instance.ports.tasks, judged, ({ task }) => task);
    const logs = await logsOfFailure(caller.client.instance.ports, found.task);
    return {
      ...named!,
      edits,
      ...(notes.length > 0 && { notes }),
      ...logs,
      ...(isText ? { body: text } : { body_base64: body.toString('base64') }),
    };
  },
});

export const operations = [listDeadLetters, groupDeadLetters, countDeadLetters, showDeadLetter];
