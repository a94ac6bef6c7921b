// Decides where each pinned task may move, or why it stays.

import { errorMessage } from '../../../base/errors/record.js';
import { splitTaskId } from '../../../base/names.js';
import { redactText } from '../../../base/telemetry/redact.js';
import type { CoreInstance } from '../../../core/instance.js';
import { isReady, releaseOf, standingOf } from '../../../core/policies/releases/rules.js';
import type { OpenRun } from '../../../core/policies/releases/store.js';
import { type AgentRecord, offers } from '../../../core/registry/contract.js';
import type { Task } from '../../../core/tasks/contract.js';
import { versionOf } from '../../../core/workflows/histories/rules.js';
import { schemaChecks } from '../../dead-letters/schema.js';
import type { Stay, Verdicts } from './contract.js';
import type { Snapshot } from './read.js';

/** A pinned task, as it was before the check. */
export interface Candidate extends Pick<Task, 'id' | 'capability' | 'status' | 'attempt'> {
  readonly requires: readonly string[];
  /** The workflow that it compensates for. */
  readonly undoes: string | undefined;
  /** That workflow, or else its parent. */
  readonly owner: string | undefined;
}

type Refusal = Pick<Stay, 'reason' | 'message'>;
/** `to`: undefined for agents without a release. */
export type Decision = { readonly to: string | undefined } | Refusal;

/** Checks the code of an agent against tasks. */
export interface Checker {
  canCheck(agent: AgentRecord): boolean;
  check(agent: AgentRecord, ids: readonly string[]): Promise<Verdicts>;
}

export interface MoveContext extends Pick<Snapshot, 'records' | 'agents'> {
  readonly instance: CoreInstance;
  readonly from: string;
  readonly to: string | undefined;
  /** The runs that have begun on the release. Only a forced move takes them along. */
  readonly openRuns: ReadonlySet<string>;
  readonly isForced: boolean;
  readonly checker: Checker;
  readonly signal: AbortSignal | undefined;
}

/** The task moves if the code of this agent fits it. */
interface Pending {
  readonly checkedBy: AgentRecord;
}

const stays = (reason: Refusal['reason'], message: string): Refusal => ({ reason, message });

/** `ofOwner`: the decision on a task's owner, if that is part of the move. */
export async function decide(
  context: MoveContext,
  tasks: readonly Candidate[],
  ofOwner: (task: Candidate) => Decision | undefined,
): Promise<Decision[]> {
  const first = await Promise.all(tasks.map((task) => decideOne(context, task, ofOwner(task))));
  const asked = new Map<AgentRecord, string[]>();
  for (const [i, each] of first.entries())
    if ('checkedBy' in each) asked.set(each.checkedBy, [...(asked.get(each.checkedBy) ?? []), tasks[i]!.id]);
  const verdicts = new Map<string, Refusal | null>();
  for (const [agent, ids] of asked)
    for (const [id, verdict] of await verdictsOf(context, agent, ids)) verdicts.set(id, verdict);
  return first.map((each, i) => {
    if (!('checkedBy' in each)) return each;
    const verdict = verdicts.get(tasks[i]!.id);
    if (verdict === undefined) return stays('changed', 'it ended during the check');
    return verdict ?? { to: each.checkedBy.release };
  });
}

/** A check that fails proves nothing, but the other releases and batches may still be checked. */
async function verdictsOf({ checker, signal }: MoveContext, agent: AgentRecord, ids: readonly string[]) {
  try {
    return Object.entries(await checker.check(agent, ids));
  } catch (error) {
    signal?.throwIfAborted();
    return ids.map((id) => [id, stays('unproven', `the check failed: ${redactText(errorMessage(error))}`)] as const);
  }
}

async function decideOne(
  context: MoveContext,
  task: Candidate,
  ofOwner: Decision | undefined,
): Promise<Decision | Pending> {
  const { instance, from, isForced, checker } = context;
  const { id, capability, undoes } = task;
  if (task.status === 'running') return stays('running', 'an attempt is running. Repeat the move when it waits');
  if (ofOwner !== undefined && !('to' in ofOwner))
    return stays('follows', `it belongs to '${task.owner}', which stays`);
  const { run } = splitTaskId(id);
  if (!isForced && task.attempt === 0 && task.owner === undefined && context.openRuns.has(run))
    return stays('follows', `it belongs to the run '${run}', which stays`);
  if (undoes !== undefined && task.attempt === 0) {
    if (ofOwner !== undefined) return ofOwner;
    // An earlier move may have been interrupted between the two.
    const workflow = await instance.ports.tasks.find(undoes);
    if (workflow?.pinned && workflow.release !== from) return { to: workflow.release };
  }
  const target = targetOf(context, task);
  if ('reason' in target) return target;
  const { to } = target;
  const history = await instance.ports.workflows.find(undoes ?? id);
  const version = history && versionOf(history, capability);
  const versionsAt = ({ capabilities }: AgentRecord) =>
    capabilities.find(({ name }) => name === capability)!.workflow_versions;
  const agents = target.agents.filter((agent) => version === undefined || versionsAt(agent)?.includes(version));
  if (agents.length === 0) return stays('no_target', `the target lacks version '${version}' of the workflow`);
  if (isForced) return { to };
  if (to === undefined)
    return stays('unproven', 'the agents that take new work name no release, so their code may differ');
  if (undoes !== undefined) return stays('unproven', 'compensation cannot be checked');
  const isWorkflow = versionsAt(agents[0]!) !== undefined;
  const isReplayable = isWorkflow && (version !== undefined || (history?.entries === 0 && !history.isHidden));
  if (task.attempt > 0 && !isReplayable)
    return stays('unproven', 'a plain handler or a graph that has started cannot be replayed without its effects');
  if (!isWorkflow && agents.every(({ kind }) => kind !== 'full'))
    return (await inputRefusal(instance, task, agents)) ?? { to };
  const checkedBy = agents.find(checker.canCheck);
  if (checkedBy !== undefined) return { checkedBy };
  return stays(
    'unproven',
    `an HTTP agent cannot check its code. Run 'muster release move ${from} --to ${to} --code FILE'`,
  );
}

export function decideRun(context: MoveContext, { capability }: OpenRun): Decision {
  if (context.isForced) return targetOf(context, { capability, requires: [] });
  return stays('unproven', 'the remaining tasks of a run may depend on the results of this release');
}

function targetOf(
  { from, to: named, agents, records }: MoveContext,
  { capability, requires }: Pick<Candidate, 'capability' | 'requires'>,
): Refusal | { readonly to: string | undefined; readonly agents: readonly AgentRecord[] } {
  const fitting = agents.filter(
    (agent) => isReady(agent) && offers(agent, capability) && requires.every((tag) => agent.tags.includes(tag)),
  );
  const to = named ?? standingOf(capability, fitting, records).current;
  if (to === from)
    return stays('no_target', `'${from}' is the current release of '${capability}'. Name another target`);
  const ofTarget = fitting.filter((agent) => releaseOf(agent) === to);
  if (ofTarget.length > 0) return { to, agents: ofTarget };
  const tags = requires.length === 0 ? '' : ` with the tags ${requires.join(', ')}`;
  return stays(
    'no_target',
    `no ready agent${to === undefined ? '' : ` of release '${to}'`}${tags} offers '${capability}'`,
  );
}

/** For a plain handler of an HTTP agent, which has published its schema. */
async function inputRefusal(
  { ports, values }: CoreInstance,
  { id, capability }: Candidate,
  agents: readonly AgentRecord[],
): Promise<Refusal | undefined> {
  const task = await ports.tasks.find(id);
  if (task === undefined) return stays('changed', 'it ended during the check');
  const { parameters = {} } = await values.load({ parameters: task.parameters, parameters_blob: task.parameters_blob });
  const problems = schemaChecks(agents)(capability, parameters);
  return problems.length === 0 ? undefined : stays('misfit', `the target rejects its input: ${problems.join('; ')}`);
}
