// The manager's services that apply the retention policy. Votes, threads, output, graphs and histories have services of
// their own for the entries that are due.

import { repeat, type Service } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import type { RetentionPolicy } from '../../../core/ports/retention/store.js';
import { reviewHistories } from '../../../core/workflows/histories/expiry.js';
import { reviewGraphs } from '../../../integrations/langgraph/graphs/sweeper.js';
import { DeadLetters } from '../../dead-letters/dead-letters.js';
import { countLetters } from './old-letters.js';
import type { RetentionHost } from './ports.js';
import { releaseReferences } from './references.js';
import { isSamePolicy } from './rules.js';
import { tombstoneSweeper } from './tombstones.js';

const INTERVAL_MS = 5000;
const BATCH = 250;
const LETTERS_INTERVAL_MS = 60_000;
/** A sweep may read the whole index of dead letters. */
const REFERENCES_INTERVAL_MS = 300_000;

export function retentionSweepers(instance: RetentionHost): Service[] {
  return [
    expirer(instance),
    reviewer(instance),
    letterExpirer(instance),
    referenceExpirer(instance),
    tombstoneSweeper(instance),
  ];
}

function referenceExpirer({ ports, emitter }: RetentionHost): Service {
  const sweep = async (signal: AbortSignal): Promise<number> => {
    for await (const _ of releaseReferences(ports, 'due')) if (signal.aborted) break;
    return Math.min(REFERENCES_INTERVAL_MS, ports.retention.known.tasksMs);
  };
  return repeat('references', sweep, { clock: ports.clock, emitter, everyMs: INTERVAL_MS, startsWithWait: true });
}

function expirer({ ports, emitter }: RetentionHost): Service {
  const sweep = async (signal: AbortSignal): Promise<void> => {
    const { tasksMs } = await ports.retention.policy();
    await waitForAll([expireRuns(ports, signal), trimFeed(ports, tasksMs)]);
  };
  return repeat('retention', sweep, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

async function trimFeed({ feed, schedules }: RetentionHost['ports'], retentionMs: number): Promise<void> {
  await feed.trim((await schedules.now()) - retentionMs);
}

async function expireRuns({ tasks }: RetentionHost['ports'], signal: AbortSignal): Promise<void> {
  while ((await tasks.expire(BATCH)) >= BATCH) if (signal.aborted) return;
}

/**
 * The leader reviews everything when the policy changes, and twice per retention period. An entry whose check a process
 * has scheduled too late is therefore corrected before it is due.
 */
function reviewer(instance: RetentionHost): Service {
  const { ports, emitter } = instance;
  /** `left`: after a failure, such as an outage of PostgreSQL, the review continues with the stage that failed. */
  let review: { readonly policy: RetentionPolicy; readonly at: number; readonly left: Stage[] } | undefined;
  const iterate = async (signal: AbortSignal): Promise<void> => {
    if (!instance.isLeader) return;
    const policy = await ports.retention.policy();
    const at = ports.clock.now();
    if (review === undefined || !isSamePolicy(review.policy, policy) || at >= review.at + policy.tasksMs / 2)
      review = { policy, at, left: stages(instance, policy, signal) };
    const { left } = review;
    if (left.length === 0) return;
    // A manager whose proposal is missing may have been configured to keep work for longer.
    const [managers, proposals] = await Promise.all([ports.agents.managers(), ports.retention.proposals()]);
    if (managers.some((manager) => proposals[manager] === undefined)) return;
    for (; left.length > 0; left.shift())
      for await (const _ of left[0]!())
        if (signal.aborted || !isSamePolicy(policy, await ports.retention.policy())) return;
  };
  return repeat('retention review', iterate, {
    clock: ports.clock,
    emitter,
    everyMs: INTERVAL_MS,
    startsWithWait: true,
  });
}

type Stage = () => AsyncIterable<unknown>;

function stages(instance: RetentionHost, policy: RetentionPolicy, signal: AbortSignal): Stage[] {
  const { ports } = instance;
  async function* inRedis(): AsyncGenerator<unknown> {
    yield* ports.tasks.review();
    // Before output, histories and graphs, which are deleted once their task is gone.
    await expireRuns(ports, signal);
    yield* ports.output.review(policy.streamsMs, policy.keepsAnswers);
    yield* ports.votes.review();
    yield* ports.threads.review();
    yield* ports.sessions.review();
    await ports.syncs.review();
  }
  return [inRedis, () => reviewHistories(instance, policy.tasksMs), () => reviewGraphs(instance, policy.tasksMs)];
}

function letterExpirer(instance: RetentionHost): Service {
  const { ports, emitter } = instance;
  const discard = async (): Promise<number | undefined> => {
    const { lettersMs } = await ports.retention.policy();
    if (lettersMs === 0) return undefined;
    const until = (await ports.schedules.now()) - lettersMs;
    // A discard is journaled even if it finds nothing.
    if (instance.isLeader && (await countLetters(ports, until)) > 0) {
      const letters = await DeadLetters.of(instance, instance.id);
      await letters.discard({ until }, 'older than MUSTER_DEAD_LETTER_RETENTION_MS');
    }
    return Math.min(LETTERS_INTERVAL_MS, Math.max(lettersMs, INTERVAL_MS));
  };
  return repeat('dead letter retention', discard, { clock: ports.clock, emitter, everyMs: LETTERS_INTERVAL_MS });
}
