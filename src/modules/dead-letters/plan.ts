// Plans a replay: reads the tasks, bodies, schemas and agents for a batch of dead letters, and applies rules/plan.ts to
// each.

import { Memoized } from '../../base/async/memoized.js';
import type { IncomingMessage } from '../../base/bus/port.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { positionIn } from '../../core/queue/dead-letters/position.js';
import { digestOfKey } from '../../core/queue/submit/unique.js';
import { isCompensation } from '../../core/queue/task/rules/of-workflow.js';
import { type AgentRecord, offers } from '../../core/registry/contract.js';
import { type Task, type TaskMessage, taskMessage } from '../../core/tasks/contract.js';
import { Ancestry, changesInput } from '../../core/tasks/replay/ancestry.js';
import { findSuperseded } from '../../core/tasks/replay/superseded.js';
import { forgottenSteps } from '../../core/workflows/histories/forgotten-steps.js';
import { replayEffects } from '../../core/workflows/histories/replay-effects.js';
import { type LetterDeps, type LetterWithBody, readBodies } from './find.js';
import { loadUnlessLost, parametersOf } from './large-input.js';
import { isGraph, noticeOf } from './notice.js';
import { type PlanInput, type Planned, planLetter, planSuperseded, refuse, revivedWith } from './rules/plan.js';
import { staleResults } from './rules/stale.js';
import { schemaChecks } from './schema.js';

/** The capability, agent or release to which a replay redirects tasks. */
export interface Destination {
  readonly capability?: string;
  readonly agent?: string;
  /** Pinned tasks go to the current release, instead of the one that began them. */
  readonly current_release?: boolean;
}

/** A task that is redirected leaves its release, which may lack the capability or the agent. */
export const leavesRelease = (to: Destination = {}): boolean =>
  to.current_release === true || (to.capability ?? to.agent) !== undefined;

export interface PlannedLetter extends Planned {
  readonly letter: DeadLetter;
  readonly task: Task | undefined;
  readonly body: Buffer | undefined;
  readonly isEdited: boolean;
  /** It is edited, and its input differs from the one with which the task died. */
  readonly isChanged: boolean;
  readonly needsApproval?: boolean;
  /** Set only for edited dead letters without a task. */
  readonly edited?: LetterWithBody['edited'];
  /** The queued message. Set only for dead letters without a task. */
  readonly message?: IncomingMessage | undefined;
}

/** A plan entry as JSON, for the CLI and the HTTP API. */
export const plannedJson = ({ letter, deed, refusal, says, notes, revives }: PlannedLetter) => ({
  letter: letter.id,
  capability: letter.capability,
  deed,
  refusal,
  says,
  notes,
  revives,
});

export interface PlanOptions {
  readonly to?: Destination;
  /** Also replay payloads that violate their schema, tasks without their run, and workflows that may repeat steps. */
  readonly force?: boolean;
  /** Also replay superseded tasks, and those that a recovery holds. */
  readonly isForcedByName?: boolean;
  /** Also predict what the store decides in a replay: the dependents that it revives, and conflicts of unique keys. */
  readonly isDryRun?: boolean;
  /** Count only the dependents that belong to the tenant of the dead letter. */
  readonly isOfTenant?: boolean;
}

/** What a task's message shows about its replay. */
type Inspected = Pick<PlanInput, 'problems' | 'expiredResults'> & { readonly uniqueKey?: string | undefined };

const MAX_RUN_TASKS = 5000;
/** The reasons of tasks whose handlers did not report an outcome. */
const CUT_OFF = ['timeout', 'deadline', 'agents_lost'];

export type PlannerDeps = Pick<LetterDeps, 'tasks' | 'workflows' | 'letters' | 'turns'> & {
  readonly values: Pick<LetterDeps['values'], 'load'>;
  readonly clock: Pick<LetterDeps['clock'], 'now'>;
};
type ReadBodies = (letters: readonly DeadLetter[], take: (found: LetterWithBody) => Promise<void>) => Promise<void>;

/** Returns a function that plans dead letters. `agents` is one registry snapshot for all of them. */
export const createPlanner = (deps: LetterDeps, agents: readonly AgentRecord[], options: PlanOptions = {}) =>
  plannerWith(deps, (letters, take) => readBodies(deps, letters, take), agents, options);

/** Whether a replay of a dead task may be refused. It reads no queue and no blob, so that a status can call it. */
export async function mayBeRefused(deps: PlannerDeps, agents: readonly AgentRecord[], letter: DeadLetter) {
  const edited = (await deps.letters.edited([letter.id])).get(letter.id);
  const stored = await deps.tasks.body(letter.task!);
  if (stored === undefined) return true;
  const body = Buffer.from(edited?.body ?? stored);
  if (parametersOf(body)?.parameters_blob !== undefined) return false;
  const plan = plannerWith(deps, (_, take) => take({ letter, body, edited }), agents, { isDryRun: true });
  const { deed, refusal } = (await plan([letter]))[0]!;
  // A replay skips superseded dead letters.
  return deed === 'refuse' && refusal !== 'superseded';
}

function plannerWith(deps: PlannerDeps, read: ReadBodies, agents: readonly AgentRecord[], options: PlanOptions) {
  const ancestry = new Ancestry(deps);
  /** The release that a replay keeps the task on. */
  const pinOf = (task: Task | undefined) => (task?.pinned && !leavesRelease(options.to) ? task.release : undefined);
  const agentsOf = (pin: string | undefined) => agents.filter(({ release }) => pin === undefined || release === pin);
  const checks = new Map<string | undefined, ReturnType<typeof schemaChecks>>();
  const checkAt = (pin: string | undefined) => checks.getOrInsertComputed(pin, () => schemaChecks(agentsOf(pin)));
  const offering = (capability: string, pin: string | undefined): number =>
    agentsOf(pin).filter(
      (agent) =>
        agent.status !== 'offline' &&
        (options.to?.agent === undefined || agent.agent_id === options.to.agent) &&
        offers(agent, capability),
    ).length;
  const forgotten = async (id: string, capability: string): Promise<string[]> =>
    isGraph(agents, capability) ? ['all nodes of its graph'] : forgottenSteps(deps, id);
  const problemsOf = async (
    letter: DeadLetter,
    message: Partial<TaskMessage>,
    pin: string | undefined,
  ): Promise<readonly string[]> => {
    const { parameters, parameters_blob } = await loadUnlessLost(deps, message);
    if (parameters_blob !== undefined) return ['its input is missing from the blob store, or is corrupt'];
    // The input of a compensation task only names its workflow.
    if (isCompensation(letter.task!, parameters)) return [];
    return checkAt(pin)(options.to?.capability ?? letter.capability, parameters ?? {});
  };
  const inspect = async (letter: DeadLetter, body: Buffer | undefined, pin: string | undefined): Promise<Inspected> => {
    const message = letter.task === undefined ? undefined : parametersOf(body);
    if (message === undefined) return { problems: [] };
    const named = taskMessage.shape.results_of.safeParse(message.results_of).data ?? [];
    return {
      problems: await problemsOf(letter, message, pin),
      expiredResults: named.length === 0 ? [] : await deps.tasks.missing(named.map(({ task }) => task)),
      uniqueKey: uniqueDigestOf(options.to?.capability ?? letter.capability, message.unique),
    };
  };
  const runs = new Map<string, Memoized<readonly Task[]>>();
  const revived = async ({ id, run, key, tenant }: Task): Promise<number> => {
    if (key === '') return 0;
    const read = () => deps.tasks.outlines({ run, limit: MAX_RUN_TASKS });
    const members = await runs.getOrInsertComputed(run, () => new Memoized(read)).get();
    const dependents = new Set(revivedWith(id, members));
    return members.filter((task) => dependents.has(task.id) && (!options.isOfTenant || task.tenant === tenant)).length;
  };

  /** By digest of a unique key: the task that takes it earlier in this plan. */
  const takers = new Map<string, string>();
  const withUniqueKey = async (planned: PlannedLetter, digest: string | undefined): Promise<PlannedLetter> => {
    const id = planned.letter.task;
    if (id === undefined || digest === undefined || planned.deed === 'refuse') return planned;
    const holder = await deps.tasks.uniqueHolder(id, digest);
    if (holder !== undefined)
      return { ...planned, ...refusalFor(`${await holderText(deps, planned.letter, holder)} holds its unique key`) };
    const taker = takers.get(digest);
    if (taker !== undefined)
      return { ...planned, ...refusalFor(`task '${taker}' is replayed first, and takes its unique key`) };
    takers.set(digest, id);
    return planned;
  };

  return async (letters: readonly DeadLetter[]): Promise<PlannedLetter[]> => {
    const tasks = await Promise.all(
      letters.map(({ task }) => (task === undefined ? undefined : deps.tasks.find(task))),
    );
    const pins = new Map(letters.map(({ id }, i) => [id, pinOf(tasks[i])]));
    const opened = new Map<
      string,
      Pick<PlannedLetter, 'body' | 'isEdited' | 'isChanged' | 'message' | 'edited'> & Inspected
    >();
    // Inputs are checked one at a time, because each may have to be loaded from the blob store.
    await read(letters, async ({ letter, body, edited, message }) => {
      opened.set(letter.id, {
        body,
        isEdited: edited !== undefined,
        edited: letter.task === undefined ? edited : undefined,
        isChanged: changesInput(edited?.edits),
        message,
        ...(await inspect(letter, body, pins.get(letter.id))),
      });
    });
    const plans = await Promise.all(
      letters.map(async (letter, i): Promise<PlannedLetter> => {
        const task = tasks[i];
        const { body, isEdited, isChanged, message, edited, problems, expiredResults } = opened.get(letter.id)!;
        const capability = options.to?.capability ?? letter.capability;
        const isUnchanged = !isEdited && capability === letter.capability;
        // Agents register only the schema of the newest version, and a workflow continues on the one that accepted its input.
        const isAccepted = problems.length > 0 && isUnchanged && (await hasBegunWorkflow(deps, letter.task!));
        const needsApproval = !isUnchanged && (await restsOnApproval(ancestry, letter, body, isEdited));
        const plan = planLetter({
          needsApproval,
          letter: { ...letter, capability },
          task,
          expiredResults,
          hasBody: body !== undefined,
          isEdited,
          stepNotes: isChanged || options.isDryRun ? (await noticeOf(deps, agents, letter, isChanged)).notes : [],
          openUndo: isEdited && letter.task !== undefined ? await openUndoOf(deps, letter.task) : undefined,
          uncertain: isChanged && letter.task !== undefined ? await uncertainSteps(deps, letter.task) : [],
          stale: isChanged && task !== undefined ? await staleSteps(deps, task, body) : [],
          problems: isAccepted ? [] : problems,
          forgotten: task === undefined && letter.task !== undefined ? await forgotten(letter.task, capability) : [],
          isForced: options.force === true,
          isForcedByName: options.isForcedByName,
          offering: offering(capability, pinOf(task)),
          release: pinOf(task),
          revives: options.isDryRun === true && task !== undefined ? await revived(task) : undefined,
          now: deps.clock.now(),
        });
        const planned = { ...plan, letter, task, body, isEdited, isChanged, needsApproval, message, edited };
        return options.isDryRun === true ? unlessSuperseded(ancestry, planned, options) : planned;
      }),
    );
    if (options.isDryRun === true)
      for (const [i, plan] of plans.entries())
        plans[i] = await withUniqueKey(plan, opened.get(plan.letter.id)!.uniqueKey);
    return plans;
  };
}

/** The compensation task of a dead workflow, unless it has nothing left to do. */
async function openUndoOf({ workflows, tasks }: PlannerDeps, id: string): Promise<string | undefined> {
  const undo = (await workflows.find(id))?.undo;
  const status = undo === undefined ? undefined : (await tasks.find(undo))?.status;
  return status === undefined || status === 'completed' || status === 'cancelled' ? undefined : undo;
}

/** The failed steps that may have taken effect, and to which an edit gives new idempotency keys. */
async function uncertainSteps({ workflows, tasks }: PlannerDeps, id: string): Promise<string[]> {
  const { uncertain = [], failedTasks = new Map<string, string>() } = (await replayEffects(workflows, id)) ?? {};
  const found = failedTasks.size === 0 ? [] : await tasks.findTreeTasks([...failedTasks.values()]);
  const cutOff = new Set(
    found.flatMap(({ id, attempt, reason = '' }) => (attempt > 0 && CUT_OFF.includes(reason) ? id : [])),
  );
  return [...uncertain, ...[...failedTasks].flatMap(([step, task]) => (cutOff.has(task) ? step : []))];
}

/** The finished steps whose results contain a value that the edit has replaced. */
async function staleSteps(deps: PlannerDeps, { id }: Task, edited: Buffer | undefined): Promise<string[]> {
  const results = (await replayEffects(deps.workflows, id))?.results;
  if (!results?.size) return [];
  const inputIn = async (body: Buffer | undefined) => (await loadUnlessLost(deps, parametersOf(body) ?? {})).parameters;
  const stored = Buffer.from((await deps.tasks.body(id)) ?? '{}');
  return staleResults(await inputIn(stored), await inputIn(edited), results);
}

/** Only for a dry run. A replay checks in replay-one.ts, since a workflow can continue while a batch waits for its rate. */
async function unlessSuperseded(
  ancestry: Ancestry,
  planned: PlannedLetter,
  { isForcedByName = false }: PlanOptions,
): Promise<PlannedLetter> {
  const id = planned.letter.task;
  if (id === undefined || planned.isObsolete) return planned;
  const superseded = await findSuperseded(ancestry, id, positionIn(id, planned.body));
  return superseded ? { ...planned, ...planSuperseded(planned, superseded, isForcedByName) } : planned;
}

/**
 * Whether an approval may have covered what a replay changes. That of a handler or workflow above the task may have
 * shown its input, but never its capability.
 */
async function restsOnApproval(
  ancestry: Ancestry,
  { task: id }: DeadLetter,
  body: Buffer | undefined,
  isEdited: boolean,
): Promise<boolean> {
  if (id === undefined) return false;
  if (parametersOf(body)?.constraints?.requires_approval === true) return true;
  if (!isEdited) return false;
  const line = [id, ...(positionIn(id, body)?.ancestors ?? [])];
  const members = await Promise.all(line.map((each) => ancestry.member(each)));
  return members.some(({ task, history }) => task?.constraints?.requires_approval || history?.hasApprovals);
}

/** Names the task that holds the unique key of a dead letter, unless that would reveal it to another tenant. */
export async function holderText({ tasks }: PlannerDeps, { tenant }: DeadLetter, holder: string): Promise<string> {
  const isVisible = tenant === undefined || (await tasks.findTreeTasks([holder]))[0]?.tenant === tenant;
  return isVisible ? `task '${holder}'` : 'another task';
}

const refusalFor = (conflict: string): Planned =>
  refuse('deduplicated', `${conflict}; retry when the key is free, or discard the dead letter`);

/** A replayed task takes part in no debouncing. Any client can write a dead letter, so `unique` may be malformed. */
function uniqueDigestOf(capability: string, given: unknown): string | undefined {
  const unique = taskMessage.shape.unique.safeParse(given).data;
  return unique === undefined || unique.debounce_ms !== undefined ? undefined : digestOfKey(capability, unique.key);
}

async function hasBegunWorkflow({ workflows }: PlannerDeps, id: string): Promise<boolean> {
  const history = await workflows.find(id);
  if (history === undefined || history.isHidden === true) return false;
  // Format 1 records no version.
  return history.codeVersion !== undefined || Object.keys(history.doing).length > 0;
}
