// A record: one workflow with everything that its code needs to run again elsewhere. It is plain JSON without references
// to a blob store, and an export has one per line. docs/reference/formats.md specifies it.

import type { StoredLevel } from '../../../base/defaults.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import type { Phase, StateData } from './contract.js';
import type { Entry } from './history.js';
import type { Survey } from './survey.js';

export interface WorkflowRecord {
  readonly format: 1;
  readonly id: string;
  /** The workflow that holds the task. */
  readonly type: string;
  /** Set if another capability began the history, and handed the task off. */
  readonly first_type?: string;
  /** The version of `type` that runs it. Unset if its code has recorded none. */
  readonly version?: string;
  /** The release to which its task is pinned. */
  readonly release?: string;
  readonly phase: Phase;
  readonly started_at: string;
  readonly input: unknown;
  readonly labels?: Readonly<Record<string, string>>;
  readonly tenant?: string;
  readonly untrusted?: Untrusted;
  /** Unset if it began at level 0.2. */
  readonly defaults?: StoredLevel;
  /** It has not completed, and its tree or its tenant has a budget in usd. */
  readonly needs_prices?: true;
  /** The result of context.dependencies(). */
  readonly dependencies?: Readonly<Record<string, unknown>>;
  readonly state: StateData;
  /** StoredWorkflow.doing. */
  readonly doing: Readonly<Record<string, number>>;
  /** The whole history, in order. `at`: when the entry was stored, in Unix ms. */
  readonly entries: readonly { readonly at: number; readonly entry: Entry }[];
  /** The task's records of the calls that its code made through `context.client`: JSON by key, as stored. */
  readonly calls?: Readonly<Record<string, string>>;
  /** By id: the tasks of its steps, as far as they are still stored. */
  readonly subtasks?: Readonly<Record<string, { readonly capability: string; readonly input: unknown }>>;
  readonly output?: unknown;
  readonly error?: ErrorRecord;
  /** The HTTP API has replaced secrets in its values, so its code may not get the values that it had. */
  readonly redacted?: true;
}

/** A larger workflow is unreadable, since a line of an export must fit into a string. */
export const MAX_RECORD_BYTES = 256 * 1024 * 1024;

/** Stands for a workflow whose record could not be read whole, so that no report omits it silently. */
export interface UnreadableRecord {
  readonly format: 1;
  readonly id: string;
  readonly type: string;
  readonly phase: Phase;
  readonly started_at?: string;
  readonly tenant?: string;
  readonly release?: string;
  /** The cause and the next step. */
  readonly unreadable: string;
}

export type ExportedWorkflow = WorkflowRecord | UnreadableRecord;

/** Selects records, newest first. All conditions must hold. */
export interface RecordQuery {
  /** Default: every type. */
  readonly types?: readonly string[] | undefined;
  /** Default: every phase. */
  readonly phases?: readonly Phase[] | undefined;
  /** Only the workflows of this tenant. */
  readonly tenant?: string | undefined;
  /** Only these workflows. */
  readonly ids?: readonly string[] | undefined;
  /** At most this many, over all types. Default: no limit. */
  readonly last?: number | undefined;
  /** Whether to read `subtasks`. Default: true. */
  readonly subtasks?: boolean | undefined;
}

/** The phases of a workflow whose code will run again without an operator's help. */
export const UNFINISHED: readonly Phase[] = ['running', 'waiting', 'paused'];

/** Whether a query selects every unfinished workflow, at least of one tenant. */
export const coversUnfinished = ({ types, ids, last, phases = UNFINISHED }: RecordQuery): boolean =>
  (types ?? ids ?? last) === undefined && UNFINISHED.every((phase) => phases.includes(phase));

/**
 * A fleet's stores, its HTTP API or an export. It holds a bounded number of records in memory. `onSurvey` is called
 * before the iteration ends, if the query covers the unfinished workflows and the source knows the other work.
 */
export type RecordSource = (query: RecordQuery, onSurvey?: (survey: Survey) => void) => AsyncIterable<ExportedWorkflow>;

/** Whether a workflow meets the conditions of a query, other than `last`. */
export function isSelected(
  { types, phases, tenant, ids }: RecordQuery,
  workflow: Pick<WorkflowRecord, 'id' | 'type' | 'phase' | 'tenant'>,
): boolean {
  return (
    (types?.includes(workflow.type) ?? true) &&
    (phases?.includes(workflow.phase) ?? true) &&
    (ids?.includes(workflow.id) ?? true) &&
    (tenant === undefined || workflow.tenant === tenant)
  );
}
