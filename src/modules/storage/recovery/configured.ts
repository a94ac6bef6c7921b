// Makes the reads of configuration wait for the first stage of a recovery.

import { overlay } from '../../../base/overlay.js';
import type { KeyStore } from '../../../core/access/store.js';
import type { Recovery } from '../../../core/ports/recovery/store.js';
import type { Kind } from '../configuration/store.js';
import { savingKeys } from '../configuration/stores.js';
import type { Coordinator } from './coordinator.js';
import type { RecoveryStores } from './ports.js';
import { restoringTenants } from './tenant-budgets.js';

type Method = (...args: unknown[]) => Promise<unknown>;

/** These methods of `store`, each waiting for `before`. */
export function waiting<Store>(before: () => Promise<unknown>, store: Store, names: (keyof Store)[]): Partial<Store> {
  const methods = names.map((name) => [
    name,
    (...args: unknown[]) => before().then(() => (store[name] as Method)(...args)),
  ]);
  return Object.fromEntries(methods);
}

const after = <Store extends object>(before: () => Promise<unknown>, store: Store, ...names: (keyof Store)[]): Store =>
  overlay(store, waiting(before, store, names));

/**
 * Also compares the kind at its first use in this process. No check shows a backup that was imported into a running Redis
 * while all of Muster was stopped. A known loss rejects, whereas an outage of PostgreSQL alone must not.
 */
function requiring(kind: Kind, { configuration }: RecoveryStores, recovery: Recovery): () => Promise<unknown> {
  let compared: Promise<unknown> | undefined;
  return () => {
    compared ??= Promise.allSettled([configuration!.restore([kind])]);
    return compared.then(() => recovery.configured());
  };
}

const guardedKeys = (keys: KeyStore, stores: RecoveryStores, recovery: Recovery): KeyStore =>
  after(requiring('key', stores, recovery), keys, 'find', 'list');

/** A read that admits a caller or starts work fails while the configuration cannot be restored. The others continue. */
export function withConfiguredReads<All extends RecoveryStores>(
  stores: All,
  recovery: Coordinator,
  report: (problem: string) => void,
): All {
  const required = requiring('schedule', stores, recovery);
  const ifPossible = () => recovery.configuredIfPossible();
  return {
    ...stores,
    apiKeys: guardedKeys(stores.apiKeys, stores, recovery),
    budgets: restoringTenants(stores, recovery, report),
    schedules: after(required, after(ifPossible, stores.schedules, 'find', 'list'), 'due'),
    agents: after(ifPossible, stores.agents, 'paused', 'pauses'),
    breakers: after(ifPossible, stores.breakers, 'list'),
    limits: after(ifPossible, stores.limits, 'find', 'list'),
    notifications: after(ifPossible, stores.notifications, 'find', 'list'),
    releases: after(ifPossible, stores.releases, 'all'),
    retention: after(ifPossible, stores.retention, 'policy'),
    risks: after(ifPossible, stores.risks, 'rule', 'rules'),
    routing: after(ifPossible, stores.routing, 'modes'),
    tasks: after(ifPossible, stores.tasks, 'caps', 'capStates'),
    tenants: after(ifPossible, stores.tenants, 'find', 'list'),
    triggers: after(ifPossible, stores.triggers, 'find', 'list'),
  };
}

/** For servers that read API keys on a connection of their own. */
export function durableKeys(keys: KeyStore, stores: RecoveryStores): KeyStore {
  const { configuration, recovery } = stores;
  return recovery === undefined ? keys : guardedKeys(savingKeys(keys, configuration), stores, recovery);
}
