// What partitions need from the process. app/ supplies it.

import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { BreakerStore } from '../../../core/policies/breakers/store.js';
import type { ReleaseStore } from '../../../core/policies/releases/store.js';
import type { AgentStore } from '../../../core/registry/store.js';
import type { Partitioning, TaskStore } from '../../../core/stores.js';

export interface PartitionStores {
  readonly partitions?: Partitioning;
  readonly copyGates?: () => Promise<void>;
  readonly agents: AgentStore;
  readonly breakers: BreakerStore;
  readonly releases: ReleaseStore;
  readonly tasks: TaskStore;
}

export interface PartitionHost {
  readonly ports: PartitionStores & { readonly clock: Clock };
  readonly emitter: Emitter;
}
