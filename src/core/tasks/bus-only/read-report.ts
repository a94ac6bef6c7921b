// Decodes the reports of bus-only agents.

import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { isRecord } from '../../../base/is-record.js';
import { decompressed, MAX_BODY_BYTES } from '../../../base/json/body.js';
import { salvageFields } from '../../../base/json/parse.js';
import { validate } from '../../../base/validation/validate.js';
import { REPORT_ALIASES, translate } from '../../../base/wire/requests.js';
import type { Fields } from '../../../base/wire/values.js';
import { misnamedIn, parseBody } from '../../queue/deliver/read-message.js';
import { isStartRequest, type Report, report as reportSchema, type StartRequest, startRequest } from './contract.js';
import { type UnaskedStart, unaskedStart } from './release-0.6/unasked-start.js';

/** Unknown fields are allowed, unless they are among these names for a known one. */
const SYNONYMS = {
  output: ['result', 'results', 'value', 'returnvalue', 'response'],
  error: ['exception'],
  holding: ['held'],
} as const;

/** Throws MALFORMED or INVALID_INPUT. */
export function readReport(message: IncomingMessage): Report | StartRequest | UnaskedStart {
  const body = parseBody(message);
  if (!isRecord(body)) return validate(reportSchema, body, 'The report');
  // The type may be in the AMQP property only.
  const type = body.type ?? message.type;
  const typed: Fields = { ...body, type };
  if (isStartRequest(typed)) return validate(startRequest, translate({}, startRequest, typed), 'The report');
  if (type === 'task.started')
    return body.task_id == null
      ? validate(startRequest, typed, 'The report')
      : validate(unaskedStart, translate(REPORT_ALIASES, unaskedStart, typed), 'The report');
  const schema = reportSchema.options.find(({ shape }) => shape.type.value === type);
  const report = validate(reportSchema, schema ? translate(REPORT_ALIASES, schema, typed) : typed, 'The report');
  const misnamed = misnamedIn(report, new Set(Object.keys(schema!.shape)), SYNONYMS);
  if (misnamed !== undefined) throw InvalidInput('The report', misnamed);
  return report;
}

/**
 * The failure that takes the place of a refused final report, so that its attempt ends. Undefined if the message is no
 * final report, or does not name its task and agent.
 */
export function failureInPlaceOf(message: IncomingMessage, refusal: unknown): Report | undefined {
  const fields = salvageFields(decompressed(message, MAX_BODY_BYTES).body.toString());
  const type = fields.get('type') ?? message.type ?? message.routingKey;
  if (type !== 'task.completed' && type !== 'task.skipped' && type !== 'task.failed') return undefined;
  const { code, message: why } = errorRecord(refusal);
  return reportSchema.safeParse({
    type: 'task.failed',
    task_id: fields.get('task_id'),
    agent_id: fields.get('agent_id'),
    attempt: Number(fields.get('attempt')) || undefined,
    error: { code, message: `The agent's ${type} was refused. ${why}` },
    // After task.completed the work is done, and a retry would repeat it.
    retryable: type === 'task.failed' && String(fields.get('retryable')) !== 'false',
  }).data;
}
