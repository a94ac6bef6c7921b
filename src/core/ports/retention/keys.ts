// Redis keys of retention. Named like `waiters`, so that existing Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const retentionKeys = {
  retentionPeriods: key(
    'waiters:#retention',
    'hash; retention period -> its ms, if that exceeds the default; until it is replaced',
  ),
  referrers: key(
    (subject: string) => `waiters:#referrers:${subject}`,
    'zset per blobs:<root>, session:<id> and thread:<id>; task that refers to it -> ms since when; until a manager finds that the task no longer needs it',
  ),
  referred: key('waiters:#referred', 'zset; subject that has referrers -> ms when to check them'),
};
