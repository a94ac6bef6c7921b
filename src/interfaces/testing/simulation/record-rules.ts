// Builds the history entries for limits, schedules and circuit breakers from the model rather than from responses.

import type { BreakerStore } from '../../../core/queue/breakers/store.js';
import type { Command } from '../../../core/queue/tasks/memory/machine.js';
import type { TaskModel } from '../../../core/queue/tasks/memory/model.js';
import type { Entry, EntryOf } from './history.js';

type Unsigned<E> = E extends unknown ? Omit<E, 'at' | 'by'> : never;
export type RuleEntry = Unsigned<EntryOf<'limit'> | EntryOf<'scheduled'>>;

/** The entry for a command. undefined: it changed no limit and no schedule. */
export function ruleEntryOf(command: Command, result: unknown, model: TaskModel): RuleEntry | undefined {
  switch (command.do) {
    case 'setLimit':
    case 'clearLimit':
      return limitSeen(model, command.key);
    case 'putSchedule':
      return result === 'stored' ? scheduleSeen(model, command.spec.name, 'put') : undefined;
    case 'changeSchedule':
      return result === true ? scheduleSeen(model, command.name, command.change) : undefined;
    case 'fireSchedule': {
      const { outcome } = result as { outcome: string };
      if (outcome === 'stale' || outcome === 'waits' || outcome === 'overlaps') return undefined;
      return { ...scheduleSeen(model, command.step.name, outcome), moment: command.step.moment };
    }
    default:
      return undefined;
  }
}

function limitSeen(model: TaskModel, key: string): RuleEntry {
  const most = model.limits.get(key)?.definition?.concurrency;
  return { what: 'limit', key, ...(most === undefined ? {} : { most }) };
}

function scheduleSeen(model: TaskModel, name: string, outcome: string): Unsigned<EntryOf<'scheduled'>> {
  const record = model.schedules.get(name);
  const { spec, nextAt, queuedAt, fired = 0, skipped = 0 } = record ?? {};
  return {
    what: 'scheduled',
    name,
    outcome,
    fired,
    skipped,
    queued: queuedAt !== undefined,
    ...(spec?.every_ms === undefined ? {} : { everyMs: spec.every_ms }),
    ...(nextAt === undefined ? {} : { nextAt }),
  };
}

/** A breaker store that also records the start and end of probes. */
export function recordedBreakers(store: BreakerStore, record: (entry: Unsigned<Entry>) => void): BreakerStore {
  const probe: BreakerStore['probe'] = async (breaker, holder, leaseMs) => {
    const result = await store.probe(breaker, holder, leaseMs);
    if (result.outcome === 'granted') record({ what: 'probe', breaker, holder, leaseMs });
    return result;
  };
  const probed: BreakerStore['probed'] = async (breaker, holder, result, more) => {
    record({ what: 'probed', breaker, holder });
    return store.probed(breaker, holder, result, more);
  };
  return new Proxy(store, {
    get(target, name) {
      if (name === 'probe') return probe;
      if (name === 'probed') return probed;
      const value = target[name as keyof BreakerStore] as unknown;
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
