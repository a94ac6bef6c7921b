// What votes need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { PendingWork, WorkKind } from '../../../core/pending-work.js';
import type { CoreStores } from '../../../core/stores.js';
import type { VoteStore } from './redis-store.js';

export interface VoteStores extends CoreStores {
  readonly votes: VoteStore;
  /** @internal */
  readonly pendingWork?: PendingWork<WorkKind | 'votes'> | undefined;
}

export interface VoteHost extends CoreInstance {
  readonly ports: VoteStores & ProcessPorts;
}
