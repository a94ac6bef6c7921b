// context.once() and context.handOff() for HTTP agents. Both are recorded among the effects of the task.
import type { Json } from '../../../base/json/value.js';
import { readHandoffId } from '../../../core/ports/handoffs/contract.js';
import { LeaseLost } from '../../../core/queue/task/errors.js';
import { failureKey, readFailures, recordOf, withdrawalKey } from '../../../core/worker/attempt/call-records.js';
import { requestHandOff } from '../../../core/workflows/engine/hand-off.js';
import type { HandOffOptions } from '../../../core/workflows/engine/step-options.js';
import { TaskView } from '../../../core/workflows/engine/task-view.js';
import type { HandOffResponse, OnceRequest, OnceResponse } from './contract.js';
import { type HostRequest, RemoteHost } from './host.js';
import { handlerReading } from './readings.js';

/** Ends a lookup at the point where an SDK agent would run the effect. */
class NotRecorded extends Error {}

/**
 * Rejects with LEASE_LOST, with BUDGET_SPENT, or with NOT_SUPPORTED if the task has too many effects or the result is
 * too large.
 */
export async function once(from: HostRequest, request: OnceRequest): Promise<OnceResponse> {
  const { key, output, is_alone: isAlone } = request;
  const host = await RemoteHost.open(from);
  host.isResident = request.resident === true;
  if (request.is_reading) return handlerReading(host, request);
  const { tasks } = host.client.instance.ports;
  // An SDK agent could not read these errors, so it has other records.
  const record = recordOf('remote once', key);
  if (request.failure !== undefined) {
    const { number, error = null } = request.failure;
    const name = error === null ? withdrawalKey(record, number) : failureKey(record, number);
    if ((await tasks.once(host.id, host.token, name, JSON.stringify(error ?? true))).outcome === 'stale')
      throw LeaseLost(host.id);
    return {};
  }
  const act = (idempotencyKey: string): Json => {
    if (output === undefined) throw new NotRecorded(idempotencyKey);
    return output;
  };
  try {
    return { output: (await host.effects.once<unknown>(key, act)) as Json };
  } catch (error) {
    if (!(error instanceof NotRecorded)) throw error;
    // Effects that are running would be repeated after a suspension.
    const stop = await (isAlone ? host.budget?.beforeWork() : host.budget?.obstacleToWork());
    if (stop instanceof Error) throw stop;
    return host.serve(async () => {
      if (stop !== undefined && stop !== 'ask') throw host.suspend(host.forWait(stop));
      const failures = host.attempt === 1 ? [] : await readFailures<Json>(tasks, host.id, record);
      return { idempotency_key: error.message, ...(failures.length > 0 && { failures }) };
    });
  }
}

/**
 * Resolves to the refusal, or ends the attempt. `call`: counts the calls for this receiver in the attempt, from 1.
 * Rejects with LEASE_LOST.
 */
export async function handOff(
  from: HostRequest,
  to: string,
  options: HandOffOptions,
  { call, resident }: { readonly call: number; readonly resident?: boolean | undefined },
): Promise<HandOffResponse> {
  const host = await RemoteHost.open(from);
  host.isResident = resident === true;
  return host.serve(async () => {
    const last = (await host.client.handoffs.list(host.id)).at(-1);
    // The process that recorded this handoff was lost before it could end the attempt.
    if (last?.status === 'accepted' && last.from === host.agent && last.requested_at > host.task.started_at!)
      throw host.suspend({ kind: 'suspended', for: [`#handoff:${readHandoffId(last.id)!.number}`] });
    const { now } = await new TaskView(host).observe();
    const answer = await requestHandOff(host, to, options, now, () => call);
    if (!('target' in answer)) return { by: answer.by, reason: answer.reason };
    const { target, until } = answer;
    const end = { kind: 'suspended', for: [target] } as const;
    throw host.suspend(until === undefined ? end : host.forWait({ ...end, afterMs: until - now }));
  });
}
