// The export of workflows as an NDJSON stream.
import { z } from 'zod';
import { MusterError } from '../../../base/errors/muster-error.js';
import { name, taskId } from '../../../base/names.js';
import { flag, many, tenantFilter } from '../../../base/paging.js';
import { redactText } from '../../../base/telemetry/redact.js';
import { projectionFor } from '../../../core/data/output/projections.js';
import { PHASES } from '../../../core/workflows/histories/contract.js';
import { type ExportLine, exportLines } from '../../../core/workflows/histories/export-lines.js';
import { redactRecord, redactSurvey } from '../../../core/workflows/histories/redact-record.js';
import { storedRecords } from '../../../core/workflows/histories/stored-records.js';
import { NDJSON_TYPE } from '../body-parsers.js';
import { ndjsonStream } from '../ndjson-stream.js';
import { route } from '../route.js';

export const exportWorkflows = route({
  method: 'GET',
  // Not below /workflows/, where 'export' is a valid id.
  path: '/api/v1/workflow-export',
  id: 'exportWorkflows',
  tag: 'workflows',
  summary: 'Export workflows with their histories, newest first, one JSON document per line',
  description:
    "The last line has the kind 'end'. A viewer receives no secrets, and a record in which one was replaced has `redacted: true`.",
  role: 'viewer',
  // storedRecords() applies the scope to each workflow and subtask.
  scope: {
    refuses: ({ tenant }, { tenants }) =>
      tenant === undefined || (tenants?.includes(tenant) ?? true)
        ? undefined
        : `these credentials are not for the tenant '${tenant}'`,
  },
  query: z.strictObject({
    type: many(name).meta({ description: 'Only workflows of these types.' }),
    phase: many(z.enum(PHASES)).meta({ description: 'Only workflows in these phases.' }),
    id: many(taskId).meta({ description: 'Only the workflows with these ids.' }),
    tenant: tenantFilter,
    last: z.coerce.number().int().min(1).optional().meta({ description: 'Only this many of the newest.' }),
    subtasks: flag.meta({ description: "false: omit the inputs of the workflows' subtasks." }),
  }),
  responses: {
    200: { description: 'The workflows. A response without an end line is incomplete.', content: NDJSON_TYPE },
  },
  async handle({ client: { instance }, principal, query: { type, phase, id, ...rest }, signal }) {
    const { ports, config } = instance;
    const source = storedRecords(ports, { config, scope: principal.scope, signal });
    const { redacts } = projectionFor(principal);
    const body = ndjsonStream(principal, async (write) => {
      try {
        for await (const line of exportLines(source, { ...rest, types: type, phases: phase, ids: id }, ports.clock))
          await write(redacts ? await redactLine(line) : line);
      } catch (error) {
        if (!(error instanceof MusterError)) throw error;
        // The status has been sent, and an aborted connection would not give the cause.
        await write({ error: { code: error.code, message: redactText(error.message) } });
      }
    });
    return { status: 200, body };
  },
});

async function redactLine(line: ExportLine): Promise<ExportLine> {
  if (!('kind' in line)) return redactRecord(line);
  return line.kind === 'end' && line.survey !== undefined ? { ...line, survey: redactSurvey(line.survey) } : line;
}
