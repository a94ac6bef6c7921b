// Runs background replays on every manager. If a manager fails, another takes over its replays.

import { inBackground, repeat, type Service } from '../../../base/async/service.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage } from '../../../base/errors/record.js';
import { whenPending } from '../../../core/pending-work.js';
import { DeadLetters, type ReplayOptions } from '../dead-letters.js';
import type { ReplayProgress } from '../replay.js';
import type { ReplayHost } from './ports.js';
import type { ReplayCounts, ReplayEnd, StoredReplay } from './redis-store.js';

/** How long a manager keeps a replay without reporting progress. */
const LEASE_MS = 15_000;
const PROGRESS_MS = 1000;
const POLL_MS = 1000;
/** Per manager. */
const MAX_CONCURRENT_REPLAYS = 10;
/** Maximum number of refusals to store. */
const MAX_REFUSALS = 100;

export function replayRunner(instance: ReplayHost): Service {
  const { ports, emitter, id } = instance;
  let running = 0;
  const turn = async (signal: AbortSignal): Promise<void> => {
    while (running < MAX_CONCURRENT_REPLAYS && !signal.aborted) {
      const replay = await ports.replays.take(id, LEASE_MS);
      if (replay === undefined) return;
      running += 1;
      const ended = runReplay(instance, replay, signal).finally(() => {
        running -= 1;
      });
      inBackground(emitter, 'replays', ended);
    }
  };
  const iteration = whenPending(ports.pendingWork, 'replays', turn);
  return repeat('replays', iteration, { clock: ports.clock, emitter, everyMs: POLL_MS, reportsOnce: true });
}

/** `stopped` aborts when this manager stops. Another manager then resumes the replay. */
async function runReplay(instance: ReplayHost, replay: StoredReplay, stopped: AbortSignal): Promise<void> {
  const { ports, emitter, id: runner } = instance;
  const before: ReplayCounts = { selected: 0, redriven: 0, refused: 0, ...replay.progress };
  const abort = new AbortController();
  let counts = before;
  let answer: 'continue' | 'stop' | 'lost' = 'continue';
  const reportProgress = async (): Promise<void> => {
    answer = await ports.replays.recordProgress(replay.id, runner, counts, LEASE_MS);
    if (answer !== 'continue') abort.abort();
  };
  const isStopRequested = (): boolean => answer === 'stop';
  const reporter = repeat('replay', reportProgress, {
    clock: ports.clock,
    emitter,
    everyMs: PROGRESS_MS,
    reportsOnce: true,
  });
  const options = optionsOf(replay, before);
  const onProgress = (progress: ReplayProgress): void => {
    counts = countsOf(before, counts, progress);
  };
  reporter.start();
  let end: ReplayEnd | undefined;
  try {
    const deadLetters = await DeadLetters.of(instance, replay.by);
    const signal = AbortSignal.any([abort.signal, stopped]);
    const report = await deadLetters.replay({ ...options, signal, onProgress });
    // Redis or RabbitMQ is unavailable. The replay resumes when the lease expires.
    if (report.stopped === 'unreachable') return;
    const { selected, redriven, refused, superseded, why, canary } = report;
    end = {
      selected: before.redriven + selected,
      redriven: before.redriven + redriven,
      refused: refused.length,
      refusals: refused.slice(0, MAX_REFUSALS),
      ...(report.stopped !== undefined && { stopped: report.stopped === 'canary' ? 'canary' : 'by_request' }),
      ...(superseded !== undefined && { superseded }),
      ...(why !== undefined && { why }),
      ...(canary !== undefined && { canary }),
    };
  } catch (error) {
    if (error instanceof MusterError && error.retryable) throw error;
    end = { ...counts, refusals: [], stopped: 'error', why: errorMessage(error) };
  } finally {
    await reporter.stop();
  }
  // Interrupted by shutdown, not by a stop request: release the lease so that another manager can resume immediately.
  if (end.stopped === 'by_request' && !isStopRequested())
    await ports.replays.recordProgress(replay.id, runner, counts, 0);
  else await ports.replays.end(replay.id, runner, end);
}

/**
 * The options for the remaining work. Excludes later deaths, so that the next manager does not replay a task that has
 * failed again.
 */
function optionsOf({ request, beganAt }: StoredReplay, { redriven, pastCanary }: ReplayCounts): ReplayOptions {
  const { canary, ...options } = request as ReplayOptions;
  const { filter, limit } = options;
  return {
    ...options,
    filter: { ...filter, until: Math.min(filter.until ?? Number.POSITIVE_INFINITY, beganAt) },
    ...(limit !== undefined && { limit: Math.max(0, limit - redriven) }),
    ...(canary !== undefined && pastCanary !== true && { canary }),
  };
}

/** `before`: the counts when this manager took over. `last`: the counts at the previous progress report. */
function countsOf(before: ReplayCounts, last: ReplayCounts, { step, done, refused, of }: ReplayProgress): ReplayCounts {
  if (step === 'arriving') return before;
  // A replay that is stopped during its canary reports 'clearing' too.
  const pastCanary = last.pastCanary === true || step === 'replay';
  return { selected: before.redriven + of, redriven: before.redriven + done, refused, pastCanary };
}
