// Explains a task that waits for the work that it, or its run, has replaced, or for a skipped dependency to stop.

import { isFinal } from '../../../../core/tasks/contract.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { durationSince, type Explained, msSince, type StoredTaskSnapshot } from './snapshot.js';

export function explainReplacing({ task, replaced, managers, nowMs }: StoredTaskSnapshot): Explained {
  const start = `Blocked for ${durationSince(task.submitted_at, nowMs)} until replaced or skipped work has stopped`;
  const needsManager = managers === 0 ? '; no manager is running to release it afterwards' : '';
  return {
    reason: 'blocked_on_replaced',
    sentence: `${start}${replaced === undefined ? '' : `: ${delayOf(replaced)}`}${needsManager}`,
    facts: { waited_ms: msSince(task.submitted_at, nowMs), managers, ...(replaced && { replaced: replaced.id }) },
  };
}

const delayOf = ({ id, status, agent = 'its agent' }: NonNullable<StoredTaskSnapshot['replaced']>): string =>
  isFinal(status)
    ? `task ${id} is ${status}, but its handler on ${agent} has not returned. If that agent is gone, the wait ends within 30 s`
    : `task ${id} (${stateName(status)}) must end first`;
