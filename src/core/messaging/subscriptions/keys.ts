// Redis keys of durable subscriptions.
import { key } from '../../../base/redis/keys.js';

export const subscriptionKeys = {
  subscriptions: key(
    'subscriptions',
    'hash; "<name> known", "<name> pattern <pattern>", "<name> unwanted <pattern>", "<name> added <pattern>" -> earlier patterns, "<name> used <pattern>" and "<name> claimed" -> ms, and "<name> failure" -> JSON; until the subscription is deleted',
  ),
  // Named like `once`, so that existing Redis users may read it.
  erasedEvents: key('once:#erased-events', 'hash; erased tenant -> ms until which its events are dropped; permanent'),
  eventReaders: key(
    'once:#event-readers',
    'hash; "<event that the outbox keeps, or #other> <subscription or trigger> <pattern that matches it>" -> 1; until the pattern is unbound',
  ),
  subscriptionLeader: key(
    (name: string) => `subscription-leader:${name}`,
    'string per ordered subscription or trigger; its one active subscriber; for a lease',
  ),
};
