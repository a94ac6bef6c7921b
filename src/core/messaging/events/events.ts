// Events about messages that are not stored: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const LOSS_KINDS = ['event', 'broadcast', 'request', 'callback'] as const;
export const LOSS_REASONS = [
  'overflow',
  'stopping',
  'disconnected',
  'unclaimed',
  'declined',
  'refused',
  'unpublished',
] as const;

export interface Loss {
  readonly kind: (typeof LOSS_KINDS)[number];
  /** The pattern of a subscription, or the action. */
  readonly name: string;
  readonly reason: (typeof LOSS_REASONS)[number];
  readonly agent?: string | undefined;
}

const EXPLANATIONS: Readonly<Record<string, string>> = {
  overflow: 'too many were waiting; raise the concurrency, or use a durable subscription or tasks',
  stopping: 'the receiver was stopping',
  disconnected: 'the receiver was not connected to RabbitMQ, and the number is unknown',
  unclaimed: 'the agent did not claim them',
  declined: 'the HTTP agent was full or stopping',
  refused: "'callback_url' is supported only over HTTP; set the property reply_to instead",
  unpublished: 'RabbitMQ has not accepted them from this process',
};

export const messageEvents = {
  /**
   * Messages were not handled. `kind`: event, broadcast, request or callback. `name`: the pattern or action. `reason`:
   * overflow, stopping, disconnected, unclaimed, declined, refused or unpublished. With `disconnected`, `count` is the number of interruptions.
   */
  'message.dropped': event<{
    readonly kind: string;
    readonly name: string;
    readonly reason: string;
    readonly count: number;
    readonly agent?: string | undefined;
  }>({
    level: 'warn',
    message: ({ kind, name, reason, count }) =>
      `${reason === 'disconnected' ? 'may have missed' : `dropped ${count}`} ${kind}s of '${name}': ${EXPLANATIONS[reason] ?? reason}`,
  }),
};
