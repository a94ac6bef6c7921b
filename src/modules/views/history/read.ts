// Reads the history of a task, a run or a label. It reads only the records of that work, and never the journal.

import { sum } from '../../../base/counts.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { mayAccess } from '../../../core/permissions.js';
import { MAX_ACTS, type StoredAct, type TaskLog } from '../../../core/queue/task/acts.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { hasUndoKey } from '../../../core/queue/task/rules/of-workflow.js';
import { REFUSAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { isPassed } from '../../../core/queue/task/rules/states.js';
import { isFinal, type Run } from '../../../core/tasks/contract.js';
import type { StoredAnswer } from '../../../core/tasks/rules/approvals.js';
import { pastRefusal } from '../../dead-letters/changes.js';
import { assemble } from '../executions/assemble.js';
import { readHistories } from '../executions/histories.js';
import type { History as Steps } from '../executions/nodes.js';
import { explain, sharingReads } from '../why/read.js';
import type { History, HistoryQuery } from './contract.js';
import { type DatedEvent, eventsOf, inOrder, refusalFacts, storesAgain } from './story.js';
import { findById, findByLabels, hasDied, type Stores, type Subject } from './subject.js';
import { shortId } from './text.js';
import { type Withhold, withholding } from './withhold.js';

const MAX_EVENTS = 10_000;
const MAX_OPEN = 20;

/** undefined: nothing has this id. The read is not atomic. Rejects with INVALID_INPUT or ID_AMBIGUOUS. */
export async function readHistory(stores: Stores, query: HistoryQuery): Promise<History | undefined> {
  const { id, label = [], since } = query;
  if (id === undefined ? label.length === 0 : label.length > 0 || since !== undefined)
    throw InvalidInput('The history', 'it needs either an id, or labels with an optional start time');
  const subject = id === undefined ? await findByLabels(stores, query) : await findById(stores, id, query);
  if (subject === undefined) return undefined;
  const withhold = await withholding(stores);
  const ids = subject.tasks.map((task) => task.id);
  const found = inOrderOf(ids, await stores.tasks.findTreeTasks(ids, true));
  const [{ histories, isTruncated }, logs, runs, refusals, nowMs] = await Promise.all([
    readHistories(stores.workflows, found),
    readLogs(stores, found, withhold),
    readRuns(stores, found),
    refusalEvents(stores, subject.refusals, withhold),
    stores.now(),
  ]);
  const tasks = found.filter((task) => logs.get(task.id)!.length > 0 || !isIdleUndo(task, histories));
  const byId = new Map(tasks.map((task) => [task.id, task]));
  const snapshot = { tasks, histories, patterns: new Map(), taskCosts: [], stepCosts: [], nowMs };
  const execution = tasks.length === 0 ? undefined : assemble(snapshot, { limit: Number.POSITIVE_INFINITY });
  const own = execution === undefined ? [] : eventsOf({ execution, tasks: byId, histories, logs, runs, nowMs });
  const events = inOrder([...refusals, ...(await replacements(stores, runs)), ...own]);
  const acts = [...logs.values()].map((log) => log.filter((entry) => 'act' in entry));
  const hasOmissions =
    isTruncated || subject.isTruncated || events.length > MAX_EVENTS || acts.some(({ length }) => length >= MAX_ACTS);
  const openRefusals = subject.refusals.map((refusal) => openRefusal(refusal, stores));
  return {
    events: events.slice(-MAX_EVENTS),
    total: {
      tasks: tasks.length,
      attempts: sum(tasks.map(({ details }) => details!.attempts)),
      deaths: sum(tasks.map(({ details }) => details!.deaths)),
      replays: acts.flat().filter((entry) => entry.act === 'replayed' && !storesAgain(entry)).length,
    },
    open: [...(await explainOpen(stores, byId, logs)), ...openRefusals].slice(0, MAX_OPEN),
    ...(hasOmissions && { truncated: true }),
  };
}

function inOrderOf(ids: readonly string[], tasks: readonly TreeTask[]): TreeTask[] {
  const byId = new Map(tasks.map((task) => [task.id, task]));
  return ids.flatMap((id) => byId.get(id) ?? []);
}

/** A compensation task is submitted in advance, and runs after its workflow even if nothing is to be undone. */
function isIdleUndo({ id, step, parent = '', status }: TreeTask, histories: ReadonlyMap<string, Steps>): boolean {
  const notes = step === 'undo' && hasUndoKey(id) ? histories.get(parent)?.notes : undefined;
  if (notes === undefined) return false;
  // The compensation tasks of a workflow are numbered by the compensations in its history.
  const undone = notes.filter(({ kind }) => kind === 'undo')[Number(id.split('-').at(-1)) - 1]?.names ?? [];
  const isWaiting = status === 'blocked' && histories.get(parent)!.workflow.ended === undefined;
  return isWaiting || (status === 'completed' && undone.length === 0);
}

async function readLogs(stores: Stores, tasks: readonly TreeTask[], withhold: Withhold): Promise<Map<string, TaskLog>> {
  const read = async ({ id, suspensions }: TreeTask): Promise<[string, TaskLog]> => {
    const log = await stores.tasks.log(id);
    const hasAnswers = log.some((entry) => 'key' in entry);
    const whole = hasAnswers || suspensions === undefined ? log : [...(await storedAnswers(stores, id)), ...log];
    return [id, whole.map((entry) => ('act' in entry && entry.act !== 'died' ? withhold(entry) : entry))];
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

/** A run is replaced when its successor is stored. */
async function replacements({ tasks }: Stores, runs: ReadonlyMap<string, Run>): Promise<DatedEvent[]> {
  const replaced = [...runs.values()].filter(({ replaced_by }) => replaced_by !== undefined);
  return Promise.all(
    replaced.map(async ({ id, replaced_by: successor, submitted_at, finished_at = submitted_at }) => {
      const at = Date.parse((await tasks.findRun(successor!))?.submitted_at ?? finished_at);
      return { at, kind: 'replaced', tasks: [id], name: shortId(id), text: `replaced by the run ${successor}` };
    }),
  );
}

/** The messages that are still dead letters, with their edits. */
async function refusalEvents(stores: Stores, refusals: Subject['refusals'], withhold: Withhold): Promise<DatedEvent[]> {
  const mayReadEdits = refusals.length > 0 && (await mayAccess(stores, 'deadLetters'));
  const edited = mayReadEdits ? await stores.letters.edited(refusals.map(({ letter }) => letter)) : undefined;
  return refusals.flatMap(({ id, letter, ...refused }) => {
    const { refusal } = withhold({ refusal: pastRefusal(refused, edited?.get(letter)) });
    return refusalFacts(refusal).map((fact) => ({ ...fact, tasks: id === undefined ? [] : [id], name: id ?? letter }));
  });
}

/** A tenant has no command line. */
function openRefusal({ id, letter }: Subject['refusals'][number], { scope }: Stores): History['open'][number] {
  const plain = `Its message was refused, and is the dead letter '${letter}'.`;
  const about = { id: id ?? letter, reason: 'invalid_input', plain } as const;
  const hint = `muster dlq show ${letter}`;
  return scope?.tenants === undefined
    ? { ...about, sentence: `${plain} Next: ${hint}`, hint }
    : { ...about, sentence: plain };
}
