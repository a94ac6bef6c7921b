// Exports an execution as a self-contained HTML file, for sharing or for incident and bug reports. The file is the
// dashboard's execution screen plus the API responses that it requests, so it needs no server or network.

import type { StoreReader } from '../../app/stores.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { redactPayload } from '../../base/telemetry/redact.js';
import { isoTime, systemClock } from '../../base/time/clock.js';
import { type OutputPage, readChunkPage, readLogPage } from '../../core/data/output/pages.js';
import { polledSource } from '../../core/data/output/polled.js';
import { withPublicErrors } from '../../core/data/output/public-errors.js';
import { readBudget } from '../../core/policies/budgets/tasks/client.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { pendingTasksOf } from '../../modules/database/outbox/state.js';
import { type DetailRequest, nextRequest, stepRequest, taskRequests } from '../../modules/views/details/requests.js';
import type { ExecutionNode } from '../../modules/views/executions/contract.js';
import { readExecution } from '../../modules/views/executions/read.js';
import { historyQuery } from '../../modules/views/history/contract.js';
import { readHistory } from '../../modules/views/history/read.js';
import { sharingReads } from '../../modules/views/why/read.js';
import { operations } from '../operations/details.js';
import { exportedPart } from './dashboard-files.js';

export interface FileLimits {
  /** The number of tasks and steps whose details are included. */
  readonly nodes: number;
  /** The size of these details, as JSON. */
  readonly bytes: number;
}

const LIMITS: FileLimits = { nodes: 2000, bytes: 50_000_000 };
/** Of the logs of one task, and of its chunks. */
const MAX_PAGES = 10;

/** `id`: a task or run. Rejects with TASK_NOT_FOUND. */
export async function runFile(stores: StoreReader, id: string, limits = LIMITS, hidesErrors = false): Promise<string> {
  const execution = await readExecution(stores, id);
  if (execution === undefined) throw TaskNotFound(id);
  const savedAt = isoTime(await stores.now());
  const responses = new Responses(sharingReads(stores), limits.bytes);
  for (const node of byImportance(execution.nodes, id).slice(0, limits.nodes))
    await responses.addNode(node, !hidesErrors);
  // The file is meant to be shared.
  const answers = redactPayload({
    [`/api/v1/tasks/${encodeURIComponent(id)}/execution`]: execution,
    [`/api/v1/history?id=${encodeURIComponent(id)}`]: await readHistory(
      stores,
      historyQuery.parse({ id: execution.root }),
    ),
    [`/api/v1/budgets/${encodeURIComponent(execution.root)}`]: await unlessGone(readBudget(stores, execution.root)),
    ...responses.byPath,
  }) as Saved['answers'];
  return html({ run: id, savedAt, answers: hidesErrors ? withPublicErrors(answers) : answers });
}

/** The requested task, the causes of failures, the other failures, and then the rest in order. */
function byImportance(nodes: readonly ExecutionNode[], wanted: string): ExecutionNode[] {
  const rank = ({ id, error }: ExecutionNode): number => (id === wanted ? 0 : error?.origin ? 1 : error ? 2 : 3);
  return nodes.filter(({ state }) => state !== 'expired').sort((a, b) => rank(a) - rank(b));
}

/** Retention may delete a task or its output during the export. */
const unlessGone = <T>(read: Promise<T>): Promise<T | undefined> =>
  read.catch((error) => {
    if (error instanceof MusterError && (error.status === 404 || error.status === 410)) return undefined;
    throw error;
  });

/** Collects the responses that the panel requests, until they reach a size. */
class Responses {
  readonly byPath: Record<string, unknown> = {};
  readonly #stores: StoreReader;
  #bytesLeft: number;

  constructor(stores: StoreReader, bytes: number) {
    this.#stores = stores;
    this.#bytesLeft = bytes;
  }

  async addNode({ id, task = id, step }: ExecutionNode, hasLogs: boolean): Promise<void> {
    const { details, logs, chunks } = taskRequests(task);
    if (step !== undefined) await this.#add(stepRequest(task, step));
    if (details.path in this.byPath) return;
    await this.#add(details);
    await Promise.all([hasLogs && this.#addPages(logs), this.#addPages(chunks)]);
  }

  async #addPages(first: DetailRequest): Promise<void> {
    for (let count = 0, request = first; count < MAX_PAGES; count++) {
      const page = (await this.#add(request)) as OutputPage<unknown> | undefined;
      if (page?.more !== true) return;
      request = nextRequest(first, page.next!);
    }
  }

  async #add(request: DetailRequest): Promise<unknown> {
    if (this.#bytesLeft <= 0) return undefined;
    const response = await unlessGone(this.#respond(request));
    this.#bytesLeft -= Buffer.byteLength(JSON.stringify(response ?? null));
    if (this.#bytesLeft >= 0) this.byPath[request.path] = response;
    return response;
  }

  /** The operations for output need a client, and the CLI exports without RabbitMQ. */
  #respond({ operation, input }: DetailRequest): Promise<unknown> {
    const query = operations.find(({ id }) => id === operation);
    if (query !== undefined) return query.run(this.#stores, input as never);
    const { task_id: id, ...page } = input as { task_id: string; limit: number };
    const read = operation === 'listLogs' ? readLogPage : readChunkPage;
    return read(polledSource(this.#stores, systemClock, pendingTasksOf(this.#stores)), id, page);
  }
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
