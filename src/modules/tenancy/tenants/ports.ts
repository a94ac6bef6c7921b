// What tenants and their export and erasure need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { ConversationStore } from '../../../integrations/chat/conversations/store.js';
import type { GraphStore } from '../../../integrations/langgraph/graphs/store.js';
import type { NotificationStore } from '../../automation/notifications/redis-store.js';
import type { TriggerStore } from '../../automation/triggers/redis-store.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { ThreadStore } from '../../collaboration/threads/redis-store.js';
import type { VoteStore } from '../../collaboration/votes/redis-store.js';
import type { Archive } from '../../storage/archive/archive.js';
import type { OverviewStore } from '../../views/overview/store.js';
import type { ThroughputStore } from '../../views/throughput/redis-store.js';
import type { TenantData } from './data/redis-store.js';

export interface TenantStores extends CoreStores {
  readonly tenantData?: readonly TenantData[];
  readonly archives?: readonly Archive[];
  readonly conversations: ConversationStore;
  readonly graphs: GraphStore;
  readonly notifications: NotificationStore;
  readonly overviews: OverviewStore;
  readonly sessions: SessionStore;
  readonly threads: ThreadStore;
  readonly throughput: ThroughputStore;
  readonly triggers: TriggerStore;
  readonly votes: VoteStore;
}

export interface TenantHost extends CoreInstance {
  readonly ports: TenantStores & ProcessPorts;
}
