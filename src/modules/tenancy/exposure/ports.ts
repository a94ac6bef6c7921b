// What the tasks of outside callers need from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { GuestStore } from './redis-store.js';

export interface ExposureHost extends CoreInstance {
  readonly ports: CorePorts & { readonly guests: GuestStore };
}
