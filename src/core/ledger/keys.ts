// Redis keys of the outbox.
import { key } from '../../base/redis/keys.js';

export const ledgerKeys = {
  outbox: key(
    (topic: string) => `budget:outbox:${topic}`,
    'zset per topic; "decisions" and, with PostgreSQL, "charges": JSON of an entry -> µs when it was applied; until the journal or PostgreSQL has it',
  ),
};
