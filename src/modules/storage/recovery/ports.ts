// What a recovery needs from the process. app/ supplies it.

import type { NamesOf } from '../../../base/redis/keys.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { CoreInstance, ProcessPorts } from '../../../core/instance.js';
import type { Archive } from '../archive/archive.js';
import type { ConfigurationStores } from '../configuration/ports.js';
import type { recoveryKeys } from './keys.js';

export interface RecoveryStores extends ConfigurationStores {
  readonly archives?: readonly Archive[];
}

export interface RecoveryHost extends CoreInstance {
  readonly ports: RecoveryStores & ProcessPorts;
}

export type RecoveryKeys = CoreKeys & NamesOf<typeof recoveryKeys>;
