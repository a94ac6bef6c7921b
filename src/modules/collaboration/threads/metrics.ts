// Metrics of threads and messages.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, few } from '../../../base/telemetry/define-metric.js';
import type { threadEvents } from './events.js';

export const threadsOpened = counter('muster_threads_opened_total', 'Threads that were opened.');
export const threadsEnded = counter('muster_threads_ended_total', 'Threads that were closed or archived.', {
  status: ['closed', 'archived'],
});
export const messagesSent = counter('muster_messages_sent_total', 'Messages that were sent in threads.', { type: few });

export const counts: Counts<typeof threadEvents> = {
  'thread.opened': (_, m) => m.add(threadsOpened, {}),
  'thread.ended': (e, m) => m.add(threadsEnded, { status: e.status }),
  'agent.message.sent': (e, m) => m.add(messagesSent, { type: e.type }),
};
