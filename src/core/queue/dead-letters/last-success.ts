// Records the agent, version and schema of each capability's last completed task, for comparison with dead letters.
// Writes are throttled: the first success is written immediately, and the last one of the following second at the end
// of that second.

import { inBackground, listener, type Service } from '../../../base/async/service.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { parametersSchema } from '../../registry/short-schema.js';
import type { DeadLetterStore, Success } from './store.js';

const EVERY_MS = 1000;

type Completion = Pick<Success, 'capability' | 'agent' | 'at'>;

export interface SuccessDeps {
  readonly emitter: Emitter;
  readonly ports: { readonly letters: DeadLetterStore; readonly clock: Clock };
}

/** Digest of an input schema, to compare versions of it. */
export function schemaDigest(schema: unknown): string {
  // The registry stores the full form of a schema, so expand the short form first.
  const spelled = parametersSchema((schema ?? {}) as Record<string, unknown>, 'parameters');
  return digestOf(spelled.ok ? spelled.schema : {});
}

/** `runsOn`: the version of an agent, and the schema it registered for a capability. */
export function recordSuccesses(
  { emitter, ports: { letters, clock } }: SuccessDeps,
  runsOn: (capability: string, agent: string) => { readonly version: string | undefined; readonly schema: unknown },
): Cancel {
  /** For each capability written in this interval, its latest success since that write. */
  const recent = new Map<string, Completion | undefined>();
  let cancelTimer: Cancel | undefined;
  const write = ({ capability, agent, at }: Completion): void => {
    const { version, schema } = runsOn(capability, agent);
    const success = { capability, at, agent, schema: schemaDigest(schema), version };
    // If this write is lost, the next one replaces it.
    inBackground(emitter, 'successes', letters.recordSuccess(success));
  };
  const flush = (): void => {
    cancelTimer?.();
    cancelTimer = undefined;
    const latest = [...recent.values()];
    recent.clear();
    for (const completion of latest) if (completion !== undefined) write(completion);
  };
  const off = emitter.on(
    function successes(record) {
      if (record.event !== 'task.completed' || record.undoes !== undefined) return;
      const isFirst = !recent.has(record.capability);
      recent.set(record.capability, isFirst ? undefined : record);
      cancelTimer ??= clock.after(EVERY_MS, flush);
      if (isFirst) write(record);
    },
    (event) => event === 'task.completed',
  );
  return () => {
    off();
    flush();
  };
}

/**
 * Records the successes of agents that connect only to RabbitMQ or only over HTTP. Runs on managers, which receive
 * those results.
 */
export function successRecorder(instance: CoreInstance): Service {
  const runsOn = (capability: string, agent: string) => {
    const schema = instance.registry.offered(agent, capability)?.parameters;
    return { version: instance.registry.get(agent)?.version, schema };
  };
  return listener(() => recordSuccesses(instance, runsOn));
}
