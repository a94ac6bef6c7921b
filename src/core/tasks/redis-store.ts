// The Redis implementation of TaskStore, assembled from independent groups of methods.

import type { Redis } from 'ioredis';
import type { CoreKeys } from '../catalog.js';
import { redisBacklog } from '../policies/backlog/redis-store.js';
import { redisGates } from '../policies/breakers/redis-gates.js';
import { POLICIES } from '../policies/index.js';
import { redisPins } from '../policies/releases/redis-pins.js';
import { redisAttempts } from '../queue/attempt/redis.js';
import { redisDeadTasks } from '../queue/dead-letters/redis-tasks.js';
import { redisDispatch } from '../queue/deliver/redis.js';
import { taskCancellation } from '../queue/graph/cancellation/redis.js';
import { replyOutbox } from '../queue/replies/redis.js';
import { redisRouting } from '../queue/routing/redis.js';
import { redisNewTasks } from '../queue/submit/redis.js';
import { type TaskStoreOptions, taskConnection } from '../queue/task/connection.js';
import { redisUpkeep } from '../queue/timers/redis.js';
import { redisWaits } from '../queue/waits/redis.js';
import type { TaskStore } from '../stores.js';
import { redisControl } from './control/redis.js';
import { redisEffects } from './effects/redis.js';
import { taskQueries } from './queries/redis.js';
import { taskRepairs } from './recovery/redis.js';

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
    ...redisNewTasks(connection, upkeep, POLICIES),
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
    ...redisRouting(connection, subscriber),
  };
}
