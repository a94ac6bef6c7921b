// What PostgreSQL knows about an archived run without opening its record, and how a filter is expressed in that.
//
// A run has a fact if any of its tasks has it, so a query finds candidates, which the caller still checks. Terms are
// the facts that have an index, in the order of lists.

import { agentOf } from '../../../base/instances.js';
import { RUN_PATTERN } from '../../../core/queue/task/rules/of-pattern.js';
import { indexedLabels, labelDigest } from '../../../core/queue/task/run-indexes.js';
import { isOfRoot, searchedStrings } from '../../../core/tasks/queries/records.js';
import type { ListedRun, PageFilter, RunFilter } from '../../../core/tasks/queries/store.js';
import { type Packed, unpack } from './packing.js';
import { type RunLine, toRecord } from './record.js';
import { ArchivedTree, errorOf, outlineOf, wholeOf } from './tree.js';

export interface RunRow {
  readonly run: string;
  readonly at: string;
  readonly listed: ListedRun;
  readonly facts: readonly string[];
  readonly terms: readonly string[];
  /** The strings that a text search sees, in lower case. */
  readonly text: string;
}

export interface RunQuery {
  /** The run has each of these terms. Any of them can be scanned. */
  readonly terms: readonly string[];
  readonly allOf: readonly string[];
  readonly isOfTenant: boolean;
  readonly anyOf?: readonly string[] | undefined;
  /** Each occurs in the `text` of a row that may match. */
  readonly words?: readonly string[] | undefined;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
}

const labelFacts = (labels: RunFilter['labels'] = {}): string[] =>
  Object.entries(labels).flatMap(([name, value]) => (value === null ? [] : [`label:${labelDigest(name, value)}`]));

/** Failures are rare and often looked for, so they have terms of their own. */
const asFailed = (terms: readonly string[]): string[] => ['failed', ...terms.map((term) => `failed ${term}`)];

const tenantTerm = (tenant: string): string => `tenant:${tenant}`;

/** A tenant's search scans only that tenant's term, so that its cursor never names the run of another. */
function narrowed(terms: readonly string[], tenant: string | undefined, isFailed: boolean) {
  const own = tenant === undefined ? [] : [tenantTerm(tenant)];
  const scanned = tenant === undefined ? terms : own;
  return { terms: isFailed ? asFailed(scanned) : scanned, facts: [...terms, ...own] };
}

/** PostgreSQL stores neither NUL nor half of a surrogate pair. */
export const storable = (text: string): string => Buffer.from(text).toString().replaceAll('\0', '\ufffd');

export function rowOf(tree: ArchivedTree, run: RunLine): RunRow {
  const listed = tree.listed(run);
  const indexed = new Set(labelFacts(listed.run.labels));
  const facts = new Set([`run:${listed.run.status}`, ...(run.fields === undefined ? [] : ['several'])]);
  const strings = new Set<string>();
  for (const [i, line] of tree.tasksOf(run).entries()) {
    const task = line.fields.capability === RUN_PATTERN ? wholeOf(line) : outlineOf(line);
    for (const fact of labelFacts(indexedLabels(task.labels, task.source_id))) indexed.add(fact);
    indexed.add(`capability:${task.capability}`);
    if (task.tenant !== undefined) indexed.add(tenantTerm(task.tenant));
    facts.add(`state:${task.status}`);
    if (task.agent !== undefined) facts.add(`agent:${task.agent}`).add(`agent:${agentOf(task.agent)}`);
    if (isOfRoot(task)) facts.add('has root');
    if (isOfRoot(task) && i === 0) facts.add('is root');
    for (const string of searchedStrings(task, errorOf(line))) strings.add(string);
  }
  const terms = [...indexed];
  return {
    run: run.id,
    at: run.at,
    listed,
    facts: [...facts, ...terms],
    terms: listed.run.status === 'failed' ? [...terms, ...asFailed(terms)] : terms,
    text: storable([...strings].join('\n').toLowerCase()),
  };
}

export async function rowsOfRecord(packed: Packed): Promise<RunRow[]> {
  const tree = new ArchivedTree(toRecord((await unpack(packed)).lines));
  return tree.record.runs.map((run) => rowOf(tree, run));
}

/** undefined: no finished run can match. */
export function queryOfRuns({ states, labels, alone, roots, tenant, since, until }: RunFilter): RunQuery | undefined {
  const final = states?.filter((state) => state === 'completed' || state === 'failed');
  if (final?.length === 0) return undefined;
  const { terms, facts } = narrowed(labelFacts(labels), tenant, final?.includes('completed') === false);
  return {
    terms,
    allOf: [...facts, ...(alone === false ? ['several'] : []), ...(roots === true ? ['is root'] : [])],
    anyOf: final?.map((state) => `run:${state}`),
    isOfTenant: tenant !== undefined,
    since,
    until,
  };
}

/** undefined: no finished task can match. */
export function queryOfTasks(filter: PageFilter): RunQuery | undefined {
  const { states, labels, capability, agent, roots, tenant, text, since, until } = filter;
  const final = states?.filter((state) => ['completed', 'dead', 'cancelled'].includes(state));
  if (final?.length === 0) return undefined;
  const wanted = [
    ...labelFacts(indexedLabels(labels, filter.sourceId)),
    ...(capability === undefined ? [] : [storable(`capability:${capability}`)]),
  ];
  const { terms, facts } = narrowed(wanted, tenant, final?.includes('completed') === false);
  return {
    terms,
    allOf: [
      ...facts,
      ...(agent === undefined ? [] : [storable(`agent:${agent}`)]),
      ...(roots === true ? ['has root'] : []),
    ],
    anyOf: final?.map((state) => `state:${state}`),
    words: text?.toLowerCase().match(/[\p{L}\p{N}-]+/gu) ?? undefined,
    isOfTenant: tenant !== undefined,
    since,
    until,
  };
}
