// `muster queue list|pause|resume`: shows the waiting tasks of each capability, and pauses capabilities.

import { formatDuration } from '../../../../base/time/duration.js';
import { MAX_GROUPS } from '../../../../core/policies/backlog/groups.js';
import { APPROXIMATE_COUNTS } from '../../../../core/policies/backlog/store.js';
import type { QueueRow } from '../../../../core/tasks/views/queues.js';
import { msSince } from '../../../../modules/views/why/rules/snapshot.js';
import { listQueues, pauseQueue, resumeQueue } from '../../../operations/queues.js';
import { andLimited } from '../../output/limited.js';
import { type Output, painted, table } from '../../output/output.js';
import { performs } from '../../program/performs.js';

export const queueList = performs(listQueues, async ({ output, answer: { items: rows }, client }) => {
  const nowMs = await client.instance.ports.schedules.now();
  output.result(rows, () =>
    rows.length === 0
      ? 'There are no queues: no agent has joined yet, and no tasks are waiting.'
      : queueText(rows, nowMs),
  );
});

function queueText(rows: readonly QueueRow[], nowMs: number): string[] {
  const lines = rows.flatMap(({ capability, paused, pause, agents, classes }) =>
    classes.map(({ priority, ready, is_more, limited, limited_is_more, in_broker, consumers }, i) => [
      i === 0 ? capability : '',
      priority,
      `${ready}${is_more === true ? '+' : ''}${andLimited({ limited, limited_is_more })}`,
      in_broker === null ? '-' : String(in_broker),
      consumers === null ? '-' : String(consumers),
      i === 0 ? String(agents) : '',
      i === 0 && paused ? `${painted('paused')}${pauseText(pause ?? {}, nowMs)}` : '',
    ]),
  );
  const shown = table(['capability', 'priority', 'ready', 'in broker', 'consumers', 'agents', ''], lines);
  const isMore = rows.some(({ classes }) => classes.some(({ is_more }) => is_more));
  if (isMore)
    shown.push(
      '',
      `+: there may be more, since only ${MAX_GROUPS.toLocaleString('en-US')} groups of tasks are counted`,
    );
  return rows.some((row) => row.counts_are_approximate) ? [...shown, '', APPROXIMATE_COUNTS] : shown;
}

function pauseText({ by, reason, since }: NonNullable<QueueRow['pause']>, nowMs: number): string {
  const ago = since === undefined ? '' : ` ${formatDuration(msSince(since, nowMs))} ago`;
  return `${by === undefined ? '' : ` by ${by}${ago}`}${reason === undefined ? '' : `: ${reason}`}`;
}

export const queuePause = performs(pauseQueue, ({ output, answer }) => printPause(output, answer));

export const queueResume = performs(resumeQueue, ({ output, answer }) => printPause(output, answer));

function printPause(output: Output, { capability, paused, agents }: Awaited<ReturnType<typeof pauseQueue.run>>): void {
  if (agents === 0) output.note(`No agent offers '${capability}' now. This applies to agents that join later.`);
  output.result({ capability, paused }, () =>
    paused
      ? `'${capability}' is paused: running tasks continue, no new ones start`
      : `'${capability}' is no longer paused`,
  );
}
