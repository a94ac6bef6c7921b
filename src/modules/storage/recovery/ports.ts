// What a recovery needs from the process. app/ supplies it.

import type { NamesOf } from '../../../base/redis/keys.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { RiskStore } from '../../automation/autonomy/risk/redis-store.js';
import type { RoutingStore } from '../../automation/autonomy/routing/redis-store.js';
import type { NotificationStore } from '../../automation/notifications/redis-store.js';
import type { TriggerStore } from '../../automation/triggers/redis-store.js';
import type { Archive } from '../archive/store.js';
import type { ConfigurationStore } from '../configuration/store.js';
import type { recoveryKeys } from './keys.js';

export interface RecoveryStores extends CoreStores {
  readonly archives?: readonly Archive[];
  readonly configuration?: ConfigurationStore;
  readonly copyGates?: () => Promise<void>;
  readonly notifications: NotificationStore;
  readonly risks: RiskStore;
  readonly routing: RoutingStore;
  readonly triggers: TriggerStore;
}

export interface RecoveryHost extends CoreInstance {
  readonly ports: RecoveryStores & ProcessPorts;
}

export type RecoveryKeys = CoreKeys & NamesOf<typeof recoveryKeys>;
