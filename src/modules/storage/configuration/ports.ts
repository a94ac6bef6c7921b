// What the stored configuration needs from the process. app/ supplies it.

import type { NamesOf } from '../../../base/redis/keys.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { riskKeys } from '../../automation/autonomy/risk/keys.js';
import type { RiskStore } from '../../automation/autonomy/risk/redis-store.js';
import type { routingKeys } from '../../automation/autonomy/routing/keys.js';
import type { RoutingStore } from '../../automation/autonomy/routing/redis-store.js';
import type { notificationKeys } from '../../automation/notifications/keys.js';
import type { NotificationStore } from '../../automation/notifications/redis-store.js';
import type { triggerKeys } from '../../automation/triggers/keys.js';
import type { TriggerStore } from '../../automation/triggers/redis-store.js';
import type { configurationKeys } from './keys.js';
import type { ConfigurationStore } from './store.js';

export interface ConfigurationStores extends CoreStores {
  readonly configuration?: ConfigurationStore;
  readonly copyGates?: () => Promise<void>;
  readonly notifications: NotificationStore;
  readonly risks: RiskStore;
  readonly routing: RoutingStore;
  readonly triggers: TriggerStore;
}

export interface ConfigurationHost extends CoreInstance {
  readonly ports: ConfigurationStores & ProcessPorts;
}

export type ConfigurationKeys = CoreKeys &
  NamesOf<
    typeof configurationKeys & typeof notificationKeys & typeof riskKeys & typeof routingKeys & typeof triggerKeys
  >;
