// Events of threads and messages. A read receipt emits no event, so that it cannot trigger anything.
import { event } from '../../../base/telemetry/define-event.js';
import type { ThreadState } from './contract.js';

export const threadEvents = {
  /** A thread was opened. See docs/guides/collaboration.md. */
  'thread.opened': event<{ readonly thread: string; readonly participants: readonly string[] }>({
    level: 'info',
    message: (e) => `thread ${e.thread} opened with ${e.participants.length} participants`,
  }),
  /** The thread was closed or archived. */
  'thread.ended': event<{
    readonly thread: string;
    readonly status: Exclude<ThreadState, 'open'>;
    readonly messages: number;
  }>({
    level: 'info',
    message: (e) => `thread ${e.thread} ${e.status} after ${e.messages} messages`,
  }),
  /** A message was sent to a thread. Without `to`, it is addressed to all participants. */
  'agent.message.sent': event<{
    readonly thread: string;
    readonly message: string;
    readonly from: string;
    readonly to?: string;
    readonly type: string;
  }>({
    level: 'debug',
    message: (e) => `message ${e.message} sent by ${e.from} to ${e.to ?? 'all participants'}`,
  }),
};
