// What the archive needs from the process. app/ supplies it.

import type { NamesOf } from '../../../base/redis/keys.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { CoreStores } from '../../../core/stores.js';
import type { archiveKeys } from './keys.js';
import type { Archive } from './store.js';

export interface ArchiveStores extends CoreStores {
  readonly archives?: readonly Archive[];
}

export interface ArchiveHost extends CoreInstance {
  readonly ports: ArchiveStores & ProcessPorts;
}

export type ArchiveKeys = CoreKeys & NamesOf<typeof archiveKeys>;
