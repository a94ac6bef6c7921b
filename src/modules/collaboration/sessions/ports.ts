// What sessions need from the process. app/ supplies it.

import type { CoreInstance, CorePorts } from '../../../core/instance.js';
import type { SessionStore } from './redis-store.js';

export interface SessionHost extends CoreInstance {
  readonly ports: CorePorts & { readonly sessions: SessionStore };
}
