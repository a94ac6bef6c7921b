// The history of decisions: the journal's entries about approvals, with the names of their tasks and sessions.

import { ownerOf } from '../../../core/journal/decisions.js';
import type { JournalEntry } from '../../../core/journal/entry.js';
import { matches } from '../../../core/journal/search.js';
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { costText } from '../../../core/policies/costs/report.js';
import { APPROVAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { type About, whichAreAbout } from '../../../core/tasks/about.js';
import { actionText } from '../../collaboration/sessions/rules.js';
import { readHistories } from '../executions/histories.js';
import { ownName } from '../tree/names.js';
import { readPaths } from '../tree/paths.js';
import type { PastDecision } from './contract.js';
import type { InboxStores } from './ports.js';

const OUTCOMES: Readonly<Record<string, PastDecision['outcome']>> = {
  'task.approve': 'approved',
  'task.refuse': 'refused',
  'budget.raise': 'approved',
  'session.approve': 'approved',
  'session.reject': 'refused',
};
const PAGE = 1000;
/** One call reads at most this many journal entries. */
const MAX_READ = 10 * PAGE;

/** Newest first. `before` and `next` are ids of journal entries. A page with `next` may be short or empty. */
export async function readDecisions(
  stores: Pick<InboxStores, 'journal' | 'tasks' | 'sessions' | 'workflows'>,
  limit: number,
  before?: string,
  { tenant, labels, sourceId }: About = {},
): Promise<{ readonly items: PastDecision[]; readonly next?: string }> {
  const found: JournalEntry[] = [];
  let next = before;
  const filter = { of: 'decisions', tenant, labels } as const;
  const isAnswer = (entry: JournalEntry): boolean => entry.action in OUTCOMES && matches(entry, filter);
  const rejections = new Rejections();
  // The rejection of an approval may be on the previous page.
  const newer = before === undefined ? [] : await stores.journal.read({ limit: PAGE, after: before, filter });
  for (const entry of newer.toReversed()) if (isAnswer(entry)) rejections.read(entry);
  // A tenant's search does not stop early, since its cursor would be the id of another tenant's entry.
  for (let read = 0; (read < MAX_READ || tenant !== undefined) && found.length <= limit; read += PAGE) {
    const page = await stores.journal.read({ limit: PAGE, before: next, filter });
    found.push(...page.toReversed().filter((entry) => isAnswer(entry) && rejections.read(entry)));
    next = page.length < PAGE ? undefined : page[0]!.id;
    if (next === undefined) break;
  }
  const read = found.slice(0, limit).map((entry) => ({ entry, task: entry.object }));
  if (found.length > limit) next = read.at(-1)!.entry.id;
  const entries = (await whichAreAbout(stores.tasks, read, { tenant, sourceId })).map(({ entry }) => entry);
  const ids = [...new Set(entries.flatMap(({ action, object }) => (action.startsWith('session.') ? [] : object)))];
  const [tasks, paths] = await Promise.all([stores.tasks.findTreeTasks(ids), readPaths(stores.tasks, ids, tenant)]);
  // The id of an expired task may have been used again.
  const own = tasks.filter((task) => tenant === undefined || task.tenant === tenant);
  const names = new Map(own.map((task) => [task.id, paths.get(task.id) ?? ownName(task)]));
  const withData = new Set(entries.flatMap(({ object, details }) => (details?.data === undefined ? [] : object)));
  const { histories } = await readHistories(
    stores.workflows,
    own.filter(({ id }) => withData.has(id)),
  );
  /** The step of an approval stays open until its code has accepted the data. */
  const isUnchecked = ({ object, at, details }: JournalEntry): boolean =>
    [...(histories.get(object)?.steps.values() ?? [])].some(
      ({ approval, since }) => approval?.key === details?.key && since !== undefined && since <= Date.parse(at),
    );
  const items = entries.map(async (entry): Promise<PastDecision> => {
    const { id, at, actor: by, action, reason, details: { actor_label: label, data, lapse } = {} } = entry;
    const rejected = rejections.reasons.get(id);
    const subject = action.startsWith('session.') ? await ofAction(stores, entry) : ofTask(entry, names);
    const owner = ownerOf(entry).tenant;
    return {
      id,
      at,
      outcome: lapse === 'expired' ? lapse : rejected === undefined ? OUTCOMES[action]! : 'rejected',
      by,
      ...(typeof label === 'string' && { by_label: label }),
      ...subject,
      ...(owner !== undefined && { tenant: owner }),
      ...(reason !== undefined && { comment: reason }),
      ...(data !== undefined && { data: data as PastDecision['data'] }),
      ...(rejected !== undefined && { rejected }),
      ...(data !== undefined && rejected === undefined && isUnchecked(entry) && { unchecked: true }),
    };
  });
  return { items: await Promise.all(items), ...(next && { next }) };
}

/** Pairs each rejection of data with the approval before it. */
class Rejections {
  /** By the id of the approval's entry. */
  readonly reasons = new Map<string, string>();
  readonly #unpaired = new Map<string, string>();

  /** Call it for the newest entry first. Returns whether the entry is a decision of its own. */
  read({ id, action, object, reason = '', details: { key, lapse } = {} }: JournalEntry): boolean {
    const approval = JSON.stringify([object, key]);
    if (lapse === 'rejected') this.#unpaired.set(approval, reason);
    else if (action === 'task.approve' && this.#unpaired.has(approval)) {
      this.reasons.set(id, this.#unpaired.get(approval)!);
      this.#unpaired.delete(approval);
    }
    return lapse !== 'rejected';
  }
}

function ofTask(
  { object: task, details: { key, question, limits } = {} }: JournalEntry,
  names: ReadonlyMap<string, string>,
) {
  return {
    name: names.get(task) ?? task,
    task,
    ...(typeof key === 'string' && key !== APPROVAL && { key }),
    ...(limits !== undefined && { question: `Raise the budget to ${costText(limits as Amounts)}` }),
    ...(typeof question === 'string' && { question }),
  };
}

async function ofAction({ sessions }: Pick<InboxStores, 'sessions'>, { object, details }: JournalEntry) {
  const [session = '', key = ''] = object.split('/');
  const [stored, [action] = []] = await Promise.all([
    sessions.find(session),
    sessions.actions(session, { after: Number(key) - 1, limit: 1 }),
  ]);
  const question = action === undefined ? details?.question : actionText(action);
  return { name: stored?.topic ?? session, session, key, ...(typeof question === 'string' && { question }) };
}
