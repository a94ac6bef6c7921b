// Operations that edit, replay and discard dead letters, and rebuild their index. They declare no `changes`, because
// DeadLetters writes the journal entries itself.

import { z } from 'zod';
import { json } from '../../base/json/value.js';
import { agentName, name } from '../../base/names.js';
import { compact } from '../../base/objects.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { letterEdit, replayNotes } from '../../core/queue/dead-letters/contract.js';
import { LetterChanged } from '../../core/queue/dead-letters/errors.js';
import { replayed } from '../../modules/dead-letters/contract.js';
import { applyPatch, plannedJson, type ReplayOptions } from '../../modules/dead-letters/dead-letters.js';
import { beginReplay } from '../../modules/dead-letters/replays/begin.js';
import { letterParams, selected, selection } from '../../modules/dead-letters/selection.js';
import { deadLettersOf } from './dead-letters.js';
import { sdkOperation } from './definition.js';
import type { Scoping } from './scoping.js';

const MAX_COUNT = 10_000_000;
const why = z.string().trim().min(1).max(500);
const forced = why.optional().meta({
  description: 'Accepts payloads that do not match the capability schema. The value is the reason, which is recorded.',
});
const limit = z
  .int()
  .min(1)
  .max(MAX_COUNT)
  .optional()
  .meta({ description: 'Maximum number of dead letters, oldest first.' });

const replay = takes(
  'DeadLetterReplay',
  z.strictObject({
    select: selection,
    limit,
    rate: z
      .number()
      .positive()
      .max(MAX_COUNT)
      .optional()
      .meta({ description: 'Maximum number of dead letters to replay per second. Default: no limit.' }),
    canary: z.int().min(1).max(MAX_COUNT).optional().meta({
      description: 'Replays this many of each fingerprint first, and continues only if all of them complete.',
    }),
    canary_timeout_seconds: z
      .number()
      .positive()
      .max(86_400)
      .optional()
      .meta({ description: 'How long to wait for the canary tasks to finish. Default: 60.' }),
    to: z
      .strictObject({
        capability: name.optional(),
        agent: agentName.optional(),
        current_release: z.boolean().optional(),
      })
      .optional()
      .meta({
        description:
          'Redirects the tasks to a different capability or agent, or to the current release. Otherwise a pinned task stays on its release.',
      }),
    force: why.optional().meta({
      description:
        'Also replays payloads that do not match the schema, and superseded or held tasks that `select` names. The value is the reason, which is recorded.',
    }),
  }),
);
const replayRequest = takes(
  'DeadLetterReplayRequest',
  replay.extend({
    background: z.boolean().optional().meta({
      description:
        'If true, responds immediately with 202 and an id. A manager runs the replay; another takes over if it fails.',
    }),
  }),
);
const begun = gives('BegunReplay', z.strictObject({ id: z.string() }));
const plan = gives(
  'ReplayPlan',
  z.strictObject({
    letters: z.array(
      z.strictObject({
        letter: z.string(),
        capability: z.string(),
        deed: z.enum(['redrive', 'resubmit', 'resend', 'refuse']),
        refusal: z.string().optional(),
        says: z.string(),
        notes: z.array(z.string()),
        revives: z.int(),
      }),
    ),
  }),
);
const edit = takes(
  'DeadLetterEdit',
  z
    .strictObject({
      patch: z
        .array(z.unknown())
        .max(1000)
        .optional()
        .meta({ description: 'A JSON Patch (RFC 6902) to apply to the payload.' }),
      input: json.optional().meta({ description: 'Replaces the entire payload.' }),
      edits_read: z.int().min(0).optional().meta({
        description:
          'Number of `edits` the dead letter had when you read it. If set, the edit is rejected if the dead letter has been edited since.',
      }),
      force: forced,
    })
    .refine((given) => (given.patch === undefined) !== (given.input === undefined), {
      error: 'specify either patch or input',
    }),
);
const edited = gives(
  'EditedDeadLetter',
  z.strictObject({
    letter: z.string(),
    edits: z.array(letterEdit),
    changed: z.boolean().meta({ description: 'False if the new payload equals the old one.' }),
    problems: z.array(z.string()).meta({ description: 'With `force`: the schema violations of the payload.' }),
    kept_steps: z.array(z.string()).optional().meta({
      description: 'The recorded steps that a replay does not run again. They keep their results from the old input.',
    }),
    notes: replayNotes,
  }),
);
const discard = takes('DeadLetterDiscard', z.strictObject({ select: selection, limit, reason: why }));
const discarded = gives(
  'DiscardedDeadLetters',
  z.strictObject({
    discarded: z.array(z.string()),
    coming: z.int().meta({
      description: 'Number of dead tasks that are not indexed yet because no manager is running. Discard again later.',
    }),
  }),
);
const rebuild = takes(
  'IndexRebuild',
  z.strictObject({
    capabilities: z.array(name).max(1000).optional().meta({
      description: 'Additional capabilities whose queues to scan, such as those that no agent currently offers.',
    }),
  }),
);
const rebuilt = gives(
  'RebuiltIndex',
  z
    .record(
      z.string(),
      z.strictObject({ seen: z.int(), taken: z.int(), indexed: z.int(), incomplete: z.literal(true).optional() }),
    )
    .meta({
      description:
        'For each queue: the number of messages read (`seen`), removed because they were replayed or discarded (`taken`), and added to the index (`indexed`). `incomplete`: another consumer was reading the queue; rebuild again.',
    }),
);

const OF_REPLAY: Scoping<z.output<typeof replay>> = { filters: { in: 'select' }, calls: ({ to }) => [to?.capability] };

const editDeadLetter = sdkOperation({
  id: 'editDeadLetter',
  path: 'PATCH /api/v1/dead-letters/{letter_id}',
  carriesValues: true,
  command: 'dlq edit',
  role: 'operator',
  summary: 'Edit the payload of a dead letter for its next replay',
  description: 'The original message is preserved.',
  params: letterParams,
  input: edit,
  output: edited,
  answer: 'The edit history of the dead letter.',
  errors: ['LETTER_NOT_FOUND', 'LETTER_BUSY', 'LETTER_CHANGED', 'BROKER_UNAVAILABLE'],
  async run(caller, { letter_id: id, patch, input, force, edits_read: read }) {
    const deadLetters = await deadLettersOf(caller);
    const opened = await deadLetters.show(id);
    if (read !== undefined && read !== opened.edits.length) throw LetterChanged(opened.letter.id);
    return deadLetters.edit(opened, patch === undefined ? input : applyPatch(opened.payload, patch), force);
  },
});

export const planReplay = sdkOperation({
  id: 'planReplay',
  path: 'POST /api/v1/dead-letters/plan',
  command: 'dlq replay',
  role: 'viewer',
  scope: OF_REPLAY,
  summary: 'Preview a replay without changing anything',
  input: replay,
  output: plan,
  answer: 'The planned action for each dead letter, oldest first.',
  errors: ['BROKER_UNAVAILABLE'],
  async run(caller, given) {
    const planned = await (await deadLettersOf(caller)).plan(toOptions(given));
    return { letters: planned.map(plannedJson) };
  },
});

export const replayDeadLetters = sdkOperation({
  id: 'replayDeadLetters',
  path: 'POST /api/v1/dead-letters/replay',
  command: 'dlq replay',
  role: 'operator',
  scope: {
    ...OF_REPLAY,
    refuses: ({ background }) => (background ? 'a background replay belongs to no tenant or capability' : undefined),
  },
  summary: 'Replay dead letters: their tasks run again under the same ids',
  description:
    'Responds when the replay has finished. If the caller disconnects, the replay stops after the current dead letter. Repeat the request to replay the rest; nothing is replayed twice. With `background`, the replay continues without the caller.',
  input: replayRequest,
  output: replayed,
  answer: 'The number of dead letters replayed, refused and remaining.',
  errors: ['BROKER_UNAVAILABLE'],
  later: {
    when: ({ background }) => background === true,
    run: async ({ client, actor }, { background: _, ...given }) => ({
      id: await beginReplay(client.instance, toOptions(given), actor),
    }),
    answer: 'The replay was accepted, and a manager will run it.',
    output: begun,
    location: '/api/v1/replays/{id}',
    locationMeans: 'The URL that reports the progress of the replay.',
  },
  run: async (caller, { background: _, ...given }) =>
    (await deadLettersOf(caller)).replay({ ...toOptions(given), signal: caller.signal }),
});

export const discardDeadLetters = sdkOperation({
  id: 'discardDeadLetters',
  path: 'POST /api/v1/dead-letters/discard',
  command: 'dlq discard',
  role: 'operator',
  scope: { filters: { in: 'select' } },
  summary: 'Discard dead letters permanently',
  input: discard,
  output: discarded,
  answer: 'The ids of the discarded dead letters.',
  errors: ['BROKER_UNAVAILABLE'],
  run: async (caller, { select, limit: max, reason }) =>
    (await deadLettersOf(caller)).discard(selected(select), reason, max),
});

const rebuildIndex = sdkOperation({
  id: 'rebuildIndex',
  path: 'POST /api/v1/dead-letters/rebuild',
  command: 'dlq rebuild',
  role: 'admin',
  summary: 'Rebuild the dead-letter index from the queues',
  description: 'Also removes the messages of replayed and discarded dead letters from the queues.',
  input: rebuild,
  output: rebuilt,
  answer: 'What was found in each queue.',
  errors: ['BROKER_UNAVAILABLE'],
  run: async (caller, { capabilities }) => (await deadLettersOf(caller)).rebuild(capabilities),
});

export const operations = [editDeadLetter, planReplay, replayDeadLetters, discardDeadLetters, rebuildIndex];

function toOptions(given: z.output<typeof replay>): ReplayOptions {
  const { select, canary_timeout_seconds: timeoutSeconds, to, ...rest } = given;
  const chosen = to === undefined ? {} : compact(to);
  return {
    filter: selected(select),
    ...compact(rest),
    ...(timeoutSeconds === undefined ? {} : { canaryTimeoutMs: timeoutSeconds * 1000 }),
    ...(Object.keys(chosen).length === 0 ? {} : { to: chosen }),
  };
}
