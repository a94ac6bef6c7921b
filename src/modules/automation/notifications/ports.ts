// What notifications need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { OverviewStore } from '../../views/overview/store.js';
import type { NotificationStore } from './redis-store.js';

export interface NotificationStores extends CoreStores {
  readonly notifications: NotificationStore;
  readonly sessions: SessionStore;
  readonly overviews: OverviewStore;
}

export interface NotificationHost extends CoreInstance {
  readonly ports: NotificationStores & ProcessPorts;
}
