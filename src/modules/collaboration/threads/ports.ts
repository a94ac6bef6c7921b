// What threads need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { ThreadStore } from './redis-store.js';

export interface ThreadStores extends CoreStores {
  readonly threads: ThreadStore;
}

export interface ThreadHost extends CoreInstance {
  readonly ports: ThreadStores & ProcessPorts;
}
