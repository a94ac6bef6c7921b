// Exports a run as a self-contained HTML file, for sharing or for incident and bug reports. The file is the dashboard
// plus the API responses that its run screen requests, so it needs no server or network.

import type { Page } from '../base/paging.js';
import { redactPayload } from '../base/telemetry/redact.js';
import { isoTime } from '../base/time/clock.js';
import type { StoreReader } from '../features/stores.js';
import type { Run } from '../features/tasks/contract.js';
import type { RunSummary, Waterfall, WaterfallRow } from '../features/tasks/views/contract.js';
import { MAX_SHOWN_BYTES } from '../features/values/rules.js';
import type { WorkflowState, WorkflowStep } from '../features/workflows/contract.js';
import { operations as runOperations } from '../operations/runs.js';
import { operations as taskOperations } from '../operations/tasks.js';
import { operations as threadOperations } from '../operations/threads.js';
import { operations as workflowOperations } from '../operations/workflows.js';
import { exportedPart } from './dashboard-files.js';

/** The dashboard's page size. It shows larger runs grouped by capability. */
const ROWS_PER_PAGE = 300;
/** The number of tasks whose input, result and errors are included. Dead tasks come first. */
const MAX_TASKS = 1000;
const MAX_BYTES = 50_000_000;

/** Calls an operation by its id. */
type Query = (id: string, given: object) => Promise<unknown>;

/** Rejects with TASK_NOT_FOUND. */
export async function runFile(stores: StoreReader, run: string): Promise<string> {
  const queries = [...taskOperations, ...runOperations, ...threadOperations, ...workflowOperations].flatMap((each) =>
    each.needs === 'stores' ? [each] : [],
  );
  // Redact secrets, because the file is meant to be shared.
  const runQuery: Query = (id, given) =>
    queries
      .find((query) => query.id === id)!
      .run(stores, given as never)
      .then(redactPayload);
  return html({ run, savedAt: isoTime(await stores.now()), answers: await responsesOf(runQuery, run) });
}

/** The API responses, keyed by the path that the dashboard requests. */
async function responsesOf(runQuery: Query, run: string): Promise<Readonly<Record<string, unknown>>> {
  const path = `/api/v1/runs/${encodeURIComponent(run)}`;
  const record = (await runQuery('showRun', { run_id: run })) as Run;
  const answers: Record<string, unknown> = {
    [path]: record,
    [`/api/v1/tasks/${encodeURIComponent(run)}/why`]: await runQuery('whyTask', { task_id: run }),
  };
  const rows: WaterfallRow[] = [];
  const filters: (string | undefined)[] = [];
  if (record.total <= ROWS_PER_PAGE) filters.push(undefined);
  else {
    const summary = (await runQuery('showRunSummary', { run_id: run })) as RunSummary;
    answers[`${path}/summary`] = summary;
    filters.push(...summary.capabilities.map(({ capability }) => capability));
  }
  for (const capability of filters) {
    const filter = capability === undefined ? '' : `&capability=${encodeURIComponent(capability)}`;
    const found: WaterfallRow[] = [];
    let cursor: string | undefined;
    do {
      const page = (await runQuery('showWaterfall', {
        run_id: run,
        limit: ROWS_PER_PAGE,
        capability,
        cursor,
      })) as Waterfall;
      const from = cursor === undefined ? '' : `&cursor=${encodeURIComponent(cursor)}`;
      answers[`${path}/waterfall?limit=${ROWS_PER_PAGE}${filter}${from}`] = page;
      found.push(...page.rows);
      cursor = page.next;
    } while (cursor !== undefined && found.length < ROWS_PER_PAGE);
    rows.push(...found);
  }
  rows.sort((a, b) => Number(b.status === 'dead') - Number(a.status === 'dead'));
  let bytes = 0;
  for (const { id } of rows.slice(0, MAX_TASKS)) {
    const [task, why, workflow, threads] = await Promise.all([
      runQuery('showTask', { task_id: id, max_bytes: MAX_SHOWN_BYTES }),
      runQuery('whyTask', { task_id: id }),
      stepsOf(runQuery, id),
      runQuery('listThreads', { task: id, limit: 5 }) as Promise<{
        readonly items: readonly { readonly id: string }[];
      }>,
    ]);
    bytes += JSON.stringify([task, workflow]).length;
    if (bytes > MAX_BYTES) break;
    const taskPath = `/api/v1/tasks/${encodeURIComponent(id)}`;
    answers[`${taskPath}?max_bytes=${MAX_SHOWN_BYTES}`] = task;
    answers[`${taskPath}/why`] = why;
    Object.assign(answers, workflow);
    answers[`/api/v1/collaboration/threads?task=${encodeURIComponent(id)}&limit=5`] = threads;
    for (const thread of threads.items)
      answers[`/api/v1/collaboration/threads/${thread.id}/messages?limit=100`] = await runQuery('listMessages', {
        id: thread.id,
        limit: 100,
      });
  }
  return answers;
}

/** The dashboard's page size for workflow steps. It requests the last page first. */
const STEPS_PER_PAGE = 200;

/** The responses that identify a task as a workflow and list its last steps. */
async function stepsOf(runQuery: Query, id: string): Promise<Readonly<Record<string, unknown>>> {
  const found = (await runQuery('listWorkflows', { id, limit: 1 })) as Page<WorkflowState>;
  const answers: Record<string, unknown> = { [`/api/v1/workflows?id=${encodeURIComponent(id)}`]: found };
  if (found.items.length === 0) return answers;
  const after = Math.max(0, found.items[0]!.steps - STEPS_PER_PAGE);
  const path = `/api/v1/workflows/${encodeURIComponent(id)}/steps?limit=${STEPS_PER_PAGE}&after=${after}`;
  for (let cursor: string | undefined = ''; cursor !== undefined; ) {
    const given = { workflow_id: id, limit: STEPS_PER_PAGE, after, ...(cursor !== '' && { cursor }) };
    const page = (await runQuery('listWorkflowSteps', given)) as Page<WorkflowStep>;
    answers[cursor === '' ? path : `${path}&cursor=${encodeURIComponent(cursor)}`] = page;
    cursor = page.next;
  }
  return answers;
}

interface Saved {
  readonly run: string;
  readonly savedAt: string;
  readonly answers: Readonly<Record<string, unknown>>;
}

function html(saved: Saved): string {
  // A tag in user content must not close the script element.
  const data = JSON.stringify(saved).replaceAll('<', '\\u003c');
  const script = exportedPart('js').replaceAll('</script', '<\\/script');
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="content-security-policy" content="default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:">
<title>${saved.run} · Muster</title>
<style>${exportedPart('css').replace(/@font-face ?{[^}]*}/g, '')}</style>
<script type="application/json" id="saved">${data}</script>
<body></body>
<script type="module">${script}</script>
</html>
`;
}
