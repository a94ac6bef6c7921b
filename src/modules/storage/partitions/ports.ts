// What partitions need from the process. app/ supplies it.

import type { CoreStores } from '../../../core/stores.js';

export interface PartitionStores extends CoreStores {
  readonly copyGates?: () => Promise<void>;
}
