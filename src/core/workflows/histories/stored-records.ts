// Reads WorkflowRecords from the stores of a fleet. Invariant: it calls no method that writes, so it works with read-only
// credentials and without RabbitMQ.
//
// A record is read in four stages: its task, its history, its subtasks and its large values. Each stage reveals the size
// of the next, so that many small workflows are read concurrently, and a large one alone.

import { mapBounded } from '../../../base/async/map-bounded.js';
import { errorRecord } from '../../../base/errors/record.js';
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { compact } from '../../../base/objects.js';
import { overlay } from '../../../base/overlay.js';
import { type Config, loadConfig } from '../../../base/process/config.js';
import { isoTime } from '../../../base/time/clock.js';
import type { Scope } from '../../access/contract.js';
import { Blobs } from '../../data/blobs/blobs.js';
import { BlobStoreUnknown } from '../../data/blobs/errors.js';
import { VALUE_ERRORS } from '../../data/values/errors.js';
import { blobBytes, loadValues } from '../../data/values/values.js';
import { findBudgets } from '../../policies/budgets/reservations.js';
import { CALL } from '../../queue/task/rules/reserved-keys.js';
import { strictest } from '../../queue/task/untrusted/contract.js';
import type { CoreStores } from '../../stores.js';
import type { Task, TaskMessage } from '../../tasks/contract.js';
import { findInScope } from '../../tasks/scope.js';
import type { Entry } from './history.js';
import { isHistoryOf } from './list.js';
import {
  coversUnfinished,
  type ExportedWorkflow,
  isSelected,
  MAX_RECORD_BYTES,
  type RecordQuery,
  type RecordSource,
  type UnreadableRecord,
  type WorkflowRecord,
} from './record.js';
import { candidatesOf } from './record-candidates.js';
import type { Submission } from './recovery.js';
import { isOver, versionOf } from './rules.js';
import type { StoredWorkflow } from './store.js';
import { type SurveyStores, takeSurvey } from './survey.js';
import { viewWorkflow } from './view.js';

export type RecordStores = SurveyStores & Pick<CoreStores, 'workflows' | 'budgets' | 'blobIndex' | 'blobStore'>;

interface Reader extends RecordStores {
  isVisible(task: string | undefined): Promise<boolean>;
}

/** Of one stage. */
const MAX_ITEMS = 100;
const MAX_BYTES = 16 * 1024 * 1024;
/** What a task counts as before it is read. */
const TASK_BYTES = 64 * 1024;
const LOG_PAGE = 5000;

/** The parts of a task that a record needs. Any of them may refer to the blob store. */
type TaskPart = Pick<Task, 'capability' | 'parameters' | 'parameters_blob' | 'result' | 'result_blob'>;
type Dependency = Pick<TaskPart, 'result' | 'result_blob'>;
type OwnTask = TaskPart & Partial<Pick<Task, 'labels' | 'tenant' | 'untrusted' | 'error' | 'after' | 'root'>>;

/** A record in the making. */
interface Draft {
  readonly stored: StoredWorkflow;
  readonly head: Omit<UnreadableRecord, 'unreadable'> & { readonly started_at: string };
  /** undefined: it has expired or was lost. */
  readonly task: OwnTask | undefined;
  entries: { at: number; entry: Entry }[];
  effects: ReadonlyMap<string, string>;
  dependencies: [key: string, task: Dependency][];
  subtasks: [id: string, task: TaskPart][];
  /** Why it cannot be read whole. */
  problem?: string;
}

export interface StoredRecordsOptions {
  /** Locates the blob store, unless that is in memory. Default: the settings of this process. */
  readonly config?: Config | undefined;
  /** Only workflows and subtasks within this scope. */
  readonly scope?: Scope | undefined;
  /** Ends a search that finds nothing for a long time. */
  readonly signal?: AbortSignal | undefined;
}

export function storedRecords(given: RecordStores, { config, scope, signal }: StoredRecordsOptions = {}): RecordSource {
  const stores: Reader = {
    ...given,
    isVisible: async (id) =>
      scope === undefined || (id !== undefined && (await findInScope(given.tasks, scope, [id])).has(id)),
  };
  let blobs: Blobs | undefined;
  const openBlobs = (): Blobs => {
    blobs ??= readOnlyBlobs(stores, config ?? loadConfig());
    return blobs;
  };
  return async function* (query, onSurvey) {
    const recorded = new Set<string>();
    let left = query.last ?? Number.POSITIVE_INFINITY;
    if (left <= 0) return;
    const stage = <T, R>(
      items: AsyncIterable<T>,
      bytesOf: (item: T) => number,
      map: (item: T) => Promise<R | undefined>,
    ) => mapBounded(items, { maxItems: Math.min(MAX_ITEMS, left), maxBytes: MAX_BYTES, bytesOf }, map);
    const historyBytes = ({ stored }: Draft): number => stored.bytes + TASK_BYTES;
    const subtaskIds = (draft: Draft): string[] => (query.subtasks === false ? [] : tasksOfSteps(draft));
    const treeBytes = (draft: Draft): number => historyBytes(draft) + subtaskIds(draft).length * TASK_BYTES;
    const wholeBytes = (draft: Draft): number => treeBytes(draft) + bytesInBlobs(draft);

    const candidates = candidatesOf(stores.workflows, query, signal);
    const selected = stage(
      candidates,
      () => TASK_BYTES,
      (stored) => select(stores, query, stored),
    );
    const histories = stage(selected, historyBytes, (draft) => addHistory(stores, draft));
    const trees = stage(histories, treeBytes, (draft) => addSubtasks(stores, draft, subtaskIds(draft)));
    for await (const record of stage(trees, wholeBytes, (draft) => finish(stores, openBlobs, draft))) {
      if (record.phase !== 'completed') recorded.add(record.id);
      yield record;
      left -= 1;
      if (left === 0) return;
    }
    if (coversUnfinished(query)) onSurvey?.(await takeSurvey(given, { recorded, tenant: query.tenant, scope, signal }));
  };
}

/** After a missing blob, Blobs would register its store if the installation has none. */
function readOnlyBlobs({ blobIndex, blobStore }: RecordStores, config: Config): Blobs {
  const location = async () => (await blobIndex.location()) ?? Promise.reject(BlobStoreUnknown());
  return new Blobs({ blobIndex: overlay(blobIndex, { location }), ...(blobStore && { blobStore }) }, config);
}

async function select(stores: Reader, query: RecordQuery, stored: StoredWorkflow): Promise<Draft | undefined> {
  const found = await stores.tasks.find(stored.id);
  const current = found !== undefined && isHistoryOf(stored, found) ? found : undefined;
  const task = current ?? (await savedTask(stores, stored));
  const head = {
    format: 1 as const,
    id: stored.id,
    type: task?.capability ?? stored.type,
    phase: viewWorkflow(stored, current).phase!,
    started_at: isoTime(stored.startedAt),
    ...(task?.tenant !== undefined && { tenant: task.tenant }),
    ...(current?.pinned && { release: current.release! }),
  };
  if (!isSelected(query, head)) return undefined;
  // A scope is known only for a stored task, and the task with this id may be a later one.
  if (!(await stores.isVisible(current === undefined ? undefined : stored.id))) return undefined;
  return { stored, head, task, entries: [], effects: new Map(), dependencies: [], subtasks: [] };
}

/** With PostgreSQL, a manager recreates the lost task of an unfinished workflow from its submission. */
async function savedTask({ workflows }: RecordStores, { id, status }: StoredWorkflow): Promise<OwnTask | undefined> {
  const text = isOver(status) ? undefined : await workflows.submissions?.find(id);
  if (text === undefined) return undefined;
  const { body, dependencies } = JSON.parse(text) as Submission;
  const { results_of = [], ...message } = JSON.parse(body) as TaskMessage;
  return dependencies.length + results_of.length === 0 ? (message as OwnTask) : undefined;
}

async function addHistory(stores: Reader, draft: Draft): Promise<Draft> {
  const { stored, task, entries } = draft;
  const { id } = stored;
  if (task === undefined) {
    draft.problem = `Its task has expired or was lost, and its input with it. Next: run 'muster workflow show ${id}', and 'muster audit' if it has not ended.`;
    return draft;
  }
  const readEntries = async (): Promise<void> => {
    // A history only grows, so its first `stored.entries` entries fit the other fields of `stored`.
    while (entries.length < stored.entries) {
      const page = await stores.workflows.log(id, entries.length, Math.min(LOG_PAGE, stored.entries - entries.length));
      if (page.length === 0) {
        draft.problem = `Its history has ${entries.length} of ${stored.entries} entries. Next: restore the store from a backup, or cancel the workflow.`;
        return;
      }
      for (const { at, text } of page) entries.push({ at, entry: JSON.parse(text) as Entry });
    }
  };
  [draft.effects] = await Promise.all([stores.tasks.effects(id), readEntries(), addDependencies(stores, draft)]);
  return draft;
}

/** As context.dependencies() finds them. */
async function addDependencies({ tasks, isVisible }: Reader, draft: Draft): Promise<void> {
  const { id } = draft.stored;
  const add = async (key: string, task: string, result: Dependency | undefined): Promise<void> => {
    if (result !== undefined && (await isVisible(task))) draft.dependencies.push([key, result]);
    else
      draft.problem = `Its dependency '${key}' has expired, or is outside the scope of these credentials. Next: run 'muster task show ${id}'.`;
  };
  if (draft.task?.after?.length) {
    for (const [key, { status, output, output_blob }] of Object.entries(await tasks.dependencies(id)))
      if (status === 'completed')
        await add(key, joinTaskId(splitTaskId(id).run, key), {
          result: output,
          result_blob: output_blob,
        } as Dependency);
    return;
  }
  const { results_of = [] } = JSON.parse((await tasks.body(id)) ?? '{}') as Partial<TaskMessage>;
  for (const { key, task } of results_of) {
    const { status, result, result_blob } = (await tasks.find(task)) ?? {};
    await add(key, task, status === 'completed' ? { result, result_blob } : undefined);
  }
}

function tasksOfSteps({ entries }: Draft): string[] {
  const ids = new Set<string | undefined>();
  for (const { entry } of entries) {
    if (entry.kind === 'task') ids.add(entry.task);
    if (entry.kind === 'wait' && entry.for === 'task') ids.add(entry.target);
  }
  return [...ids].filter((id) => id !== undefined);
}

async function addSubtasks({ tasks, isVisible }: Reader, draft: Draft, ids: readonly string[]): Promise<Draft> {
  const find = async (id: string) => ((await isVisible(id)) ? tasks.find(id) : undefined);
  for (let from = 0; from < ids.length; from += MAX_ITEMS)
    for (const task of await Promise.all(ids.slice(from, from + MAX_ITEMS).map(find))) {
      if (task === undefined) continue;
      const { id, capability, parameters, parameters_blob } = task;
      draft.subtasks.push([id, { capability, parameters, parameters_blob }]);
    }
  return draft;
}

function bytesInBlobs({ task = { capability: '' }, entries, dependencies, subtasks }: Draft): number {
  const parts = [task, ...entries.map(({ entry }) => entry), ...[...dependencies, ...subtasks].map(([, one]) => one)];
  return parts.reduce((sum, part) => sum + blobBytes(part), 0);
}

/** undefined: the workflow was deleted while it was read. */
async function finish(stores: RecordStores, blobs: () => Blobs, draft: Draft): Promise<ExportedWorkflow | undefined> {
  let { problem } = draft;
  if (draft.stored.bytes + bytesInBlobs(draft) > MAX_RECORD_BYTES)
    problem = `With its large values it exceeds ${MAX_RECORD_BYTES / 1024 / 1024} MiB. Next: store such values as artifacts, and pass their names.`;
  if (problem === undefined)
    try {
      return { ...(await recordOf(blobs, draft)), ...((await needsPrices(stores, draft)) && { needs_prices: true }) };
    } catch (error) {
      const { code, message } = errorRecord(error);
      if (!(VALUE_ERRORS as readonly string[]).includes(code)) throw error;
      problem = message;
    }
  const { id, startedAt } = draft.stored;
  return (await stores.workflows.find(id))?.startedAt === startedAt
    ? { ...draft.head, unreadable: problem }
    : undefined;
}

async function needsPrices({ budgets }: RecordStores, { head, task }: Draft): Promise<boolean> {
  if (head.phase === 'completed') return false;
  const payer = { root: task!.root ?? splitTaskId(head.id).run, tenant: head.tenant };
  return (await findBudgets(budgets, payer)).some(({ limits }) => Object.hasOwn(limits, 'usd'));
}

async function recordOf(blobs: () => Blobs, draft: Draft): Promise<WorkflowRecord> {
  const { stored, head, entries, effects } = draft;
  const task = await loadValues(blobs, draft.task!);
  for (const each of entries) if (blobBytes(each.entry) > 0) each.entry = await loadValues(blobs, each.entry);
  const dependencies: [string, unknown][] = [];
  for (const [key, one] of draft.dependencies) dependencies.push([key, (await loadValues(blobs, one)).result ?? null]);
  const subtasks: [string, { capability: string; input: unknown }][] = [];
  for (const [id, one] of draft.subtasks)
    subtasks.push([id, { capability: one.capability, input: (await loadValues(blobs, one)).parameters ?? {} }]);
  const optional = {
    first_type: stored.type === head.type ? undefined : stored.type,
    version: versionOf(stored, head.type),
    labels: task.labels,
    defaults: stored.defaults,
    untrusted: strictest([task.untrusted, stored.untrusted]),
    dependencies: objectOf(dependencies),
    calls: objectOf([...effects].filter(([key]) => key.startsWith(CALL))),
    subtasks: objectOf(subtasks),
    output: head.phase === 'completed' ? (task.result ?? null) : undefined,
    error: head.phase === 'failed' || head.phase === 'cancelled' ? task.error : undefined,
  };
  return {
    ...head,
    input: task.parameters ?? {},
    ...compact<object>(optional),
    state: stored.state,
    doing: stored.doing,
    entries,
  };
}

const objectOf = <T>(entries: readonly (readonly [string, T])[]): Record<string, T> | undefined =>
  entries.length === 0 ? undefined : Object.fromEntries(entries);
