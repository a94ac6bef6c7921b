// Workflows that leave every kind of data that a record holds.

import type { Client } from '../../../../src/app/client/client.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import type { ExportedWorkflow, RecordQuery, RecordSource } from '../../../../src/core/workflows/histories/record.js';
import { capability } from '../../../../src/index.js';
import { eventually } from '../../../support/eventually.js';

export const LARGE = 'x'.repeat(3000);
/** Settings with which LARGE is in the blob store. */
export const SMALL_VALUES = { MUSTER_BLOB_THRESHOLD: 2000, MUSTER_MAX_PAYLOAD: 2500 };

export const OFFERS = [
  capability('echo').handle((input) => input),
  workflow(
    'order',
    async (input, flow) => {
      const { text = 'small', end } = input as { text?: string; end?: string };
      await flow.step('note', () => text);
      await flow.context.subtask('copy', 'echo', { text });
      if (end === 'fail') throw Object.assign(new Error('out of stock'), { retryable: false });
      if (end === 'wait') await flow.event('go');
      return { text };
    },
    { version: '2' },
  ),
  workflow('other', (_, flow) => flow.event('go')),
];

export async function recordsOf(source: RecordSource, query: RecordQuery = {}): Promise<ExportedWorkflow[]> {
  const records: ExportedWorkflow[] = [];
  for await (const record of source(query)) records.push(record);
  return records;
}

export const idsOf = async (source: RecordSource, query?: RecordQuery): Promise<string[]> =>
  (await recordsOf(source, query)).map(({ id }) => id);

/** Resolves to the id once the task waits for an event or an approval, or its end is in its history. */
export async function settled(client: Client, submitted: Promise<{ readonly id: string }>): Promise<string> {
  const { id } = await submitted;
  await eventually(
    () => Promise.all([client.task(id), client.instance.ports.workflows.find(id)]),
    ([task, history]) =>
      (history?.ended !== undefined && task?.finished_at !== undefined) ||
      task?.waiting_for.some((target) => /^#(event|approval)/.test(target)) === true,
  );
  return id;
}
