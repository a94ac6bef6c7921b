// Redis keys of durable subscriptions.
import { key } from '../../../base/redis/keys.js';

export const subscriptionKeys = {
  subscriptions: key(
    'subscriptions',
    'hash; "<name> known", "<name> pattern <pattern>", "<name> claimed" -> ms, and "<name> failure" -> JSON; until the subscription is deleted',
  ),
  subscriptionLeader: key(
    (name: string) => `subscription-leader:${name}`,
    'string per ordered subscription; its one active subscriber; for a lease',
  ),
};
