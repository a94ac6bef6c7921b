// What the archive needs from the process. app/ supplies it.

import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { Archive } from './archive.js';

export interface ArchiveStores extends CoreStores {
  readonly archives?: readonly Archive[];
}

export interface ArchiveHost extends CoreInstance {
  readonly ports: ArchiveStores & ProcessPorts;
}
