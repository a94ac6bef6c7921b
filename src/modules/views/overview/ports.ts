// What the status of a fleet needs from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores, Reading } from '../../../core/stores.js';
import type { StoredRule } from '../../automation/notifications/contract.js';
import type { TriggerStore } from '../../automation/triggers/redis-store.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { VoteStore } from '../../collaboration/votes/redis-store.js';
import type { ThroughputStore } from '../throughput/redis-store.js';
import type { OverviewStore } from './store.js';

type CoreArchive = NonNullable<CoreStores['archives']>[number];

export interface OverviewStores extends CoreStores {
  readonly overviews: OverviewStore;
  readonly sessions: SessionStore;
  readonly throughput: ThroughputStore;
  readonly triggers: TriggerStore;
  readonly votes: VoteStore;
  readonly archives?: readonly (CoreArchive & { overdue(toleratedMs: number): Promise<number> })[];
  readonly notifications: { list(): Promise<readonly StoredRule[]> };
}

export interface OverviewHost extends CoreInstance {
  readonly ports: OverviewStores & ProcessPorts;
  /** The checks that have found a problem. */
  failedChecks: readonly string[];
}

export interface OverviewReader extends OverviewStores, Reading {}
