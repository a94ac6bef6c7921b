// Compares a canary with the current release, over one span of submissions.
//
// A request counts for the release of its first attempt, wherever it ends. The span begins after the latest outage of
// the current release, in which the two breakers have let different shares of the work fail.

import { fleetBreaker, inRelease } from '../../../core/policies/breakers/rules.js';
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { addAmounts } from '../../../core/policies/costs/rules.js';
import { draw } from '../../../core/policies/releases/draw.js';
import type { Ranked } from '../../../core/policies/releases/rules.js';
import type { TaskCursor } from '../../../core/queue/task/lookup.js';
import { hasUndoKey } from '../../../core/queue/task/rules/of-workflow.js';
import type { CoreStores } from '../../../core/stores.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { Comparison, Side } from './contract.js';
import { median, type Request, sideOf } from './judge.js';

const PAGE = 500;
const MAX_PAGES = 40;
/** The span ends when both sides have this many requests. It is also the number of costs that are read. */
const ENOUGH = 200;
/** A request is overdue after this time, and this multiple of the current release's median duration. */
const OVERDUE_MS = 60_000;
const OVERDUE_RATIO = 10;
const ACTIVE: readonly Task['status'][] = ['ready', 'dispatched', 'running'];

type Source = Pick<CoreStores, 'tasks' | 'costs' | 'breakers' | 'schedules'>;

interface Sample {
  readonly against: string | undefined;
  readonly since: number;
  readonly own: Task[];
  readonly usual: Task[];
}

/** `against`: the current release of each capability to compare. undefined: agents without a release. */
export async function compareCanary(
  stores: Source,
  canary: Ranked,
  against: ReadonlyMap<string, string | undefined>,
  since: number,
): Promise<Comparison[]> {
  const [breakers, now] = await Promise.all([stores.breakers.list(), stores.schedules.now()]);
  const breakerOf = (capability: string, release: string | undefined) =>
    breakers.find(({ name }) => name === inRelease(fleetBreaker(capability), release))?.state;
  const samples = new Map<string, Sample>();
  for (const [capability, current] of against) {
    const { state = 'closed', since: closedAt = 0 } = breakerOf(capability, current) ?? {};
    if (state === 'closed')
      samples.set(capability, { against: current, since: Math.max(since, closedAt), own: [], usual: [] });
  }
  await fillSamples(stores, canary, samples, since);
  const comparisons: Comparison[] = [];
  for (const [capability, { own, usual, against: release }] of samples) {
    if (own.length + usual.length === 0) continue;
    const isOpen = (breakerOf(capability, canary.name)?.state ?? 'closed') !== 'closed';
    const usualMs = median(usual.flatMap((task) => durationOf(task) ?? [])) ?? Number.POSITIVE_INFINITY;
    const terms = { now, overdueMs: Math.max(OVERDUE_MS, OVERDUE_RATIO * usualMs), countsRetries: isOpen };
    const [ofCanary, current] = await Promise.all([readSide(stores, own, terms), readSide(stores, usual, terms)]);
    comparisons.push({
      capability,
      against: release,
      ...(isOpen && { breaker_open: true }),
      canary: ofCanary,
      current,
    });
  }
  return comparisons;
}

async function fillSamples(
  { tasks }: Source,
  canary: Ranked,
  samples: ReadonlyMap<string, Sample>,
  since: number,
): Promise<void> {
  const states = [...ACTIVE, 'retrying', 'suspended', 'completed', 'dead'];
  const isFull = ({ own, usual }: Sample): boolean =>
    [own, usual].every((side) => side.filter(({ finished_at }) => finished_at !== undefined).length >= ENOUGH);
  const open = new Map(samples);
  let from: TaskCursor | undefined;
  for (let pages = 0; pages < MAX_PAGES && open.size > 0; pages++) {
    const page = await tasks.page({ states, since, outline: true, limit: PAGE }, from);
    for (const task of page.tasks) {
      const { id, run, root = run, order_key: key = root, attempt, status } = task;
      const sample = open.get(task.capability);
      if (sample === undefined || hasUndoKey(id) || Date.parse(task.submitted_at) < Math.floor(sample.since)) continue;
      if (attempt === 0 && !ACTIVE.includes(status)) continue;
      const drawn = attempt === 0 && (draw(canary.name, key) < canary.percent ? canary.name : sample.against);
      const release = task.first_release ?? task.release ?? (drawn || undefined);
      if (release === canary.name) sample.own.push(task);
      else if (release === sample.against) sample.usual.push(task);
    }
    for (const [capability, sample] of open) if (isFull(sample)) open.delete(capability);
    from = page.next;
    if (from === undefined) break;
  }
}

interface Terms {
  readonly now: number;
  readonly overdueMs: number;
  /** An open breaker keeps failing tasks from dying. */
  readonly countsRetries: boolean;
}

async function readSide(
  stores: Source,
  tasks: readonly Task[],
  { now, overdueMs, countsRetries }: Terms,
): Promise<Side> {
  const requests = tasks.flatMap((task): Request[] => {
    const { status, attempt, lost_attempts, failed_attempts, ready_at = task.submitted_at } = task;
    const ageMs = now - Date.parse(ready_at);
    const isOverdue = ACTIVE.includes(status) && ageMs > overdueMs;
    if (attempt === 0 && !isOverdue) return [];
    const isLost = lost_attempts > 0;
    const isImpaired = isLost || isOverdue || (countsRetries && failed_attempts > 0);
    return [{ status, ms: isOverdue ? ageMs : durationOf(task), isLost, isImpaired }];
  });
  const finished = tasks.filter(({ finished_at }) => finished_at !== undefined);
  const priced = finished.filter((_, i) => i % Math.ceil(finished.length / ENOUGH) === 0);
  return sideOf(requests, await Promise.all(priced.map((task) => costOf(stores, task))));
}

const durationOf = ({ status, submitted_at, finished_at }: Task): number | undefined =>
  status === 'completed' ? Date.parse(finished_at!) - Date.parse(submitted_at) : undefined;

/** A root pays for its whole tree. Any other task counts with what it has reported itself. */
async function costOf({ costs }: Source, { id, run, root = run }: Task): Promise<Amounts> {
  if (id !== root) return (await costs.ofTasks(root, [id])).get(id) ?? {};
  return (await costs.ofRoot(root)).reduce((sum: Amounts, { used }) => addAmounts(sum, used), {});
}
