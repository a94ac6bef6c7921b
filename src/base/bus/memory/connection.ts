// The state of an in-memory connection, which is lost when the connection is cut.
import type { BusState, Delivery } from '../port.js';
import { incoming, type MemoryQueue, type QueueConsumer, type Stored } from './queue.js';

export interface Consumption extends QueueConsumer {
  readonly queueName: string;
  queue: MemoryQueue | undefined;
  isCancelled: boolean;
  /** Its unsettled deliveries have returned to the queue. */
  hasReturned: boolean;
  unsettled: number;
}

export interface MemoryConnection {
  isOpen: boolean;
  /** Deliveries that are neither acked nor requeued. */
  readonly unsettled: Set<{ readonly queue: MemoryQueue; readonly stored: Stored; readonly grant: object }>;
}

/** Recheck after each wait: the connection may be lost again before the waiter resumes. */
export function isConnected(state: BusState): boolean {
  return state === 'ready' || state === 'blocked';
}

/** Delivers a message on a connection. `onSettled` is called when the delivery is settled and capacity is freed. */
export function deliver(
  connection: MemoryConnection,
  queue: MemoryQueue,
  stored: Stored,
  onSettled: () => void,
  { by, noAck }: { readonly by?: Consumption; readonly noAck: boolean } = { noAck: false },
): Delivery {
  const held = { queue, stored, grant: by?.grant ?? {} };
  if (!noAck) connection.unsettled.add(held);
  if (!noAck && by !== undefined) by.unsettled += 1;
  let isSettled = false;
  const isLost = (): boolean => !connection.isOpen || by?.hasReturned === true;
  const settle = (how: 'ack' | 'requeue' | 'reject', why?: 'failed'): 'sent' | 'stale' => {
    if (isSettled || isLost() || (noAck && how !== 'ack')) return 'stale';
    isSettled = true;
    if (noAck) return 'sent';
    if (by !== undefined) by.unsettled -= 1;
    if (connection.unsettled.delete(held)) {
      if (how === 'requeue') queue.requeue(stored, why);
      else if (how === 'reject') queue.reject(stored);
    }
    onSettled();
    return 'sent';
  };
  return {
    message: incoming(stored, queue),
    ack: () => settle('ack'),
    requeue: (why) => settle('requeue', why),
    reject: () => settle('reject'),
    lighten: () => undefined,
    get lost() {
      return isLost();
    },
  };
}
