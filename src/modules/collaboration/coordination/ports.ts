// What sync points need from the process. app/ supplies it.

import type { VoteHost } from '../votes/ports.js';
import type { SyncStore } from './redis-store.js';

export interface SyncHost extends VoteHost {
  readonly ports: VoteHost['ports'] & { readonly syncs: SyncStore };
}
