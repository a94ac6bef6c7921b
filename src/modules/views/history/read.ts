// Reads the history of a task, a run or a label. It reads only the records of that work, and never the journal.

import { sum } from '../../../base/counts.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId, TASK_ID_PATTERN } from '../../../base/names.js';
import type { Scope } from '../../../core/access/contract.js';
import { mayAccess } from '../../../core/permissions.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import type { Refusal } from '../../../core/queue/dead-letters/store.js';
import { MAX_ACTS, type StoredAct, type TaskLog } from '../../../core/queue/task/acts.js';
import { readLabels } from '../../../core/queue/task/labels.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { REFUSAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { isPassed } from '../../../core/queue/task/rules/states.js';
import type { CoreReader } from '../../../core/stores.js';
import { isFinal, type Run } from '../../../core/tasks/contract.js';
import { findRefusal } from '../../../core/tasks/refusals.js';
import type { StoredAnswer } from '../../../core/tasks/rules/approvals.js';
import { covers, idsInScope } from '../../../core/tasks/scope.js';
import { resolveSourceId } from '../../../core/tasks/source-id.js';
import { findRoot, findTasks } from '../../../core/tasks/views/list.js';
import { selectLetters } from '../../dead-letters/find.js';
import { assemble } from '../executions/assemble.js';
import { causeOf } from '../executions/causes.js';
import { readHistories } from '../executions/histories.js';
import { readMembers } from '../tree/read.js';
import { explain, sharingReads } from '../why/read.js';
import type { History, HistoryQuery } from './contract.js';
import { type DatedEvent, eventsOf, inOrder } from './story.js';

type Stores = CoreReader & { readonly scope?: Scope | undefined };

/** The work that a query names, as far as the caller may see it. The most relevant tasks come first. */
interface Subject {
  readonly tasks: readonly TreeTask[];
  readonly refusals: readonly (Pick<Refusal, 'letter' | 'diedAt' | 'error'> & { readonly id?: string | undefined })[];
}

const MAX_EVENTS = 10_000;
const MAX_OPEN = 20;

/** undefined: nothing has this id. The read is not atomic. Rejects with INVALID_INPUT or ID_AMBIGUOUS. */
export async function readHistory(stores: Stores, query: HistoryQuery): Promise<History | undefined> {
  const { id, label = [], since, limit } = query;
  if (id === undefined ? label.length === 0 : label.length > 0 || since !== undefined)
    throw InvalidInput('The history', 'it needs either an id, or labels with an optional start time');
  const subject = id === undefined ? await findByLabels(stores, query) : await findById(stores, id, query);
  if (subject === undefined) return undefined;
  const ids = subject.tasks.slice(0, limit).map((task) => task.id);
  const tasks = inOrderOf(ids, await stores.tasks.findTreeTasks(ids, true));
  const [{ histories, isTruncated }, logs, runs, nowMs] = await Promise.all([
    readHistories(stores.workflows, tasks),
    readLogs(stores, tasks),
    readRuns(stores, tasks),
    stores.now(),
  ]);
  const byId = new Map(tasks.map((task) => [task.id, task]));
  const snapshot = { tasks, histories, patterns: new Map(), taskCosts: [], stepCosts: [], nowMs };
  const execution = tasks.length === 0 ? undefined : assemble(snapshot, { limit: Number.POSITIVE_INFINITY });
  const own = execution === undefined ? [] : eventsOf({ execution, tasks: byId, logs, runs });
  const events = inOrder([...subject.refusals.map(refusalEvent), ...own]);
  const acts = [...logs.values()].map((log) => log.filter((entry) => 'act' in entry));
  const hasOmissions =
    isTruncated ||
    subject.tasks.length > limit ||
    events.length > MAX_EVENTS ||
    acts.some(({ length }) => length >= MAX_ACTS);
  return {
    events: events.slice(-MAX_EVENTS),
    total: {
      tasks: tasks.length,
      attempts: sum(tasks.map(({ details }) => details!.attempts)),
      deaths: sum(tasks.map(({ details }) => details!.deaths)),
      replays: acts.flat().filter(({ act }) => act === 'replayed').length,
    },
    open: [...(await explainOpen(stores, byId, logs)), ...subject.refusals.map(openRefusal)].slice(0, MAX_OPEN),
    ...(hasOmissions && { truncated: true }),
  };
}

/** The id of a task or run always means that work. Any other word may be a source id. */
async function findById(stores: Stores, word: string, query: HistoryQuery): Promise<Subject | undefined> {
  const { scope } = stores;
  const { tenant } = query;
  const isId = TASK_ID_PATTERN.test(word);
  let tasks = isId ? await tasksBelow(stores, (await stores.tasks.survivorOf(word)) ?? word, query) : [];
  const meant = tasks.length > 0 ? undefined : await resolveSourceId(stores.tasks, word, { scope, tenant });
  if (meant !== undefined) tasks = await tasksBelow(stores, meant, query);
  if (tasks.length > 0) return { tasks, refusals: [] };
  const refusal = isId ? await findRefusal(stores.letters, word, scope) : undefined;
  const isWanted = refusal !== undefined && refusal.tenant === (tenant ?? refusal.tenant);
  return isWanted ? { tasks, refusals: [{ ...refusal, id: word }] } : undefined;
}

/** The task or run and its descendants. If they are too many, those that have met trouble come first. */
async function tasksBelow(stores: Stores, id: string, { tenant, limit }: HistoryQuery): Promise<TreeTask[]> {
  const isNamed = (other: string): boolean => other === id || splitTaskId(other).run === id;
  const { tasks } = await readMembers(stores.tasks, await findRoot(stores.tasks, id));
  const below = tasks.filter((task) => isNamed(task.id) || task.path.some(isNamed));
  const rank = (task: TreeTask): number => {
    if (task.id === id) return 0;
    if (hasDied(task) || task.attempt > 1) return 1;
    return task.status === 'completed' ? 3 : 2;
  };
  const shown = await visible(stores, below, tenant);
  return shown.length > limit ? shown.sort((a, b) => rank(a) - rank(b)) : shown;
}

/** The newest runs come first. */
async function findByLabels(stores: Stores, { label, since, tenant, limit }: HistoryQuery): Promise<Subject> {
  const { scope = {} } = stores;
  const filter = { labels: readLabels(label), since: since === undefined ? undefined : Date.parse(since) };
  const mayReadLetters = await mayAccess(stores, 'deadLetters');
  const ids: string[] = [];
  const letters: DeadLetter[] = [];
  for (const owner of tenant === undefined ? (scope.tenants ?? [undefined]) : [tenant]) {
    const own = { ...filter, tenant: owner };
    for (const { id } of await findTasks(stores.tasks, { ...own, outline: true, limit: limit + 1 })) ids.push(id);
    if (mayReadLetters) letters.push(...(await selectLetters(stores, { ...own, unreadable: true }, limit)));
  }
  return {
    tasks: await visible(stores, inOrderOf(ids, await stores.tasks.findTreeTasks(ids)), tenant),
    refusals: letters
      .filter((letter) => covers(scope, letter.tenant, letter.capability))
      .map(({ id, died_at, error, published_as }) => ({
        letter: id,
        diedAt: Date.parse(died_at),
        error,
        id: published_as?.id,
      })),
  };
}

function inOrderOf(ids: readonly string[], tasks: readonly TreeTask[]): TreeTask[] {
  const byId = new Map(tasks.map((task) => [task.id, task]));
  return ids.flatMap((id) => byId.get(id) ?? []);
}

async function visible(stores: Stores, tasks: readonly TreeTask[], tenant: string | undefined): Promise<TreeTask[]> {
  const allowed = stores.scope && (await idsInScope(stores.tasks, stores.scope, tasks));
  return tasks.filter((task) => (allowed?.has(task.id) ?? true) && task.tenant === (tenant ?? task.tenant));
}

async function readLogs(stores: Stores, tasks: readonly TreeTask[]): Promise<Map<string, TaskLog>> {
  const read = async ({ id, suspensions }: TreeTask): Promise<[string, TaskLog]> => {
    const log = await stores.tasks.log(id);
    const hasAnswers = log.some((entry) => 'key' in entry);
    return [id, hasAnswers || suspensions === undefined ? log : [...(await storedAnswers(stores, id)), ...log]];
  };
  return new Map(await Promise.all(tasks.map(read)));
}

/** Release 0.7 recorded no acts, but the answers that a handler has received name their approvers. */
async function storedAnswers({ tasks }: Stores, id: string): Promise<StoredAct[]> {
  const keys = await tasks.answerKeys(id);
  const seen = keys.length === 0 ? undefined : await tasks.observe({ id, keys });
  if (seen?.outcome !== 'seen') return [];
  return keys.flatMap((key, i) => {
    const text = seen.values[i];
    if (text === undefined) return [];
    const { at, by, note: reason } = JSON.parse(text) as StoredAnswer;
    return { at, act: key.startsWith(REFUSAL) ? 'refused' : 'approved', by, reason, key: key.replace(/^.*?:/, '') };
  });
}

/** A caller with a scope gets the name and labels of a run only if it sees all tasks of that run. */
async function readRuns({ tasks: store, scope }: Stores, tasks: readonly TreeTask[]): Promise<Map<string, Run>> {
  const tops = tasks.filter(({ parent }) => parent === undefined);
  const byRun = Map.groupBy(tasks, ({ id }) => splitTaskId(id).run);
  const found = await Promise.all(
    [...new Set(tops.map(({ id }) => splitTaskId(id).run))].map((id) => store.findRun(id)),
  );
  const isShown = (run: Run): boolean => scope === undefined || byRun.get(run.id)?.length === run.total;
  return new Map(found.flatMap((run) => (run !== undefined && isShown(run) ? [[run.id, run]] : [])));
}

const hasDied = ({ status, reason }: TreeTask): boolean =>
  status === 'dead' && reason?.startsWith('dependency_') !== true;

/** Explains the tasks that are unfinished or dead, except those that only follow another of these. */
async function explainOpen(
  given: Stores,
  tasks: ReadonlyMap<string, TreeTask>,
  logs: ReadonlyMap<string, TaskLog>,
): Promise<History['open']> {
  const stores = sharingReads(given);
  const followsAnother = ({ id, details }: TreeTask): boolean =>
    details!.after.some((key) => {
      const dependency = tasks.get(`${splitTaskId(id).run}.${key}`);
      return dependency !== undefined && !isPassed(dependency);
    });
  const isOpen = (task: TreeTask): boolean => {
    const last = logs.get(task.id)?.at(-1);
    if (hasDied(task)) return last === undefined || !('act' in last) || last.act !== 'discarded';
    if (task.status === 'blocked' || task.status === 'dead') return !followsAnother(task);
    return !isFinal(task.status);
  };
  const open: History['open'] = [];
  for (const task of tasks.values().filter(isOpen)) {
    if (task.status === 'dead' && (await stores.tasks.find(task.id))?.retired_by !== undefined) continue;
    const { id, reason, sentence, plain, hint, facts } = await explain(stores, task.id);
    if (facts.superseded === undefined && open.push({ id, reason, sentence, plain, hint }) === MAX_OPEN) break;
  }
  return open;
}

function refusalEvent({ id, letter, diedAt, error: thrown }: Subject['refusals'][number]): DatedEvent {
  const error = causeOf(thrown);
  const tasks = id === undefined ? [] : [id];
  return { at: diedAt, kind: 'rejected', tasks, name: id ?? letter, error, text: `message refused: ${error.message}` };
}

function openRefusal({ id, letter }: Subject['refusals'][number]): History['open'][number] {
  const plain = `Its message was refused, and is the dead letter '${letter}'.`;
  const hint = `muster dlq show ${letter}`;
  return { id: id ?? letter, reason: 'invalid_input', sentence: `${plain} Next: ${hint}`, plain, hint };
}
