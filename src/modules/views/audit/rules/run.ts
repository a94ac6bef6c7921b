// Checks a multi-task run or a task queue against the rules in invariants.ts.
import type { RunSnapshot } from '../store.js';
import { type Finding, RULES, type RuleName } from './invariants.js';

export function checkRun(seen: RunSnapshot): Finding[] {
  const { run, status, total, done, failed } = seen;
  const found = (rule: RuleName, what: string, next?: string): Finding => {
    const about = { rule, subject: run, kind: 'run', what, harm: RULES[rule].harm } as const;
    return next === undefined ? { ...about, repair: { do: 'recount', run } } : { ...about, next };
  };
  if (status === undefined) return [];
  // Its retention has ended, and its tasks are being deleted.
  if (seen.retention !== undefined && seen.retention <= seen.now) return [];
  const findings: Finding[] = [];
  if (seen.stored < seen.members) {
    const lost = seen.members - seen.stored;
    findings.push(found('members', `${lost} of its ${seen.members} tasks are not stored`, `muster task show ${run}`));
    return findings;
  }
  if (status === 'open') {
    const repairable = { repair: { do: 'mend', id: run } } as const;
    if (seen.retention === undefined)
      findings.push({ ...found('retention', 'it is only partly submitted and would never be deleted'), ...repairable });
    if (!seen.listed) findings.push({ ...found('listing', 'it is missing from the run list'), ...repairable });
    return findings;
  }
  const counters = `its counters show ${done} of ${total} finished and ${failed} failed`;
  if (total !== seen.members || done !== seen.over || failed !== seen.finishedFailed) {
    const count = `its tasks show ${seen.over} of ${seen.members} finished and ${seen.finishedFailed} failed`;
    findings.push(found('counts', `${counters}; ${count}`));
  } else if (status !== (done < total ? 'running' : failed > 0 ? 'failed' : 'completed')) {
    findings.push(found('counts', `${counters}, but its status is ${status}`));
  }
  const kept = status !== 'running';
  if ((seen.retention !== undefined) !== kept)
    findings.push(
      found(
        'retention',
        kept ? 'it has finished, but will never be deleted' : 'it is running, but is scheduled for deletion',
      ),
    );
  if (!seen.listed) findings.push(found('listing', 'it is missing from the run list'));
  if (!seen.ownTask && seen.releasing !== seen.unreleased > 0) {
    const what = seen.releasing
      ? 'all its tasks were released, but it is in the releasing index'
      : `${seen.unreleased} of its tasks were not released`;
    findings.push({ ...found('releasing', what), repair: { do: 'mend', id: run } });
  }
  return findings;
}

/** Counts of one queue. Only tasks that waited during the whole check are counted. */
export interface QueueCounts {
  readonly queue: string;
  /** Tasks that the broker confirmed before the first count and that no agent had claimed at the last. */
  readonly confirmed: number;
  /** Messages that are ready in the queue. undefined: the queue does not exist. */
  readonly messages: number | undefined;
  /** Upper bound on the messages that agents have received but not claimed. */
  readonly prefetched: number;
}

/**
 * Fewer messages than confirmed tasks means that some were purged or lost. A surplus is harmless: duplicates, or
 * messages from other programs.
 */
export function checkQueue({ queue, confirmed, messages, prefetched }: QueueCounts): Finding[] {
  const there = (messages ?? 0) + prefetched;
  if (confirmed <= there) return [];
  const what = messages === undefined ? 'the queue does not exist' : `it holds ${messages}`;
  const hands = prefetched === 0 ? '' : `, and agents have prefetched at most ${prefetched}`;
  return [
    {
      rule: 'message',
      subject: queue,
      kind: 'queue',
      harm: RULES.message.harm,
      what: `${confirmed} confirmed tasks should be waiting in ${queue}; ${what}${hands}`,
      repair: { do: 'redispatch', queue },
    },
  ];
}
