// Connects the stores of the features to the configuration in PostgreSQL: their reads verify it first, and their changes
// are saved before they resolve.

import { overlay } from '../../base/overlay.js';
import type { KeyStore } from '../access/store.js';
import type { StoredRule } from '../notifications/contract.js';
import type { Stores } from '../stores.js';
import type { TaskStore } from '../tasks/store.js';
import type { StoredTrigger } from '../triggers/store.js';
import { Configuration, type ConfigurationDeps } from './configuration.js';
import { CONTROLS, type Kind } from './kinds.js';
import { restoringTenants } from './tenant-budgets.js';

type Method = (...args: unknown[]) => Promise<unknown>;

/** These methods of `store`, each of which first waits for `before` if that returns a promise. */
function after<Store extends object>(
  before: () => Promise<void> | undefined,
  store: Store,
  names: readonly (keyof Store)[],
): Partial<Store> {
  const methods = names.map((name) => {
    const call: Method = (...args) => (store[name] as Method)(...args);
    return [name, (...args: unknown[]) => before()?.then(() => call(...args)) ?? call(...args)];
  });
  return Object.fromEntries(methods);
}

const isTrue = (answer: boolean): boolean => answer;

/** Managers also swap triggers and rules, to record their status. That is saved later, and never prevails. */
const settingOf = (stored: StoredTrigger | StoredRule | undefined): string =>
  JSON.stringify([stored?.spec, stored?.setAt, (stored as StoredTrigger | undefined)?.stoppedAt]);

export function withConfiguration(stores: Stores, deps: ConfigurationDeps): Stores {
  const configuration = new Configuration({ ...deps, onRestored: stores.copyGates });
  const { agents, breakers, limits, notifications, risks, routing, schedules, tenants, triggers } = stores;
  const change = configuration.change.bind(configuration);
  const reading = <Store extends object>(kinds: readonly Kind[], store: Store, ...names: (keyof Store)[]) =>
    after(() => configuration.verify(kinds), store, names);
  return {
    ...stores,
    configuration,
    tasks: guardedTasks(stores, configuration, deps),
    apiKeys: keysWithConfiguration(stores.apiKeys, configuration),
    agents: overlay(agents, {
      ...reading(['pause'], agents, 'paused', 'pauses'),
      setPaused: (name, ...rest) => change('pause', name, () => agents.setPaused(name, ...rest)),
    }),
    budgets: restoringTenants(stores, configuration, deps),
    breakers: overlay(breakers, {
      ...reading(['breaker'], breakers, 'list'),
      open: (name, order) => change('breaker', name, () => breakers.open(name, order)),
      close: (name, order) => change('breaker', name, () => breakers.close(name, order)),
    }),
    limits: overlay(limits, {
      ...reading(['limit', 'limit-pause'], limits, 'find', 'list'),
      set: (key, definition) => change('limit', key, () => limits.set(key, definition)),
      clear: (key) => change('limit', key, () => limits.clear(key), isTrue),
      pause: (key, ms) => change('limit-pause', key, () => limits.pause(key, ms)),
      resume: (key) => change('limit-pause', key, () => limits.resume(key), isTrue),
    }),
    notifications: overlay(notifications, {
      ...reading(['notification'], notifications, 'find', 'list'),
      swap(name, from, to, marks) {
        const swap = () => notifications.swap(name, from, to, marks);
        return settingOf(from) === settingOf(to) ? swap() : change('notification', name, swap, isTrue);
      },
    }),
    risks: overlay(risks, {
      ...reading(['risk-rule'], risks, 'rule', 'rules'),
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
      ...reading(['routing-mode'], routing, 'modes'),
      setMode: (name, mode) => change('routing-mode', name, () => routing.setMode(name, mode)),
    }),
    schedules: overlay(schedules, {
      ...reading(['schedule'], schedules, 'find', 'list'),
      ...after(() => configuration.verify(['schedule'], { strict: true }), schedules, ['due']),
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
    tenants: overlay(tenants, {
      ...reading(['tenant'], tenants, 'find', 'list'),
      swap: (name, from, to) => change('tenant', name, () => tenants.swap(name, from, to), isTrue),
    }),
    triggers: overlay(triggers, {
      ...reading(['trigger'], triggers, 'find', 'list'),
      swap(name, from, to) {
        const swap = () => triggers.swap(name, from, to);
        return settingOf(from) === settingOf(to) ? swap() : change('trigger', name, swap, isTrue);
      },
    }),
  };
}

/**
 * No task starts before its pauses and limits are back. In an emptied Redis, tasks start only after an agent has claimed
 * them or advertised its slots. A restored Redis also has the slots of its backup, but it breaks the connection.
 */
function guardedTasks({ tasks, partitions }: Stores, configuration: Configuration, { redis }: ConfigurationDeps) {
  // The other partitions continue while the first, which has the configuration, is unavailable.
  const isCutOff = (): boolean => partitions !== undefined && redis.status !== 'ready';
  let claiming: Promise<void> | undefined;
  const beforeClaim = (): Promise<void> | undefined => {
    if (isCutOff()) return undefined;
    claiming ??= configuration.verify(CONTROLS, { strict: true }).finally(() => {
      claiming = undefined;
    });
    return claiming;
  };
  let wasDisconnected = false;
  let reconnecting: Promise<void> | undefined;
  redis.on('close', () => {
    wasDisconnected = true;
  });
  const beforeAssigning = (): Promise<void> | undefined => {
    if (!wasDisconnected || isCutOff()) return undefined;
    reconnecting ??= configuration
      .verify(CONTROLS)
      .then(() => {
        wasDisconnected = false;
      })
      .finally(() => {
        reconnecting = undefined;
      });
    return reconnecting;
  };
  return overlay<TaskStore>(tasks, {
    ...after(beforeClaim, tasks, ['claim', 'setOpenings']),
    ...after(beforeAssigning, tasks, ['submit', 'submitRun', 'settle', 'release']),
  });
}

/** Also for the API and the CLI, which read API keys on connections of their own. */
export function keysWithConfiguration(keys: KeyStore, configuration: Stores['configuration']): KeyStore {
  if (!(configuration instanceof Configuration)) return keys;
  return overlay(keys, {
    ...after(() => configuration.verify(['key'], { strict: true }), keys, ['find', 'list']),
    replace: (before, next) => configuration.change('key', next.id, () => keys.replace(before, next), isTrue),
  });
}
