// What handoffs need from the process. app/ supplies it.

import type { Registry } from '../../../core/registry/registry.js';
import type { TaskStore } from '../../../core/stores.js';
import type { TaskCommands } from '../../../core/tasks/commands.js';
import type { ThreadHost, ThreadStores } from '../threads/ports.js';

export interface HandoffStores extends ThreadStores {
  readonly tasks: TaskStore;
}

export interface HandoffHost extends ThreadHost {
  readonly ports: HandoffStores & ThreadHost['ports'];
  readonly taskCommands: TaskCommands;
  agents(): Promise<Registry>;
}
