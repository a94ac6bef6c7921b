// What tenants and their export and erasure need from the process. app/ supplies it.

import type { NamesOf } from '../../../base/redis/keys.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { modelKeys } from '../../../integrations/ai/models/keys.js';
import type { ConversationStore } from '../../../integrations/chat/conversations/store.js';
import type { GraphStore } from '../../../integrations/langgraph/graphs/store.js';
import type { autonomyKeys } from '../../automation/autonomy/keys.js';
import type { riskKeys } from '../../automation/autonomy/risk/keys.js';
import type { NotificationStore } from '../../automation/notifications/redis-store.js';
import type { triggerKeys } from '../../automation/triggers/keys.js';
import type { TriggerStore } from '../../automation/triggers/redis-store.js';
import type { sessionKeys } from '../../collaboration/sessions/keys.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { threadKeys } from '../../collaboration/threads/keys.js';
import type { ThreadStore } from '../../collaboration/threads/redis-store.js';
import type { voteKeys } from '../../collaboration/votes/keys.js';
import type { VoteStore } from '../../collaboration/votes/redis-store.js';
import type { archiveKeys } from '../../storage/archive/keys.js';
import type { Archive } from '../../storage/archive/store.js';
import type { OverviewStore } from '../../views/overview/store.js';
import type { throughputKeys } from '../../views/throughput/keys.js';
import type { ThroughputStore } from '../../views/throughput/redis-store.js';
import type { erasureKeys } from './data/keys.js';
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

export type TenantKeys = CoreKeys &
  NamesOf<
    typeof erasureKeys &
      typeof archiveKeys &
      typeof autonomyKeys &
      typeof modelKeys &
      typeof riskKeys &
      typeof sessionKeys &
      typeof threadKeys &
      typeof throughputKeys &
      typeof triggerKeys &
      typeof voteKeys
  >;
