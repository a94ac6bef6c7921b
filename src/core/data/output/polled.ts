// Lets a process read output with only a connection to Redis. It gets no notices, so its readers poll.
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { createEmitter } from '../../emitter.js';
import type { CoreStores } from '../../stores.js';
import type { PendingTasks } from '../../tasks/pending.js';
import type { OutputSource } from './reader.js';

const POLL_MS = 200;

export function polledSource(stores: CoreStores, clock: Clock, pendingTasks: PendingTasks): OutputSource {
  const id = 'reader';
  const listen = async (_topic: string, wake: (isPoll: boolean) => void): Promise<Cancel> => {
    let cancel: Cancel;
    const poll = (): void => {
      cancel = clock.after(POLL_MS, poll);
      // Stands in for the notice of new records too, since a busy reader skips polls.
      wake(false);
      wake(true);
    };
    poll();
    return () => cancel();
  };
  return {
    pendingTasks,
    id,
    ports: { ...stores, clock },
    emitter: createEmitter(id, clock),
    closed: false,
    ending: new AbortController().signal,
    outputWakeups: { listen },
  };
}
