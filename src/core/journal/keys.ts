// Redis keys for the journal.
import { key } from '../../base/redis/keys.js';

export const journalKeys = {
  journal: key(
    'journal',
    'stream; actor, action, object and reason of each change, with the hash of the previous entry; the last 100,000 entries, and any that PostgreSQL does not have yet; for MUSTER_JOURNAL_RETENTION_MS at most',
  ),
  journalHead: key(
    'journal-head',
    'hash; number and hash of the last journal entry, so that truncation is detected; trimmed -> number of the last removed entry; copied -> id of the last entry in PostgreSQL',
  ),
  keptDecisions: key(
    'journal:decisions',
    'stream; without PostgreSQL, the decisions that are older than the last 100,000 journal entries; for MUSTER_JOURNAL_RETENTION_MS',
  ),
  appendedDecision: key(
    (decision: string) => `journal:appended:${decision}`,
    'string per decision, so that it is appended once; expires after a day',
  ),
};
