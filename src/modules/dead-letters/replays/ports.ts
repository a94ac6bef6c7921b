// What background replays need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { PendingWork, WorkKind } from '../../../core/pending-work.js';
import type { CoreStores } from '../../../core/stores.js';
import type { ReplayStore } from './redis-store.js';

export interface ReplayStores extends CoreStores {
  readonly replays: ReplayStore;
  /** @internal */
  readonly pendingWork?: PendingWork<WorkKind | 'replays'> | undefined;
}

export interface ReplayHost extends CoreInstance {
  readonly ports: ReplayStores & ProcessPorts;
}
