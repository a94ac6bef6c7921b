// `muster approvals`: lists the tasks and session actions that are awaiting approval, or past decisions.

import { formatDuration } from '../../../../base/time/duration.js';
import { shorten } from '../../../../base/wording.js';
import { labelsText } from '../../../../core/queue/task/labels.js';
import { type PendingAction, pendingActions } from '../../../../modules/collaboration/sessions/pending.js';
import { actionText } from '../../../../modules/collaboration/sessions/rules.js';
import type { WaitingApproval } from '../../../../modules/views/tasks/contract.js';
import { listDecisions } from '../../../operations/approvals.js';
import { listWaitingApprovals } from '../../../operations/tasks.js';
import { readCount, readTenant } from '../../input/option-values.js';
import { namedTable, type Output, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';
import { collectPages } from '../../runtime/pages.js';

const MAX_LIMIT = 1000;

type Filter = Pick<Parameters<typeof listDecisions.run>[1], 'tenant' | 'label' | 'source_id'>;

export async function approvals(output: Output, _words: Args, options: Options): Promise<void> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', MAX_LIMIT);
  const filter: Filter = {
    tenant: readTenant(text(options, 'tenant')),
    label: options.label as string[] | undefined,
    source_id: text(options, 'sourceId'),
  };
  if (options.history === true) return history(output, limit, filter);
  return withStores(async (stores) => {
    const read = (max: number, from?: string) =>
      collectPages(max, (at) => listWaitingApprovals.run(stores, { ...at, cursor: at.cursor ?? from, ...filter }));
    const [{ items, next }, actions, nowMs] = await Promise.all([
      read(limit),
      Object.values(filter).every((value) => value === undefined) ? pendingActions(stores.sessions) : [],
      stores.now(),
    ]);
    // A full page has `next` even if it is the last one.
    const hasMore = actions.length > limit || (next !== undefined && (await read(1, next)).items.length > 0);
    output.redactedResult({ items, ...(actions.length > 0 && { actions: actions.slice(0, limit) }) }, (found) => {
      const tables = [
        taskLines(found.items, nowMs),
        actionLines(found.actions ?? [], nowMs),
        ...found.items.flatMap(longQuestions),
        found.items.flatMap(rejections),
      ];
      const lines = tables.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines]));
      return lines.length === 0 ? 'No tasks are awaiting approval.' : lines.slice(1);
    });
    if (hasMore) noteMore(output, limit);
  });
}

function history(output: Output, limit: number, filter: Filter): Promise<void> {
  return withStores(async (stores) => {
    const { items, next } = await collectPages(limit, (at) => listDecisions.run(stores, { ...at, ...filter }));
    output.redactedResult({ items }, ({ items }) =>
      items.length === 0
        ? 'The journal has no decisions.'
        : table(
            ['at', 'decision', 'by', 'of', 'question', 'comment'],
            items.map(({ at, outcome, by, by_label: label, name, key = '', question = key, comment = '' }) => [
              at,
              outcome,
              label === undefined ? by : `${label} (${by})`,
              name,
              shorten(question),
              shorten(comment),
            ]),
          ),
    );
    if (next !== undefined) noteMore(output, limit);
  });
}

function noteMore(output: Output, limit: number): void {
  if (!output.json)
    output.note(`There are more${limit < MAX_LIMIT ? `: --limit ${Math.min(MAX_LIMIT, limit * 2)}` : ''}`);
}

function taskLines(items: readonly WaitingApproval[], nowMs: number): string[] {
  if (items.length === 0) return [];
  return namedTable(
    ['task', 'capability', 'waits', 'approval', 'labels'],
    items.map((item) => [
      item.task,
      item.capability,
      formatDuration(nowMs - Date.parse(item.since)),
      (item.approvals.length === 0 ? [''] : item.approvals).map((key) => approvalText(key, item)).join(', '),
      labelsText(item.labels),
    ]),
    items.map(({ path }) => path),
  );
}

/** The questions that the table shortens, each in full. They are indented, so that none can pass for another task. */
function longQuestions({ task, questions = {} }: WaitingApproval): string[][] {
  return Object.entries(questions)
    .filter(([, question]) => shorten(question) !== question.replace(/\s+/g, ' ').trim())
    .map(([key, question]) => [`${task}, ${key}:`, ...question.split('\n').map((line) => `  ${line}`)]);
}

const rejections = ({ task, rejected = {} }: WaitingApproval): string[] =>
  Object.entries(rejected).map(
    ([key, why]) => `${task}, ${key}: the last approval was rejected: ${why.replace(/\s+/g, ' ')}`,
  );

function actionLines(actions: readonly PendingAction[], nowMs: number): string[] {
  if (actions.length === 0) return [];
  return table(
    ['session', 'action', 'waits', 'approval'],
    actions.map(({ session, action }) => [
      session,
      action.id,
      formatDuration(nowMs - Date.parse(action.at)),
      shorten(actionText(action)),
    ]),
  );
}

/** Such as 'ship (risk 0.4): Ship 3 files?'. An empty `key` is the approval required before the task runs. */
function approvalText(key: string, { risks = {}, questions = {} }: WaitingApproval): string {
  const [risk, question] = [risks[key], questions[key]];
  const named = risk === undefined ? key : key === '' ? `risk ${risk}` : `${key} (risk ${risk})`;
  return question === undefined ? named : `${named}: ${shorten(question)}`;
}
