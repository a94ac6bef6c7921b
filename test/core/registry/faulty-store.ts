// An AgentStore that can simulate an outage: every call then rejects as if Redis were unreachable.
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import type { AgentStore } from '../../../src/core/registry/store.js';

const READING: readonly (keyof AgentStore)[] = ['find', 'all', 'managers', 'paused', 'onChange', 'nextPollMs'];

export interface Faults {
  readonly store: AgentStore;
  away: boolean;
  /** The store responds but rejects writes. */
  readOnly: boolean;
  readonly calls: string[];
}

export function faulty(store: AgentStore): Faults {
  const faults = { away: false, readOnly: false, calls: [] as string[] };
  const wrapped = new Proxy(store, {
    get(target, name: keyof AgentStore) {
      return async (...args: unknown[]) => {
        faults.calls.push(name);
        if (faults.away || (faults.readOnly && !READING.includes(name))) throw StoreUnavailable('the test says so');
        return (target[name] as (...args: unknown[]) => unknown).apply(target, args);
      };
    },
  });
  return Object.assign(faults, { store: wrapped });
}

/** Flushes pending work: the promises of an embedded server settle without time passing. */
export async function settled(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
}
