// Submits a task for a delivery, at most once. A delivery can be 25 times as large as a message, so a large input goes
// straight to the blob store: an ordinary submission would copy it several times.

import { hash } from 'node:crypto';
import { MusterError } from '../../../base/errors/muster-error.js';
import { exceeds, stringify } from '../../../base/json/encode.js';
import { oweStored } from '../../../core/queue/replies/owe.js';
import { runIdOfKey } from '../../../core/queue/submit/prepare.js';
import type { Submitted } from '../../../core/queue/submit/single.js';
import type { Origin } from '../../../core/queue/task/origin.js';
import { submitTask } from '../../../core/tasks/client.js';
import type { SingleTaskSpec } from '../../../core/tasks/contract.js';
import { WorkTooLarge } from './errors.js';
import type { TriggerHost, TriggerReader } from './ports.js';

const callerOf = (trigger: string): string => `trigger ${trigger}`;

/** The id of the task that submitOnce() stores under this key. */
export const idOfKey = (trigger: string, key: string): string => runIdOfKey(key, callerOf(trigger));

export async function submitOnce(
  instance: TriggerHost,
  trigger: string,
  key: string,
  task: SingleTaskSpec,
  origin: Origin,
): Promise<Submitted> {
  const spec = await withLargeInputMoved(instance, idOfKey(trigger, key), task);
  try {
    return await submitTask(instance, spec, { ...origin, caller: callerOf(trigger) }, { idempotencyKey: key });
  } catch (error) {
    if (error instanceof MusterError && error.code === 'WORK_ERASED')
      return { id: idOfKey(trigger, key), deduplicated: false };
    // An earlier try stored the task but no receipt, and the trigger has changed since.
    if (!(error instanceof MusterError) || error.code !== 'IDEMPOTENCY_CONFLICT') throw error;
    const id = String(error.details?.id ?? idOfKey(trigger, key));
    if (origin.reply !== undefined)
      await oweStored(instance.ports.tasks, instance.backup, { ...task, id }, origin.reply);
    return { id, deduplicated: false };
  }
}

async function withLargeInputMoved(instance: TriggerHost, id: string, task: SingleTaskSpec) {
  const json = await largeJsonOf(instance, task.parameters, task.unique?.debounce_ms !== undefined);
  if (json === undefined) return task;
  const parameters_blob = { ...(await instance.values.put(id, json)), digest: hash('sha256', json, 'base64url') };
  return { ...task, parameters: null, parameters_blob };
}

/** The JSON of an input that needs the blob store. Rejects with PAYLOAD_TOO_LARGE if it cannot be stored there. */
export async function largeJsonOf(
  { config, values }: Pick<TriggerReader, 'config' | 'values'>,
  input: unknown,
  isDebounced: boolean,
): Promise<string | undefined> {
  const json = stringify(input ?? {}, 'The input');
  if (!exceeds(json, config.MUSTER_MAX_PAYLOAD)) return undefined;
  const limit = isDebounced ? config.MUSTER_MAX_PAYLOAD : await values.maxBytes();
  if (exceeds(json, limit)) throw WorkTooLarge(Buffer.byteLength(json), limit);
  return json;
}
