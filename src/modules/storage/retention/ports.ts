// What retention needs from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { GraphStore } from '../../../integrations/langgraph/graphs/store.js';
import type { SyncStore } from '../../collaboration/coordination/redis-store.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { ThreadStore } from '../../collaboration/threads/redis-store.js';
import type { VoteStore } from '../../collaboration/votes/redis-store.js';
import type { Archive } from '../archive/archive.js';

export interface RetentionStores extends CoreStores {
  readonly archives?: readonly Archive[];
  readonly graphs: GraphStore;
  readonly sessions: SessionStore;
  readonly syncs: SyncStore;
  readonly threads: ThreadStore;
  readonly votes: VoteStore;
}

export interface RetentionHost extends CoreInstance {
  readonly ports: RetentionStores & ProcessPorts;
}
