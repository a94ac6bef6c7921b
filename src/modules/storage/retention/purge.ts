// Deletes finished work ahead of the retention policy, with the reviews that managers use.

import { taskQueue } from '../../../base/bus/names.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { sleep } from '../../../base/time/clock.js';
import type { Purge, PurgeReport, Reviewed } from '../../../core/ports/retention/contract.js';
import { sweepTrees } from '../../../core/queue/graph/cancellation/sweeper.js';
import { offeredNames } from '../../../core/registry/contract.js';
import { requireIngested } from '../../../core/tasks/unstored.js';
import { purgeHistories, recordEnds } from '../../../core/workflows/histories/expiry.js';
import { reviewGraphs } from '../../../integrations/langgraph/graphs/sweeper.js';
import { countLetters } from './old-letters.js';
import type { RetentionHost } from './ports.js';
import { releaseReferences } from './references.js';
import { markIngested } from './tombstones.js';

/**
 * A process that has assigned a task checks for up to 6 s that Redis has not lost it, and would store a purged task
 * again (deliver/assignments.ts).
 */
const MIN_AGE_MS = 7000;
/** How far the caller's clock may be ahead of that of Redis. */
const MAX_SKEW_MS = 5000;

export interface PurgeOptions {
  /** A time, or an age, in ms. */
  readonly before: { readonly at: number } | { readonly ageMs: number };
  readonly dryRun: boolean;
  /** Called after each step, with the counts so far. */
  readonly onProgress?: (report: PurgeReport) => void;
  /** Called before the purge waits until the latest work is old enough to be deleted. */
  readonly onWait?: (ms: number) => void;
}

/** Safe to repeat after a failure, and to run concurrently. Rejects with INVALID_INPUT for a time in the future. */
export async function purge(
  instance: RetentionHost,
  { dryRun, onProgress, onWait, ...given }: PurgeOptions,
): Promise<PurgeReport> {
  const { schedules, clock } = instance.ports;
  await instance.ports.recovery?.completed();
  const now = await schedules.now();
  const before = 'at' in given.before ? given.before.at : now - given.before.ageMs;
  if (before > now + MAX_SKEW_MS)
    throw InvalidInput('The time', "it is in the future; give a past time, or 'now' for all work that has finished");
  const report: PurgeReport = {
    before: new Date(before).toISOString(),
    dry_run: dryRun,
    deleted: { runs: 0, tasks: 0, workflows: 0, votes: 0, threads: 0, sessions: 0, events: 0 },
    kept: { unfinished: 0, needed: 0, replayable: 0, queued: 0, dead_letters: 0 },
  };
  onProgress?.(report);
  const waitMs = dryRun ? 0 : before + MIN_AGE_MS - now;
  if (waitMs > 0) {
    onWait?.(waitMs);
    await sleep(clock, waitMs);
  }
  if (!dryRun) {
    await requireIngested(instance, 'nothing was deleted: they may include work to purge');
    await markIngested(instance, await schedules.now());
  }
  for await (const step of steps(instance, { before, dryRun, drained: await drainedCapabilities(instance) })) {
    addCounts(report.deleted, step.deleted);
    addCounts(report.kept, step.kept);
    onProgress?.(report);
  }
  return report;
}

async function* steps(instance: RetentionHost, terms: Purge): AsyncGenerator<Reviewed> {
  const { ports } = instance;
  if (!terms.dryRun) {
    for (const store of ports.recoveries ?? []) await store.forget(terms.before);
    yield* uncounted(recordEnds(instance));
  }
  yield* ports.tasks.review(terms);
  // Afterwards, so that a tree that is archived in between is not missed.
  for (const archive of ports.archives ?? []) yield* archive.expire(terms);
  yield* uncounted(releaseReferences(ports, 'all'));
  yield* ports.votes.review(terms);
  yield* ports.threads.review(terms);
  yield* ports.sessions.review(terms);
  yield { deleted: { events: await ports.feed.trim(terms.before, terms.dryRun) } };
  // What follows is deleted once its task is gone.
  yield* purgeHistories(instance, terms);
  if (!terms.dryRun) {
    yield* uncounted(ports.output.review());
    yield* uncounted(reviewGraphs(instance));
    await sweepTrees(instance);
  }
  yield { kept: { dead_letters: await countLetters(ports, terms.before - 1) } };
}

async function drainedCapabilities({ ports, config }: RetentionHost): Promise<string[]> {
  const offered = offeredNames(await ports.agents.all());
  const drained: string[] = [];
  for (const capability of new Set(offered)) {
    const queues = ([0, 1, 2, 3] as const).map((priority) => taskQueue(config.MUSTER_PREFIX, capability, priority));
    const states = await Promise.all(queues.map((queue) => ports.bus.inspect(queue)));
    if (states.every((state) => state?.messages === 0)) drained.push(capability);
  }
  return drained;
}

async function* uncounted(work: AsyncIterable<void>): AsyncGenerator<Reviewed> {
  for await (const _ of work) yield {};
}

function addCounts(sums: Record<string, number>, counts: Readonly<Record<string, number>> = {}): void {
  for (const [name, count] of Object.entries(counts)) sums[name]! += count;
}
