// The API posts the response to a request from memory, after it has accepted the request with 202.
//
// Invariant: before the 202, the callback is stored as a delayed task, and the API holds a lease on that task. The API
// cancels the task when the receiver has accepted the callback. If the lease ends first, the task becomes a dead letter.
// Managers do not post it, because they lack the signing secret, and a request may run only once.
import { z } from 'zod';
import { repeat, reportFailure, type Service } from '../../base/async/service.js';
import type { Json } from '../../base/json/value.js';
import type { CoreInstance } from '../instance.js';
import { CallbackUndelivered } from '../messaging/requests/errors.js';
import { CALLBACK_CAPABILITY } from '../ports/reserved-names.js';
import { failedWith, type SettleDeps } from '../queue/attempt/settle.js';
import { needQueues } from '../queue/deliver/agent-queues.js';
import { withInputLoaded } from '../queue/task/large-input.js';
import type { Origin } from '../queue/task/origin.js';
import { submitTask } from './client.js';
import { ManagerWorker } from './on-behalf/manager-worker.js';

const LOOP = 'owed callbacks';
const leaseOf = (task: string): string => `callback.${task}`;
const RETRY = { max_rate_limited: 10_000 };

export interface OwedCallback {
  /** `failure`: why the receiver has not accepted the callback, and its body if that is known. Never rejects. */
  end(failure?: { readonly problem: string; readonly response?: object | undefined }): Promise<void>;
}

/** `about`: what the dead letter shows. Rejects if it cannot be stored. */
export async function oweCallback(
  instance: CoreInstance,
  about: object,
  { traceparent, tenant, untrusted }: Pick<Origin, 'traceparent' | 'tenant' | 'untrusted'>,
): Promise<OwedCallback> {
  const { ports, config, emitter, taskCommands } = instance;
  const leaseMs = config.MUSTER_LEASE_MS;
  const spec = { capability: CALLBACK_CAPABILITY, parameters: about as Json, tenant, retry: RETRY };
  const origin = { traceparent, untrusted };
  await needQueues({ ...ports, prefix: config.MUSTER_PREFIX }, [CALLBACK_CAPABILITY]);
  const { id } = await submitTask(instance, { ...spec, delay_ms: leaseMs }, origin, {});
  const renew = async (): Promise<void> => void (await ports.subscriptions.lead(leaseOf(id), 'api', leaseMs));
  const renewal = repeat(LOOP, renew, { clock: ports.clock, emitter, everyMs: leaseMs / 3, startsWithWait: true });
  await renewal.start();
  return {
    async end(failure) {
      try {
        const parameters = { ...about, ...failure } as Json;
        if (failure !== undefined) await submitTask(instance, { ...spec, parameters }, origin, { isAccepted: true });
        await taskCommands.cancel(id, {
          note: failure === undefined ? 'The callback was delivered.' : 'The callback failed.',
        });
      } catch (error) {
        // The first task becomes the dead letter.
        reportFailure(emitter, LOOP, error);
      }
      await renewal.stop();
    },
  };
}

const failure = z.object({ problem: z.string() });

export function owedCallbackWorker(instance: CoreInstance, settling: SettleDeps): Service {
  const { ports, config, values } = instance;
  return new ManagerWorker(instance, settling, {
    loop: LOOP,
    capability: CALLBACK_CAPABILITY,
    prefetch: 16,
    isNeeded: () => ports.agents.hasQueues(CALLBACK_CAPABILITY),
    async run({ grant, message }) {
      const { parameters } = await withInputLoaded(values, grant.id, message);
      // The lease is granted unless the API still holds it.
      if (await ports.subscriptions.lead(leaseOf(grant.id), 'manager', 1)) {
        const problem = failure.safeParse(parameters).data?.problem ?? 'the API stopped before delivery';
        return failedWith(CallbackUndelivered(problem), { retryable: false });
      }
      const advice = { retryable: true, rateLimited: true, retryAfterMs: config.MUSTER_LEASE_MS };
      return failedWith(CallbackUndelivered('it is still pending'), advice);
    },
  });
}
