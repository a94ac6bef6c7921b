// Redis keys of the outbox. They start with 'budget:' because Redis users that version 0.1 created may write only
// the key families of that version.
import { key } from '../../base/redis/keys.js';

export const ledgerKeys = {
  outbox: key(
    (topic: string) => `budget:outbox:${topic}`,
    'zset per topic; "decisions" and, with PostgreSQL, "charges": JSON of an entry -> µs when it was applied; until the journal or PostgreSQL has it',
  ),
};
