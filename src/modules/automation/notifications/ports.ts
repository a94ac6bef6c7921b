// What notifications need from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { OverviewStore } from '../../views/overview/store.js';
import type { NotificationStore } from './redis-store.js';

export interface NotificationHost extends CoreInstance {
  readonly ports: CorePorts & {
    readonly notifications: NotificationStore;
    readonly sessions: SessionStore;
    readonly overviews: OverviewStore;
  };
}
