// What the code that stores and claims the task of a message needs from its process.

import type { Bus } from '../../../base/bus/port.js';
import type { Config } from '../../../base/process/config.js';
import type { Clock, Names, Random } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { CoreStores } from '../../stores.js';
import type { QueueCommands } from '../commands.js';
import type { ArrivalOrder } from '../deliver/arrival-order.js';
import type { Dispatcher } from '../deliver/dispatcher.js';
import type { Policies } from '../policy.js';

/** A subset of Instance. */
export interface ClaimDeps {
  /** The instance id, recorded in the dead letters of malformed messages. */
  readonly id: string;
  readonly ports: CoreStores & {
    readonly bus: Bus;
    readonly clock: Clock;
    readonly random: Random;
    readonly names: Names;
  };
  readonly config: Pick<Config, 'MUSTER_PREFIX' | 'MUSTER_MAX_PAYLOAD'>;
  readonly policies: Policies;
  readonly taskCommands: QueueCommands;
  readonly dispatcher: Dispatcher;
  readonly arrivalOrder: ArrivalOrder;
  readonly emitter: Emitter;
}
