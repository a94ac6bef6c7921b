// The operation that reads the journal.
import { z } from 'zod';
import { fromCursor, many, pageQuery, toCursor } from '../../base/paging.js';
import { timestamp } from '../../base/time/timestamp.js';
import { gives, page } from '../../base/validation/named-schemas.js';
import { entriesAfter, lastEntries } from '../../core/journal/search.js';
import { ENTRY_SOURCES, type JournalEntry } from '../../core/journal/store.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { keyLabelsOf } from '../../modules/views/overview/key-labels.js';
import type { OverviewStore } from '../../modules/views/overview/store.js';
import { storeQuery } from './operation.js';

const entry = gives(
  'JournalEntry',
  z.strictObject({
    id: z.string(),
    at: z.string(),
    actor: z.string(),
    actor_label: z
      .string()
      .optional()
      .meta({ description: "The label of the actor's API key, or the user name in their token." }),
    action: z.string(),
    object: z.string(),
    reason: z.string().optional(),
    outcome: z.string(),
    details: z
      .record(z.string(), z.unknown())
      .optional()
      .meta({ description: 'What changed: the values that differ, in `before` and `after`. Contains no secrets.' }),
  }),
);
const text = z.string().min(1).max(256).optional();
const journalQuery = {
  actor: text.meta({ description: "Only actions by this actor. A trailing '*' matches any suffix." }),
  action: text.meta({ description: 'Only this action: `letter.replay`, or `limit.*` for all actions on limits.' }),
  object: text.meta({ description: "Only actions on this object. A trailing '*' matches any suffix." }),
  of: z.enum(ENTRY_SOURCES).optional().meta({
    description:
      'agents: only agents joining and leaving. operators: everything else. decisions: only approvals, refusals and raises of budgets. Default: all.',
  }),
  since: timestamp.optional().meta({ description: 'Only entries from this time or later.' }),
  until: timestamp.optional().meta({ description: 'Only entries from before this time.' }),
  tenant: text.meta({ description: 'Only decisions about the work of this tenant.' }),
  label: many(z.string().min(1).max(321)).meta({
    description:
      'Only decisions about work with this label: `name=value`, or `name` for any value. If repeated, all must match.',
  }),
};

export const listJournal = storeQuery({
  id: 'listJournal',
  path: 'GET /api/v1/journal',
  command: 'journal',
  role: 'operator',
  summary: 'List the changes made by operators and agents',
  description:
    'Without a cursor, returns the latest entries, oldest first. `next` is always set: use it as the cursor to read entries that are added later.',
  input: z.strictObject({ ...pageQuery, ...journalQuery }),
  output: page('JournalPage', entry),
  answer: 'A page of entries.',
  async run({ journal, overviews }, { limit, cursor, since, until, label, ...texts }) {
    // More than 19 digits may not fit in 64 bits, and Redis would reject the id.
    const after = fromCursor('journal', z.string().regex(/^\d{1,19}-\d{1,19}$/), cursor);
    const msOf = (time: string | undefined) => (time === undefined ? undefined : Date.parse(time));
    const filter = { ...texts, since: msOf(since), until: msOf(until), labels: readLabels(label) };
    if (after === undefined) {
      const items = await withLabels(overviews, await lastEntries(journal, filter, limit));
      return { items, next: toCursor('journal', items.at(-1)?.id ?? '0-0') };
    }
    const { entries, upTo } = await entriesAfter(journal, filter, after, limit);
    return { items: await withLabels(overviews, entries), next: toCursor('journal', upTo) };
  },
});

/** Only the entries of successful operations store a label, so those of keys are also looked up. */
async function withLabels(overviews: OverviewStore, entries: readonly JournalEntry[]) {
  const ofKeys = await keyLabelsOf(
    overviews,
    entries.map(({ actor }) => actor),
  );
  return entries.map((entry): JournalEntry & { readonly actor_label?: string } => {
    const label = entry.details?.actor_label ?? ofKeys.get(entry.actor);
    return typeof label === 'string' ? { ...entry, actor_label: label } : entry;
  });
}

export const operations = [listJournal];
