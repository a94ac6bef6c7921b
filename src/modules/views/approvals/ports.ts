// What the approvals inbox needs from the process. app/ supplies it.

import type { CoreStores, Reading } from '../../../core/stores.js';
import type { SessionStore } from '../../collaboration/sessions/redis-store.js';
import type { OverviewStore } from '../overview/store.js';

export interface InboxStores extends CoreStores {
  readonly sessions: SessionStore;
  readonly overviews: OverviewStore;
}

export interface InboxReader extends InboxStores, Reading {}
