// Moves the pinned tasks of a release to another one.
//
// Invariant: without `force`, a task moves only in the state in which it was found to fit, and never away from a parent
// that stays. Nothing is stored about a move, so an interrupted one is simply repeated.
import type { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { inBatches } from '../../../base/in-batches.js';
import { releaseName } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../../core/instance.js';
import { recorded } from '../../../core/journal/record.js';
import type { OpenRun } from '../../../core/policies/releases/store.js';
import { undoneBy } from '../../../core/queue/task/rules/of-workflow.js';
import { type MoveReport, moveOptions, type Stay } from './contract.js';
import { ReleaseNotFound, ReleaseNotReady } from './errors.js';
import { type Candidate, type Checker, type Decision, decide, decideRun, type MoveContext } from './move-fit.js';
import { readSnapshot } from './read.js';
import { repin } from './repin.js';

export const BATCH_SIZE = 200;
const MAX_LISTED = 1000;
/** The key of `moved` for tasks that go to agents without a release. No release can have this name. */
const NO_RELEASE = '(none)';

type Options = z.output<typeof moveOptions>;

export async function moveRelease(
  instance: CoreInstance,
  from: string,
  given: Options,
  { actor, checker, signal }: { readonly actor: string; readonly checker: Checker; readonly signal?: AbortSignal },
): Promise<MoveReport> {
  validate(releaseName, from, 'The release');
  const options = validate(moveOptions, given, 'The move');
  const { to, ids, force, dry_run } = options;
  if (to === from) throw InvalidInput('The target', 'it is the release that the tasks are on');
  const move = async (): Promise<MoveReport> => {
    const agents = await instance.ports.agents.all();
    const { records, releases } = await readSnapshot(instance.ports, agents);
    const pinned = await readPinned(instance, from);
    const isRecorded = (name: string): boolean => records.some((each) => each.name === name);
    // Redis may have lost the record of a release whose workflows were recovered.
    if (!isRecorded(from) && pinned.size === 0) throw ReleaseNotFound(from);
    if (to !== undefined && !isRecorded(to)) throw ReleaseNotFound(to);
    if (releases.some((each) => each.name === to && each.agents === 0))
      throw ReleaseNotReady(`Release '${to}' has no agent`, `start one with MUSTER_RELEASE=${to}`);
    const runs = await instance.ports.releases.runs(from, Number.POSITIVE_INFINITY);
    const openRuns = new Set(runs.map(({ id }) => id));
    const context = { instance, from, to, records, agents, openRuns, isForced: force !== undefined, checker, signal };
    const tasks = selected(pinned, from, ids);
    return moveAll(context, ids === undefined ? runs : [], tasks, dry_run === true);
  };
  if (dry_run) return move();
  const act = { actor, action: 'release.move', object: from, ...(force !== undefined && { reason: force }) };
  return recorded(instance.ports, act, move, ({ moved, stayed }) => ({
    moved,
    stayed,
    ...(ids && { ids: ids.slice(0, 100) }),
    ...(force !== undefined && { forced: true }),
  }));
}

async function readPinned({ ports }: CoreInstance, release: string): Promise<Map<string, Candidate>> {
  const found = new Map<string, Candidate>();
  let cursor: string | undefined;
  do {
    const page = await ports.releases.pinned(release, cursor);
    for (const ids of inBatches(page.ids, BATCH_SIZE))
      for (const task of await Promise.all(ids.map((id) => ports.tasks.find(id)))) {
        if (task === undefined || task.finished_at !== undefined) continue;
        const { id, capability, status, attempt, requires = [], parent, parameters } = task;
        const undoes = undoneBy(parameters);
        found.set(id, { id, capability, status, attempt, requires, undoes, owner: undoes ?? parent });
      }
    cursor = page.next;
  } while (cursor !== undefined);
  return found;
}

/** The tasks with these ids, and all that follow them. */
function selected(all: ReadonlyMap<string, Candidate>, from: string, ids: Options['ids']): Candidate[] {
  if (ids === undefined) return [...all.values()];
  const unknown = ids.find((id) => !all.has(id));
  if (unknown !== undefined)
    throw InvalidInput(
      `The id '${unknown}'`,
      `no unfinished task of release '${from}' has it. Run 'muster task show ${unknown}'`,
    );
  const named = new Set(ids);
  const isSelected = (task: Candidate | undefined): boolean =>
    task !== undefined && (named.has(task.id) || isSelected(all.get(task.owner ?? '')));
  return [...all.values()].filter(isSelected);
}

/** From the top of each tree down. */
async function moveAll(
  context: MoveContext,
  runs: readonly OpenRun[],
  tasks: readonly Candidate[],
  isDryRun: boolean,
): Promise<MoveReport> {
  const moved = new Map<string, number>();
  const stayed: MoveReport['stayed'] = {};
  const listed: Stay[] = [];
  const ids = new Set(tasks.map(({ id }) => id));
  const decided = new Map<string, Decision>();
  const record = ({ id, capability }: Candidate | OpenRun, decision: Decision): void => {
    if ('to' in decision)
      return void moved.set(decision.to ?? NO_RELEASE, (moved.get(decision.to ?? NO_RELEASE) ?? 0) + 1);
    stayed[decision.reason] = (stayed[decision.reason] ?? 0) + 1;
    if (listed.length < MAX_LISTED) listed.push({ id, capability, ...decision });
  };
  for (const run of runs) {
    context.signal?.throwIfAborted();
    const decision = decideRun(context, run);
    if ('to' in decision && !isDryRun) await context.instance.ports.releases.moveRun(run, context.from, decision.to);
    record(run, decision);
  }
  const isDue = ({ id, owner = '' }: Candidate): boolean => !decided.has(id) && (!ids.has(owner) || decided.has(owner));
  for (let level = tasks.filter(isDue); level.length > 0; level = tasks.filter(isDue))
    for (const batch of inBatches(level, BATCH_SIZE)) {
      context.signal?.throwIfAborted();
      const decisions = await decide(context, batch, ({ owner = '' }) => decided.get(owner));
      const applied = isDryRun
        ? decisions
        : await Promise.all(batch.map((task, i) => apply(context, task, decisions[i]!)));
      for (const [i, task] of batch.entries()) {
        decided.set(task.id, applied[i]!);
        record(task, applied[i]!);
      }
    }
  return { release: context.from, dry_run: isDryRun, moved: Object.fromEntries(moved), stayed, tasks: listed };
}

async function apply(
  { instance, from }: MoveContext,
  { id, attempt }: Candidate,
  decision: Decision,
): Promise<Decision> {
  if (!('to' in decision)) return decision;
  const isMoved = await repin(instance, { id, from, to: decision.to, attempt });
  return isMoved ? decision : { reason: 'changed', message: 'it ran during the check. Repeat the move' };
}
