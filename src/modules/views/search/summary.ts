// Summarizes the input of a task in one line, so that the rows of a list differ. Pure functions.

import { isRecord } from '../../../base/is-record.js';
import { redactPayload } from '../../../base/telemetry/redact.js';
import { shorten } from '../../../base/wording.js';
import type { Labels } from '../../../core/tasks/contract.js';

const MAX_FIELDS = 6;

/** The user's last message if the input has one, or else its first fields that no label repeats. */
export function summaryOf(input: unknown, labels: Labels = {}): string | undefined {
  const message = [input, ...Object.values(isRecord(input) ? input : {})].flat().findLast(isOfUser);
  const said = message && textOf(message.parts ?? message.content);
  return shorten(said ? textOf(redactPayload(said)) : fieldsText(input, labels)) || undefined;
}

const isOfUser = (value: unknown): value is Record<string, unknown> => isRecord(value) && value.role === 'user';

function textOf(content: unknown): string {
  if (Array.isArray(content))
    return content
      .map((part) => textOf(isRecord(part) ? part.text : ''))
      .join(' ')
      .trim();
  return typeof content === 'string' ? content : '';
}

/** Redacted before it is joined and cut, since a secret is recognized by its field or by its whole text. */
function fieldsText(input: unknown, labels: Labels): string {
  const valueText = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
  if (!isRecord(input)) return input == null ? '' : valueText(redactPayload(input));
  const own = Object.entries(input).filter(([name, value]) => labels[name] !== value);
  const fields = redactPayload(Object.fromEntries(own.slice(0, MAX_FIELDS))) as object;
  return Object.entries(fields)
    .map(([name, value]) => `${name}: ${valueText(value)}`)
    .join(' · ');
}
