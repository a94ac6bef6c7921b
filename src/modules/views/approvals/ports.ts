// What the approvals inbox needs from the process. app/ supplies it.

import type { Journal } from '../../../core/journal/store.js';
import type { Reading, TaskStore } from '../../../core/stores.js';
import type { SessionStore } from '../../collaboration/sessions/store.js';
import type { OverviewStore } from '../overview/store.js';

export interface InboxStores {
  readonly tasks: TaskStore;
  readonly sessions: SessionStore;
  readonly overviews: OverviewStore;
  readonly journal: Journal;
}

export interface InboxReader extends InboxStores, Reading {}
