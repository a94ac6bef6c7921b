// Searches the journal page by page, without loading all of its entries.
import { isDecision, ownerOf } from './decisions.js';
import { labelDigest } from './label-digests.js';
import type { Journal, JournalEntry, JournalFilter } from './store.js';

export type { JournalFilter };

/** Actions performed by agents, as opposed to operators. */
export const OF_AGENTS: ReadonlySet<string> = new Set(['agent.join', 'agent.leave']);

/** The start of the actions on dead letters. */
export const OF_LETTERS = 'letter.';

const PAGE = 1000;

export function matches(entry: JournalEntry, filter: JournalFilter): boolean {
  const { actor, action, object, of = 'all', since, until, tenant, labels = {} } = filter;
  const { tenant: own } = ownerOf(entry);
  return (
    fits(entry.actor, actor) &&
    fits(entry.action, action) &&
    objectsOf(entry).some((one) => fits(one, object)) &&
    (of === 'decisions' ? isDecision(entry) : of === 'all' || OF_AGENTS.has(entry.action) === (of === 'agents')) &&
    (since === undefined || msOf(entry) >= since) &&
    (until === undefined || msOf(entry) < until) &&
    (tenant === undefined || own === tenant) &&
    Object.entries(labels).every(([name, value]) => hasLabel(entry, name, value))
  );
}

function hasLabel(entry: JournalEntry, name: string, value: string | null): boolean {
  const digests = entry.details?.label_digests;
  if (entry.action.startsWith(OF_LETTERS) && Array.isArray(digests)) return digests.includes(labelDigest(name, value));
  const { labels = {} } = ownerOf(entry);
  return Object.hasOwn(labels, name) && labels[name] === (value ?? labels[name]);
}

/** An action on dead letters is also about each listed one, and about its task. */
function objectsOf({ action, object, details }: JournalEntry): string[] {
  if (!action.startsWith(OF_LETTERS)) return [object];
  const letters = [object, ...(Array.isArray(details?.ids) ? details.ids.map(String) : [])];
  return letters.flatMap((letter) => [letter, letter.replace(/:\d+$/, '')]);
}

function fits(value: string, wanted: string | undefined): boolean {
  if (wanted === undefined) return true;
  return wanted.endsWith('*') ? value.startsWith(wanted.slice(0, -1)) : value === wanted;
}

const msOf = ({ id }: JournalEntry): number => Number(id.split('-', 1)[0]);

/** The last `limit` matching entries, oldest first. `onProgress` receives the number of entries read so far. */
export async function lastEntries(
  journal: Journal,
  filter: JournalFilter,
  limit: number,
  onProgress: (entries: number) => void = () => undefined,
): Promise<JournalEntry[]> {
  const found: JournalEntry[] = [];
  let before: string | undefined;
  for (let read = 0; found.length < limit;) {
    const page = await journal.read({ limit: PAGE, before, filter });
    read += page.length;
    onProgress(read);
    const oldest = page[0];
    found.push(...page.filter((entry) => matches(entry, filter)).reverse());
    if (oldest === undefined || page.length < PAGE || (filter.since !== undefined && msOf(oldest) < filter.since))
      break;
    before = oldest.id;
  }
  return found.slice(0, limit).reverse();
}

/** Up to `limit` matching entries after `after`, oldest first, and the id of the last entry read. */
export async function entriesAfter(
  journal: Journal,
  filter: JournalFilter,
  after: string,
  limit: number,
): Promise<{ readonly entries: readonly JournalEntry[]; readonly upTo: string }> {
  const found: JournalEntry[] = [];
  for (let upTo = after; ;) {
    const page = await journal.read({ after: upTo, limit: PAGE, filter });
    for (const entry of page) {
      upTo = entry.id;
      if (matches(entry, filter)) found.push(entry);
      if (found.length === limit) return { entries: found, upTo };
    }
    if (page.length < PAGE) return { entries: found, upTo };
  }
}
