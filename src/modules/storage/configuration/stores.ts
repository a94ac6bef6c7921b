// Connects the stores of the features to the configuration in PostgreSQL: their changes are saved before they resolve.

import { overlay } from '../../../base/overlay.js';
import type { KeyStore } from '../../../core/access/store.js';
import type { StoredRule } from '../../automation/notifications/contract.js';
import type { StoredTrigger } from '../../automation/triggers/store.js';
import { Configuration, type ConfigurationDeps } from './configuration.js';
import type { ConfigurationStores } from './ports.js';

const isTrue = (answer: boolean): boolean => answer;

/**
 * The part of a trigger or rule that an operator sets. Managers also swap these records, but only to update their status.
 * Such a swap does not count as a change: it is saved later, and cannot override a setting in PostgreSQL.
 */
const settingOf = (stored: StoredTrigger | StoredRule | undefined): string =>
  JSON.stringify([stored?.spec, stored?.setAt, (stored as StoredTrigger | undefined)?.stoppedAt]);

export function withConfiguration<All extends ConfigurationStores>(stores: All, deps: ConfigurationDeps): All {
  const configuration = new Configuration({ ...deps, onRestored: stores.copyGates });
  const { agents, breakers, limits, notifications, releases, risks, routing, schedules, tenants, triggers } = stores;
  const change = configuration.change.bind(configuration);
  return {
    ...stores,
    configuration,
    apiKeys: savingKeys(stores.apiKeys, configuration),
    agents: overlay(agents, {
      setPaused: (name, ...rest) => change('pause', name, () => agents.setPaused(name, ...rest)),
    }),
    breakers: overlay(breakers, {
      open: (name, order) => change('breaker', name, () => breakers.open(name, order)),
      close: (name, order) => change('breaker', name, () => breakers.close(name, order)),
    }),
    limits: overlay(limits, {
      set: (key, definition) => change('limit', key, () => limits.set(key, definition)),
      clear: (key) => change('limit', key, () => limits.clear(key), isTrue),
      pause: (key, ms) => change('limit-pause', key, () => limits.pause(key, ms)),
      resume: (key) => change('limit-pause', key, () => limits.resume(key), isTrue),
    }),
    notifications: overlay(notifications, {
      swap(name, from, to, marks) {
        const swap = () => notifications.swap(name, from, to, marks);
        return settingOf(from) === settingOf(to) ? swap() : change('notification', name, swap, isTrue);
      },
    }),
    releases: overlay(releases, {
      promote: (name, ...rest) => change('release', name, () => releases.promote(name, ...rest)),
      remove: (name) => change('release', name, () => releases.remove(name), isTrue),
    }),
    retention: overlay(stores.retention, {
      save: (period, ms) => change('retention', period, () => stores.retention.save(period, ms)),
    }),
    risks: overlay(risks, {
      async change(step) {
        const isDone = await risks.change(step);
        // A failed or wrong approval lowers the threshold.
        if (isDone && step.rule.to?.threshold !== step.rule.from?.threshold)
          await configuration.saveProgress('risk-rule', step.capability);
        return isDone;
      },
      set: (name, rule) =>
        change(
          'risk-rule',
          name,
          () => risks.set(name, rule),
          (existed) => existed || rule !== undefined,
        ),
    }),
    routing: overlay(routing, {
      setMode: (name, mode) => change('routing-mode', name, () => routing.setMode(name, mode)),
    }),
    schedules: overlay(schedules, {
      put: (spec, ...rest) =>
        change(
          'schedule',
          spec.name,
          () => schedules.put(spec, ...rest),
          (outcome) => outcome === 'stored',
        ),
      remove: (name) => change('schedule', name, () => schedules.remove(name), isTrue),
      pause: (name) => change('schedule', name, () => schedules.pause(name), isTrue),
      resume: (name, nextAt) => change('schedule', name, () => schedules.resume(name, nextAt), isTrue),
      async fire(step, ...rest) {
        const answer = await schedules.fire(step, ...rest);
        // Before the caller dispatches the task, so that an occurrence that has run is never due again.
        if (answer.outcome !== 'stale' && answer.outcome !== 'waits')
          await configuration.saveProgress('schedule', step.name);
        return answer;
      },
    }),
    tasks: overlay(stores.tasks, {
      setCap: (name, max) => change('cap', name, () => stores.tasks.setCap(name, max)),
    }),
    tenants: overlay(tenants, {
      swap: (name, from, to) => change('tenant', name, () => tenants.swap(name, from, to), isTrue),
    }),
    triggers: overlay(triggers, {
      swap(name, from, to) {
        const swap = () => triggers.swap(name, from, to);
        return settingOf(from) === settingOf(to) ? swap() : change('trigger', name, swap, isTrue);
      },
    }),
  };
}

export function savingKeys(keys: KeyStore, configuration: ConfigurationStores['configuration']): KeyStore {
  if (!(configuration instanceof Configuration)) return keys;
  return overlay(keys, {
    replace: (before, next) => configuration.change('key', next.id, () => keys.replace(before, next), isTrue),
  });
}
