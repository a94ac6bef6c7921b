// What sessions need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { SessionStore } from './redis-store.js';

export interface SessionStores extends CoreStores {
  readonly sessions: SessionStore;
}

export interface SessionHost extends CoreInstance {
  readonly ports: SessionStores & ProcessPorts;
}
