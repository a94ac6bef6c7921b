// `muster queue list|pause|resume`: shows the waiting tasks of each capability, and pauses capabilities.

import { formatDuration } from '../../../../base/time/duration.js';
import { MAX_GROUPS } from '../../../../core/policies/backlog/groups.js';
import { APPROXIMATE_COUNTS } from '../../../../core/policies/backlog/store.js';
import type { QueueRow } from '../../../../core/tasks/views/queues.js';
import { msSince } from '../../../../modules/views/why/rules/snapshot.js';
import { checked } from '../../../operations/operation.js';
import { listQueues, pauseQueue, resumeQueue } from '../../../operations/queues.js';
import { readName } from '../../input/option-values.js';
import { andLimited } from '../../output/limited.js';
import { type Output, painted, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { cliCaller, invoke } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { WHOLE_LIST } from '../../runtime/pages.js';

export async function queueList(output: Output): Promise<void> {
  return withClient(async (client) => {
    const listed = listQueues.run(cliCaller(client), WHOLE_LIST);
    const [{ items: rows }, nowMs] = await Promise.all([listed, client.instance.ports.schedules.now()]);
    output.result(rows, () =>
      rows.length === 0
        ? 'There are no queues: no agent has joined yet, and no tasks are waiting.'
        : queueText(rows, nowMs),
    );
  });
}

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

export async function queuePause(output: Output, [word = '']: Args, options: Options): Promise<void> {
  const typed = { capability: readName(word, 'The capability'), reason: text(options, 'reason') };
  printPause(output, await invoke(pauseQueue, checked(pauseQueue, typed, 'The input')));
}

export async function queueResume(output: Output, [word = '']: Args): Promise<void> {
  printPause(output, await invoke(resumeQueue, { capability: readName(word, 'The capability') }));
}

function printPause(output: Output, { capability, paused, agents }: Awaited<ReturnType<typeof pauseQueue.run>>): void {
  if (agents === 0) output.note(`No agent offers '${capability}' now. This applies to agents that join later.`);
  output.result({ capability, paused }, () =>
    paused
      ? `'${capability}' is paused: running tasks continue, no new ones start`
      : `'${capability}' is no longer paused`,
  );
}
