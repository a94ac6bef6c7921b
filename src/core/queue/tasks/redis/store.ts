// The Redis implementation of TaskStore, assembled from independent groups of methods.

import type { Redis } from 'ioredis';
import type { CoreKeys } from '../../../catalog.js';
import { redisBacklog } from '../../backlog/redis-store.js';
import type { TaskStore } from '../store.js';
import { taskCancellation } from './cancellation.js';
import { type TaskStoreOptions, taskConnection } from './connection.js';
import { taskLifecycle } from './lifecycle.js';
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
  return {
    ...taskLifecycle(connection, subscriber, options.hasPostgres ?? false),
    ...taskQueries(connection),
    ...taskCancellation(connection),
    ...taskRepairs(connection),
    ...replyOutbox(connection),
    ...redisBacklog(connection),
  };
}
