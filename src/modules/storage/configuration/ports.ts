// What the stored configuration needs from the process. app/ supplies it.

import type { NamesOf } from '../../../base/redis/keys.js';
import type { Clock } from '../../../base/time/clock.js';
import type { KeyStore } from '../../../core/access/store.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { Emitter } from '../../../core/emitter.js';
import type { BreakerStore } from '../../../core/policies/breakers/store.js';
import type { LimitStore } from '../../../core/policies/limits/store.js';
import type { ReleaseStore } from '../../../core/policies/releases/store.js';
import type { RetentionStore } from '../../../core/ports/retention/store.js';
import type { TenantStore } from '../../../core/ports/tenants/store.js';
import type { AgentStore } from '../../../core/registry/store.js';
import type { ScheduleStore } from '../../../core/schedules/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { riskKeys } from '../../automation/autonomy/risk/keys.js';
import type { RiskStore } from '../../automation/autonomy/risk/store.js';
import type { routingKeys } from '../../automation/autonomy/routing/keys.js';
import type { RoutingStore } from '../../automation/autonomy/routing/store.js';
import type { notificationKeys } from '../../automation/notifications/keys.js';
import type { NotificationStore } from '../../automation/notifications/store.js';
import type { triggerKeys } from '../../automation/triggers/keys.js';
import type { TriggerStore } from '../../automation/triggers/store.js';
import type { configurationKeys } from './keys.js';
import type { ConfigurationStore } from './store.js';

export interface ConfigurationStores {
  readonly configuration?: ConfigurationStore;
  readonly copyGates?: () => Promise<void>;
  readonly apiKeys: KeyStore;
  readonly agents: AgentStore;
  readonly breakers: BreakerStore;
  readonly limits: LimitStore;
  readonly notifications: NotificationStore;
  readonly releases: ReleaseStore;
  readonly retention: RetentionStore;
  readonly risks: RiskStore;
  readonly routing: RoutingStore;
  readonly schedules: ScheduleStore;
  readonly tasks: TaskStore;
  readonly tenants: TenantStore;
  readonly triggers: TriggerStore;
}

export interface ConfigurationHost {
  readonly ports: ConfigurationStores & { readonly clock: Clock };
  readonly emitter: Emitter;
}

export type ConfigurationKeys = CoreKeys &
  NamesOf<
    typeof configurationKeys & typeof notificationKeys & typeof riskKeys & typeof routingKeys & typeof triggerKeys
  >;
