// The filters of the Work screen, as they are kept in the URL and sent to the API. Pure functions.

import { statesNamed } from '../../../core/tasks/rules/state-names.js';
import { EXECUTION_STATES, parseSearch, timeOf } from '../../../modules/views/search/rules.js';
import { TASK_STATES } from '../format.js';

export type List = 'executions' | 'tasks' | 'workflows';
export type Filter = readonly [name: string, value: string];

export interface View {
  readonly list: List;
  /** A name may occur several times. */
  readonly filters: readonly Filter[];
}

const SHARED = ['text', 'state', 'capability', 'label', 'since', 'until'];
const OF_TASKS_ONLY = ['id', 'source_id', 'agent', 'assigned_to', 'pinned_to', 'requires', 'run', 'root', 'parent'];
const NAMES: Readonly<Record<List, readonly string[]>> = {
  executions: SHARED,
  tasks: [...SHARED, ...OF_TASKS_ONLY],
  workflows: ['type', 'status'],
};

export const valuesOf = (filters: readonly Filter[], name: string): string[] =>
  filters.filter((filter) => filter[0] === name).map(([, value]) => value);

/** A link without `list`, such as that to an agent's tasks, shows tasks unless it filters only by labels. */
export function viewOf(query: URLSearchParams): View {
  const named = query.get('list');
  const isOfTasks = named === null && NAMES.tasks.some((name) => name !== 'label' && query.has(name));
  const list = named === 'tasks' || named === 'workflows' ? named : isOfTasks ? 'tasks' : 'executions';
  const filters = [...query].filter(([name, value]) => NAMES[list].includes(name) && value !== '');
  return { list, filters };
}

/** The query string of a view's URL, with '?' unless it is empty. */
export function queryOf({ list, filters }: View, cursor?: string): string {
  const all = [['list', list], ...filters, ...(cursor === undefined ? [] : [['cursor', cursor]])];
  return list === 'executions' && all.length === 1 ? '' : `?${new URLSearchParams(all as [string, string][])}`;
}

/** The same search in another list, without the filters that this list lacks. */
export function inList(list: List, { filters }: View): View {
  const [states, from, to]: [readonly string[], string, string] =
    list === 'tasks' ? [TASK_STATES, 'failed', 'dead'] : [EXECUTION_STATES, 'dead', 'failed'];
  const renamed = filters.map(([name, value]): Filter => [name, name === 'state' && value === from ? to : value]);
  const isKnown = ([name, value]: Filter) => NAMES[list].includes(name) && (name !== 'state' || states.includes(value));
  return { list, filters: renamed.filter(isKnown) };
}

/** The view for what was typed in the top bar: executions, unless a filter applies only to tasks. */
export function viewOfSearch(typed: string): View {
  // A task is shown with the names of its ancestors, which are not its own text. A shortened id may be that of a subtask.
  const isOfSubtask = typed.includes(' / ') || /^key-[0-9a-f]{8}…/.test(typed);
  const filters: readonly Filter[] = parseSearch(typed).map(([name, value]) => [
    name,
    name === 'text' ? value.split(' / ').at(-1)! : value,
  ]);
  const isTaskState = (state: string) => TASK_STATES.includes(state) && !EXECUTION_STATES.some((one) => one === state);
  if (
    !isOfSubtask &&
    !filters.some(([name, value]) => OF_TASKS_ONLY.includes(name) || (name === 'state' && isTaskState(value)))
  )
    return { list: 'executions', filters };
  const renamed = filters.map(
    ([name, value]): Filter => [name, name === 'state' && value === 'failed' ? 'dead' : value],
  );
  return { list: 'tasks', filters: renamed };
}

/** Converts ages to times and 'queued' to its states, for the list of tasks. The API rejects other values. */
export function apiQuery(query: URLSearchParams, nowMs: number): URLSearchParams {
  const converted = [...query].flatMap(([name, value]): [string, string][] => {
    if (name === 'state' && value === 'queued') return statesNamed(value).map((state) => [name, state]);
    const ms = name === 'since' || name === 'until' ? timeOf(value, nowMs) : undefined;
    return [[name, ms === undefined ? value : new Date(ms).toISOString()]];
  });
  return new URLSearchParams(converted);
}
