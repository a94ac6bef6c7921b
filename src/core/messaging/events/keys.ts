// Redis keys of live events.
import { key } from '../../../base/redis/keys.js';

export const eventKeys = {
  feed: key(
    'feed',
    'stream; "<seq>-<ms>" -> an event; the last MUSTER_FEED_LENGTH within the retention period, so that readers can resume',
  ),
  feedNumbers: key(
    'feed-numbers',
    'hash; "<user> <instance>" -> number of its last stored event, for each of up to four series',
  ),
  feedMissing: key(
    'feed-missing',
    'zset; "<user> <instance> <number>" of a missing event -> seq; the last 2,000, in case they arrive late',
  ),
  feedSources: key('feed-sources', 'zset; "<user> <instance>" -> seq of its last stored event; the 10,000 most recent'),
  feedSeen: key('feed-seen', 'zset; digest of an unnumbered event -> seq; the last 2,000, to deduplicate redeliveries'),
};
