// What threads need from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { ThreadStore } from './redis-store.js';

export interface ThreadHost extends CoreInstance {
  readonly ports: CorePorts & { readonly threads: ThreadStore };
}
