// Selects the live events that a scoped caller receives.
import { Cache } from '../../base/cache.js';
import type { Clock } from '../../base/time/clock.js';
import type { Scope } from '../../core/access/contract.js';
import type { FeedEntry } from '../../core/messaging/events/redis-store.js';
import { GAP } from '../../core/messaging/events/rules.js';
import type { TaskLookup } from '../../core/queue/task/lookup.js';
import type { TaskListing } from '../../core/tasks/queries/store.js';
import { isInScope } from '../../core/tasks/scope.js';

/** The events that are about one task, run or workflow and name no other work, except its ancestors. */
const OF_ONE_SUBJECT = /^(task|run|workflow|tree|budget|cost|model|approval|person)\./;
/** The first of these fields that an event has names its subject. */
const SUBJECT_FIELDS = ['task', 'workflow', 'run', 'top', 'root'] as const;
/** An id can be used again after its task has been deleted. */
const KNOWN = { maxBytes: 262_144, maxAgeMs: 10_000 };

/** The result keeps the order of the entries. It rejects with STORE_UNAVAILABLE. */
export function eventsInScope(
  { tasks, clock }: { readonly tasks: TaskListing & TaskLookup; readonly clock: Clock },
  scope: Scope,
) {
  const known = new Cache<{ readonly isVisible: boolean }>(clock, KNOWN);
  const isVisible = async (id: string): Promise<boolean> => {
    const cached = known.get(id);
    if (cached !== undefined) return cached.isVisible;
    const answer = { isVisible: await isInScope(tasks, scope, id) };
    known.set(id, answer, 0);
    return answer.isVisible;
  };
  return async (entries: readonly FeedEntry[]): Promise<FeedEntry[]> => {
    const subjects = entries.map(subjectOf);
    const ids = [...new Set(subjects)].filter((id) => id !== undefined);
    const answers = await Promise.all(ids.map(isVisible));
    const visible = new Set<string | undefined>(ids.filter((_, i) => answers[i]));
    return entries.filter(({ event }, i) => event === GAP || visible.has(subjects[i]));
  };
}

function subjectOf({ event, text }: FeedEntry): string | undefined {
  if (!OF_ONE_SUBJECT.test(event)) return undefined;
  const fields = JSON.parse(text) as Readonly<Record<string, unknown>>;
  const id = SUBJECT_FIELDS.map((field) => fields[field]).find((value) => value !== undefined);
  return typeof id === 'string' ? id : undefined;
}
