// What the tasks of outside callers need from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { GuestStore } from './redis-store.js';

export interface ExposureStores extends CoreStores {
  readonly guests: GuestStore;
}

export interface ExposureHost extends CoreInstance {
  readonly ports: ExposureStores & ProcessPorts;
}
