// The route that exports a run as an HTML file.

import { z } from 'zod';
import { scopedReader } from '../../../app/scoped-reader.js';
import { storeReader } from '../../../app/stores.js';
import { runId } from '../../../base/names.js';
import { projectionFor } from '../../../core/data/output/projections.js';
import { ofRun } from '../../operations/scoping.js';
import { type Route, route } from '../route.js';
import { runFile } from '../run-file.js';

export const exportRun: Route = route({
  method: 'GET',
  path: '/api/v1/runs/{run_id}/export',
  id: 'exportRun',
  tag: 'runs',
  scope: ofRun('tree'),
  summary: 'Export a run as a self-contained HTML file',
  description:
    'The file shows the timeline and graph of the whole tree. It has the inputs, results, errors, logs and output of up to 2,000 tasks and steps, or 50 MB, failures first.',
  role: 'viewer',
  params: z.strictObject({ run_id: runId }),
  responses: { 200: { description: 'The file.', content: 'text/html; charset=utf-8' } },
  errors: ['TASK_NOT_FOUND'],
  async handle({ params, client, principal }) {
    const headers = {
      'content-disposition': `attachment; filename="${params.run_id}.html"`,
      'content-security-policy': 'sandbox',
    };
    const stores = scopedReader(storeReader(client.instance), principal);
    return {
      status: 200,
      body: await runFile(stores, params.run_id, undefined, projectionFor(principal).hidesErrors),
      headers,
    };
  },
});
