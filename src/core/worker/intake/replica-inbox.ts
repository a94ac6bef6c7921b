// A replica reads the inbox of its agent like every other copy. Tasks may also be addressed to its own record, as by a
// handoff. It moves those to the pick list of that record, so that its sources need not change with its id.

import { inBackground, reportFailure } from '../../../base/async/service.js';
import type { Subscription } from '../../../base/bus/port.js';
import { inboxQueue } from '../../../base/bus/topology.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { shelveTask } from '../../queue/attempt/claim.js';
import { declareAgentQueues, leaveAgentQueues, waitForAgentQueues } from './agent-queues.js';

const PREFETCH = 16;

/** Reads in the background until the returned function is called. A login that may not do so still takes other tasks. */
export function readReplicaInbox(instance: CoreInstance, record: string): Cancel {
  const { ports, config, emitter } = instance;
  let isOver = false;
  const claimer = { holder: instance.id, isOver: () => isOver };
  const open = async (): Promise<Subscription> => {
    await declareAgentQueues(instance, record, []);
    await waitForAgentQueues(instance, record, []);
    const queue = inboxQueue(config.MUSTER_PREFIX, record);
    return ports.bus.consume(queue, { prefetch: PREFETCH }, (delivery) => void shelveTask(instance, delivery, claimer));
  };
  const opened = open().catch((error) => {
    if (!isOver) reportFailure(emitter, `inbox of ${record}`, error);
  });
  return () => {
    isOver = true;
    const closing = opened.then((consumer) => {
      leaveAgentQueues(instance, record, []);
      return consumer?.cancel();
    });
    inBackground(emitter, `inbox of ${record}`, closing);
  };
}
