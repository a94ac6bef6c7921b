// `muster history`: prints what has happened to some work, day by day in local time, and what is still open.
import { TASK_ID_PATTERN } from '../../../../base/names.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { pendingTasksOf } from '../../../../modules/database/outbox/state.js';
import type { History, HistoryEvent } from '../../../../modules/views/history/contract.js';
import { openText, totalText } from '../../../../modules/views/history/text.js';
import { showHistory } from '../../../operations/history.js';
import { checked } from '../../../operations/operation.js';
import { readPastTime } from '../../input/option-values.js';
import { type Output, paint } from '../../output/output.js';
import { type Args, type Options, optional } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';

const MAX_NAME_WIDTH = 40;

export async function history(output: Output, [id]: Args, options: Options): Promise<void> {
  const { label, tenant, limit } = options;
  return withStores(async (stores) => {
    const nowMs = await stores.now();
    const since = optional(options, 'since', (typed, flag) => readPastTime(typed, flag, nowMs).toISOString());
    const query = checked(showHistory, { id, label, since, tenant, limit }, 'The history');
    if (id !== undefined && TASK_ID_PATTERN.test(id)) await pendingTasksOf(stores).awaitAll([id]);
    const found = await showHistory.run(stores, query);
    output.redactedResult(found, (shown) =>
      shown.events.length === 0 && !shown.truncated ? 'No work has these labels.' : historyText(shown),
    );
    if (found.truncated) output.note('Some tasks or events are omitted. Raise --limit, or name a single task.');
    if (id !== undefined) return;
    const kept = formatDuration((await stores.retention.policy()).tasksMs);
    output.note(`Work that finished more than ${kept} ago may have expired; MUSTER_RETENTION_MS sets that period.`);
  });
}

export function historyText(shown: History): string[] {
  const { events, open } = shown;
  const width = Math.min(MAX_NAME_WIDTH, Math.max(0, ...events.map(({ name }) => name.length)));
  const day = new Intl.DateTimeFormat('en-GB', { dateStyle: 'full' });
  const time = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
  const line = (event: HistoryEvent): string =>
    `${paint.dim(time.format(new Date(event.at)))}  ${fitted(event.name, width)}  ${painted(event)}`;
  const days = Map.groupBy(events, ({ at }) => day.format(new Date(at)));
  return [
    ...[...days].flatMap(([date, some]) => [
      `${paint.bold(date)} ${paint.dim(`(${day.resolvedOptions().timeZone})`)}`,
      ...some.map(line),
      '',
    ]),
    `${totalText(shown)}. ${open.length === 0 ? openText(shown) : paint.bold(openText(shown))}`,
    ...open.map(
      ({ id, sentence, hint = '' }) => `  ${id}: ${sentence}${sentence.includes(hint) ? '' : ` Next: ${hint}`}`,
    ),
  ];
}

/** Shortens the middle, because the end of a path names the step. */
function fitted(name: string, width: number): string {
  if (name.length <= width) return name.padEnd(width);
  const head = Math.floor(width / 3);
  return `${name.slice(0, head)}…${name.slice(head + 1 - width)}`.toWellFormed();
}

function painted({ kind, by, text }: HistoryEvent): string {
  if (by !== undefined) return paint.cyan(text);
  if (kind === 'died' || kind === 'rejected') return paint.red(text);
  return kind === 'failed' ? paint.yellow(text) : text;
}
