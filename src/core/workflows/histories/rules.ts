// How a change is applied to a workflow, for the stores that do not use write.lua.

import { RESUMED, WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import { EVENT } from '../../queue/task/rules/reserved-keys.js';
import type { AgentRecord } from '../../registry/contract.js';
import type { Status } from './contract.js';
import { type Change, type Details, MAX_BYTES, MAX_ENTRIES, type StoredWorkflow, type Written } from './store.js';

/** The action of a request that has an agent check its code. It is not a valid name, so the HTTP API cannot send it. */
export const CHECK_ACTION = '#check-workflows';

/** The version of a workflow that declares none, and of every workflow of format 1. */
export const FIRST_VERSION = '1';

/** The hint for an empty workflow list: which workflows can be started, and how. */
export function startable(agents: readonly Pick<AgentRecord, 'status' | 'capabilities'>[]): readonly string[] {
  const offered = new Map(
    agents
      .filter(({ status }) => status !== 'offline')
      .flatMap(({ capabilities }) => capabilities.filter(({ tags }) => tags.includes(WORKFLOW_TAG)))
      .map(({ name, description }) => [name, description]),
  );
  if (offered.size === 0)
    return [
      'No workflows were found, and no agent offers a workflow.',
      "Start the reference agents with 'muster up --agents', or see docs/guides/workflows.md to write your own workflow.",
    ];
  const width = Math.max(...[...offered.keys()].map((name) => name.length));
  return [
    'No workflows were found. You can start one of these:',
    ...[...offered].map(([name, description]) =>
      `  muster workflow start ${name.padEnd(width)}  ${description}`.trimEnd(),
    ),
  ];
}

/** `batch`: the last batch of the attempt. */
export interface KeptWorkflow {
  readonly workflow: StoredWorkflow;
  readonly batch: number;
}

/** `entries`: what to add to the log. undefined: nothing changes. */
export interface Applied {
  readonly answer: Written;
  readonly kept?: KeptWorkflow;
  readonly entries?: readonly string[];
}

/** `isRepeated`: an earlier change had the same `once`. */
export function applyChange(
  id: string,
  before: KeptWorkflow | undefined,
  change: Change,
  now: number,
  isRepeated = false,
): Applied {
  const { creates, owner, token, batch, version, isFence, set = {} } = change;
  if (before === undefined && creates === undefined) return { answer: { outcome: 'unknown' } };
  if (before !== undefined && creates?.ifExists === 'refuse') return { answer: { outcome: 'exists' } };
  const old = before?.workflow ?? newWorkflow(id, change, now);
  if (owner !== undefined && owner !== old.owner) return { answer: { outcome: 'foreign' } };
  if (token !== undefined && token < old.token) return { answer: { outcome: 'stale' } };
  const lastBatch = token !== undefined && token > old.token ? 0 : (before?.batch ?? 0);
  if (batch !== undefined && batch < lastBatch) return { answer: { outcome: 'stale' } };
  // Checked before the version, since the first call may have changed the version and lost its response.
  if (batch === lastBatch) return { answer: { outcome: 'written', workflow: old } };
  if (isRepeated) return { answer: { outcome: 'repeated' } };
  if (change.unlessCompleted === true && old.status === 'completed') return { answer: { outcome: 'completed' } };
  if (version !== undefined && version !== old.version) return { answer: { outcome: 'changed' } };
  const entries = change.entries ?? [];
  const bytes = entries.reduce((sum, entry) => sum + Buffer.byteLength(entry), old.bytes);
  // The results of a plain handler's subtasks have no limit.
  const isLimited = entries.length > 0 && (old.isHidden !== true || token === undefined);
  if (isLimited && (old.entries + entries.length > MAX_ENTRIES || bytes > MAX_BYTES))
    return { answer: { outcome: 'full' } };
  const { undo = old.undo, isPaused = old.isPaused, state, ...others } = set;
  const isRevealed = old.isHidden === true && creates !== undefined && creates.isHidden !== true;
  const workflow = withoutNulls({
    ...old,
    ...others,
    ...(isRevealed && { type: creates.type, isHidden: null, startedAt: now }),
    undo: undo || null,
    token: (token ?? old.token) + (isFence === true ? 1 : 0),
    isPaused,
    pauses: old.pauses + (isPaused && !old.isPaused ? 1 : 0),
    state: state ?? old.state,
    version: old.version + (state === undefined ? 0 : 1),
    entries: old.entries + entries.length,
    bytes,
    updatedAt: now,
  });
  return {
    answer: { outcome: 'written', workflow },
    kept: { workflow, batch: isFence === true ? 0 : (batch ?? lastBatch) },
    entries,
  };
}

function withoutNulls(fields: { [Name in keyof StoredWorkflow]: StoredWorkflow[Name] | null }): StoredWorkflow {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null)) as unknown as StoredWorkflow;
}

const newWorkflow = (id: string, { creates, owner }: Change, now: number): StoredWorkflow => ({
  id,
  type: creates!.type,
  hasTask: creates!.hasTask,
  ...(creates!.isHidden === true && { isHidden: true }),
  ...(owner !== undefined && { owner }),
  status: 'running',
  token: 0,
  state: {},
  version: 0,
  doing: {},
  agents: [],
  entries: 0,
  bytes: 0,
  pauses: 0,
  isPaused: false,
  startedAt: now,
  updatedAt: now,
});

export const isOver = (status: Status): status is 'completed' | 'failed' =>
  status === 'completed' || status === 'failed';

/**
 * No replay reverses such an end. A task that was cancelled because of a dependency is revived when the dependency is
 * replayed.
 */
export const isCancelledByCaller = ({ ended }: StoredWorkflow): boolean =>
  ended?.as === 'cancelled' && ended.reason?.startsWith('dependency_') !== true;

/** What the task of a paused workflow is suspended for. Each pause has its own target. */
export const resumeTarget = ({ pauses }: Pick<StoredWorkflow, 'pauses'>): string => `${EVENT}:${RESUMED} ${pauses}`;

/**
 * The idempotency key of a step. `time` starts at 1, and increases when a dropped step runs again. No step name begins
 * with '#', so the key is unique.
 */
export const keyOfStep = (id: string, step: string, time: number): string =>
  `${id}/${time === 1 ? '' : `#${time} `}${step}`;

/** The code version with which a capability runs a workflow. undefined: the capability has not run it yet. */
export function versionOf(
  { type, codeVersion, laterVersions }: StoredWorkflow,
  capability: string,
): string | undefined {
  return capability === type ? codeVersion : laterVersions?.find(([name]) => name === capability)?.[1];
}

/** The fields that record that version, unless the workflow has them. */
export function versionFields(workflow: StoredWorkflow, capability: string, version: string): Details | undefined {
  if (versionOf(workflow, capability) !== undefined) return undefined;
  if (capability === workflow.type) return { codeVersion: version };
  return { laterVersions: [...(workflow.laterVersions ?? []), [capability, version]] };
}

/** Whether it may have events or messages that are neither read nor stored as tasks. */
export const mayHaveUnread = ({ hasMessages, entries, unreadKeptTo = 0 }: StoredWorkflow): boolean =>
  hasMessages === true && entries > unreadKeptTo;
