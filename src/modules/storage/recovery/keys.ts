// The Redis keys of the recovery. Named like `waiters`, so that existing Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const recoveryKeys = {
  recovery: key(
    'waiters:#recovery',
    "hash; the id of the installation's PostgreSQL database, the latest loss of data, and the progress of its recovery",
  ),
  commitMark: key(
    (digest: string) => `waiters:#commit:${digest}`,
    "string per graph thread or conversation; names its latest record in PostgreSQL, or '!' after a loss; TTL at most a day",
  ),
  databaseProblem: key(
    'waiters:#database-problem',
    'string; why a process that runs workflows cannot use that database; TTL 15 s',
  ),
};
