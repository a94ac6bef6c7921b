// What the export and the erasure of a tenant report.
import { z } from 'zod';
import { gives } from '../../../../base/validation/named-schemas.js';

const count = (description: string) => z.int().meta({ description });

export const counts = z.strictObject({
  api_keys: count('API keys that are restricted to this tenant alone. They are revoked.'),
  schedules: count('Schedules that submit its tasks.'),
  triggers: count('Triggers whose task names this tenant literally.'),
  unfinished: count('Unfinished tasks. They are cancelled first, and also count as tasks.'),
  conversations: count('Conversations of chats, each with its turns.'),
  messages: count('Task messages in RabbitMQ.'),
  events: count('Entries of the event feed.'),
  deliveries: count('Entries in the logs of triggers.'),
  chart_series: count('Series of charts, by a label value that no other stored task has.'),
  decisions: count('Decisions in the journal. Their reasons and details are erased.'),
  dead_letters: count('Dead letters.'),
  notifications: count('Notifications about its work.'),
  threads: count('Threads that its tasks opened, or that are about one of them.'),
  votes: count('Votes that its tasks opened.'),
  sessions: count('Sessions that its tasks started.'),
  graph_threads: count('LangGraph threads that its programs have named.'),
  answers: count('Cached model answers.'),
  costs: count('Charges, and sums of them by day and by task.'),
  breakers: count('Its circuit breakers.'),
  unique_keys: count('Unique keys that its tasks hold, and submissions that were merged into them.'),
  histories: count('Workflow histories whose task is no longer stored.'),
  tasks: count('Tasks, each with its input, result, errors, logs, chunks, history and checkpoints.'),
  blobs: count('Large values, artifacts and workspace files.'),
  database_rows: count(
    "Rows of the outbox and of transactional steps in the application's database. Absent if release 0.4 has run the erasure.",
  ).optional(),
  settings: count('Its record, with its budget and limits.'),
});
export type Counts = z.infer<typeof counts>;
export type Kind = keyof Counts;

export const noCounts = (): Counts => Object.fromEntries(Object.keys(counts.shape).map((kind) => [kind, 0])) as Counts;

export const problem = z.strictObject({
  what: z.string().meta({ description: 'What could not be reached, and why.' }),
  next: z.string().meta({ description: 'What to do about it.' }),
});
export type Problem = z.infer<typeof problem>;

export const erasure = gives(
  'Erasure',
  z.strictObject({
    tenant: z.string(),
    dry_run: z.boolean().meta({ description: 'If true, nothing is changed, and the counts are a forecast.' }),
    status: z.enum(['running', 'completed', 'incomplete']).meta({
      description: 'incomplete: see `problems`. Repeating the erasure continues it.',
    }),
    counts: counts.meta({ description: 'What this run has found so far.' }),
    problems: z.array(problem),
    started_at: z.iso.datetime(),
    updated_at: z.iso.datetime(),
  }),
);
export type Erasure = z.infer<typeof erasure>;
