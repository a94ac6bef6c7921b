// What automatic approvals and routing need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { PendingWork, WorkKind } from '../../../core/pending-work.js';
import type { CoreStores } from '../../../core/stores.js';
import type { AutonomyStore } from './redis-store.js';
import type { RiskStore } from './risk/redis-store.js';
import type { RoutingStore } from './routing/redis-store.js';

export interface AutonomyStores extends CoreStores {
  readonly autonomy: AutonomyStore;
  readonly risks: RiskStore;
  readonly routing: RoutingStore;
  /** @internal */
  readonly pendingWork?: PendingWork<WorkKind | 'risks'> | undefined;
}

export interface AutonomyHost extends CoreInstance {
  readonly ports: AutonomyStores & ProcessPorts;
}
