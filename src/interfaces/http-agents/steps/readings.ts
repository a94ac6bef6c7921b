// Stores what the schemas of an HTTP agent have made of stored values. Only the agent understands these readings.
import { digestOf } from '../../../base/json/digest.js';
import type { Json } from '../../../base/json/value.js';
import { LeaseLost } from '../../../core/queue/task/errors.js';
import { readingEffect } from '../../../core/worker/readings/input.js';
import type { History } from '../../../core/workflows/engine/history.js';
import { encodeNote } from '../../../core/workflows/histories/notes.js';
import type { OnceRequest, OnceResponse, TurnRequest, TurnResponse } from './contract.js';
import type { RemoteHost } from './host.js';

/** Call it before the steps of the turn begin. A request may be repeated. */
export async function recordReadings(history: History, { readings = {} }: TurnRequest): Promise<void> {
  const stored = history.progress.code.readings;
  const added = Object.entries(readings).filter(([key, reading]) => digestOf(stored.get(key)) !== digestOf(reading));
  if (added.length > 0) await history.append([encodeNote('readings', Object.fromEntries(added))]);
}

export function readingsIn({ progress }: History): Pick<TurnResponse, 'readings'> {
  const { readings } = progress.code;
  return readings.size === 0 ? {} : { readings: Object.fromEntries(readings) as Record<string, Json> };
}

/** Looks up or stores the reading of a plain handler's input. Rejects with LEASE_LOST. */
export async function handlerReading({ id, token, client }: RemoteHost, request: OnceRequest): Promise<OnceResponse> {
  const { key, output } = request;
  const json = output === undefined ? undefined : JSON.stringify(output);
  const answer = await client.instance.ports.tasks.once(id, token, readingEffect(key), json);
  if (answer.outcome === 'stale') throw LeaseLost(id);
  return { output: answer.outcome === 'kept' ? JSON.parse(answer.result) : output };
}
