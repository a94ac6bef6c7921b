// The Redis implementation of TaskStore, assembled from independent groups of methods.

import type { Redis } from 'ioredis';
import type { CoreKeys } from '../../../catalog.js';
import { redisGates } from '../../../policies/breakers/redis-gates.js';
import { redisPins } from '../../../policies/releases/redis-pins.js';
import { redisRouting } from '../../../policies/routing/redis.js';
import type { TaskStore } from '../../../stores.js';
import { redisControl } from '../../../tasks/control/redis.js';
import { redisEffects } from '../../../tasks/effects/redis.js';
import { redisAttempts } from '../../attempt/redis.js';
import { redisBacklog } from '../../backlog/redis-store.js';
import { redisDeadTasks } from '../../dead-letters/redis-tasks.js';
import { redisDispatch } from '../../deliver/redis.js';
import { redisNewTasks } from '../../submit/redis.js';
import { redisUpkeep } from '../../timers/redis.js';
import { redisWaits } from '../../waits/redis.js';
import { taskCancellation } from './cancellation.js';
import { type TaskStoreOptions, taskConnection } from './connection.js';
import { taskQueries } from './queries.js';
import { taskRepairs } from './repairs.js';
import { replyOutbox } from './reply-outbox.js';

/** `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
export function redisTaskStore(
  redis: Redis,
  subscriber: Redis,
  keys: CoreKeys,
  options: TaskStoreOptions = {},
): TaskStore {
  const connection = taskConnection(redis, keys, options);
  const { hasPostgres = false } = options;
  const upkeep = redisUpkeep(connection, hasPostgres);
  return {
    ...redisNewTasks(connection, upkeep),
    ...redisDispatch(connection),
    ...redisAttempts(connection),
    ...redisWaits(connection, subscriber),
    ...taskCancellation(connection),
    ...redisDeadTasks(connection, hasPostgres),
    ...replyOutbox(connection),
    ...upkeep,
    ...taskQueries(connection),
    ...redisEffects(connection),
    ...redisControl(connection),
    ...taskRepairs(connection),
    ...redisBacklog(connection),
    ...redisGates(connection),
    ...redisPins(connection),
    ...redisRouting(connection),
  };
}
