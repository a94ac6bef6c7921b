// What sync points need from the process. app/ supplies it.

import type { VoteHost, VoteStores } from '../votes/ports.js';
import type { SyncStore } from './redis-store.js';

export interface SyncStores extends VoteStores {
  readonly syncs: SyncStore;
}

export interface SyncHost extends VoteHost {
  readonly ports: SyncStores & VoteHost['ports'];
}
