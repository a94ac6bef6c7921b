// What triggers need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores, Reading } from '../../../core/stores.js';
import type { ErasureStores } from '../../tenancy/tenants/erased.js';
import type { ThroughputStore } from '../../views/throughput/redis-store.js';
import type { TriggerStore } from './redis-store.js';

export interface TriggerStores extends CoreStores {
  readonly triggers: TriggerStore;
  readonly throughput: ThroughputStore;
  readonly tenantData?: ErasureStores['tenantData'];
}

export interface TriggerHost extends CoreInstance {
  readonly ports: TriggerStores & ProcessPorts;
}

export interface TriggerReader extends TriggerStores, Reading {}
