// The Redis key of the recovery. Named like `waiters`, so that existing Redis users may access it.
import { key } from '../../base/redis/keys.js';

export const recoveryKeys = {
  recovery: key(
    'waiters:#recovery',
    "hash; the id of the installation's PostgreSQL database, the latest loss of data, and the progress of its recovery",
  ),
};
