// Validates approval data against the handler's schema, so that the approver sees a mistake immediately.

import { InvalidInput, PayloadTooLarge } from '../../../base/errors/errors.js';
import { checkJson, stringify } from '../../../base/json/encode.js';
import { compileSchema } from '../../../base/json/schema.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { ApprovalAnswer } from '../../queue/task/store-types.js';
import type { EffectStore } from '../effects/store.js';
import { REQUESTED, SCHEMA } from '../rules/approvals.js';
import { readEffects } from './questions.js';

const WHAT = 'The data of the approval';

/**
 * Throws INVALID_INPUT or PAYLOAD_TOO_LARGE. The handler validates the data again, because its request may change in
 * the meantime.
 */
export async function checkApprovalData(
  tasks: EffectStore & TaskLookup,
  id: string,
  { key, data }: Pick<ApprovalAnswer, 'key' | 'data'>,
  maxBytes: number,
): Promise<void> {
  checkJson(data, WHAT);
  const text = data === undefined ? undefined : stringify(data, WHAT);
  if (text !== undefined && Buffer.byteLength(text) > maxBytes)
    throw PayloadTooLarge(WHAT, Buffer.byteLength(text), maxBytes);
  const read = (keys: readonly string[]) => readEffects(tasks, id, keys);
  const requested = async (): Promise<string[]> =>
    (JSON.parse((await read([REQUESTED]))[0] ?? '[]') as [string][]).map(([name]) => name);
  // A replayed task may need an approval to start, and still list those that its handler had requested.
  if (key === undefined && (await tasks.find(id))?.status === 'blocked') return;
  const keys = key === undefined ? await requested() : [key];
  for (const [i, schema] of (await read(keys.map((name) => SCHEMA + name))).entries()) {
    if (schema === undefined) continue;
    const { isOptional, json } = JSON.parse(schema) as { isOptional: boolean; json: object };
    if (text === undefined && isOptional) continue;
    const jsonSchema = JSON.stringify(json);
    if (text === undefined)
      throw InvalidInput(
        WHAT,
        `approval '${keys[i]}' needs data (--data) that matches this JSON Schema: ${jsonSchema}`,
      );
    const problems = compileSchema(jsonSchema)(JSON.parse(text));
    if (problems.length > 0) throw InvalidInput(`${WHAT} '${keys[i]}'`, problems.join('; '));
  }
}
