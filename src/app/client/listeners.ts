// The types of listeners, with the SDK's client.
import type { TopicEvent } from '../../core/messaging/events/topics.js';
import type * as ports from '../../core/ports/listener-context.js';
import type { Client } from './client.js';

/** The second argument of a listener. */
export type ListenerContext = ports.ListenerContext<Client>;

/**
 * May be async. With a durable subscription, the event is acknowledged when the handler returns, and retried if it
 * throws.
 */
export type TopicHandler = (event: TopicEvent, context: ListenerContext) => void | Promise<void>;
