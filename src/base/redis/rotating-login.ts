// Logs a Redis connection in with the password in a file, at each connect and whenever the file changes.
//
// Redis 8 sends no reply to a failed AUTH while it has other replies to send. Each later command would then get the reply
// of the next one. So a new password is first tried on a connection of its own, and no command follows an AUTH until its
// reply has arrived.
import type { Redis } from 'ioredis';
import { followPassword, readPassword } from '../net/password-file.js';
import type { Cancel } from '../time/clock.js';
import { UntracedRedis } from './untraced-redis.js';

/** Call it before the first connect. Throws if the file cannot be read now. */
export function loginFromFile(redis: Redis, file: string, onFailure: (error: unknown) => void): void {
  const { options } = redis;
  options.password = readPassword(file);
  const connect = redis.connect.bind(redis);
  redis.connect = (...args) => {
    try {
      options.password = readPassword(file);
    } catch (error) {
      // The previous password may still be valid.
      onFailure(error);
    }
    return connect(...args);
  };
  const renew = async (password: string): Promise<void> => {
    await tryPassword(redis, password);
    // A busy socket could not be paused after the AUTH, so the next check tries again.
    if (redis.status !== 'ready' || redis.stream.writableLength > 0) return;
    await authenticate(redis, password);
    options.password = password;
  };
  let unfollow: Cancel | undefined;
  redis.on('close', () => unfollow?.());
  redis.on('ready', () => {
    unfollow = followPassword(file, { current: () => options.password, renew, onFailure });
  });
}

async function tryPassword({ options }: Redis, password: string): Promise<void> {
  const once = { retryStrategy: () => null, sentinelRetryStrategy: () => null, enableReadyCheck: false };
  const trial = new UntracedRedis({ ...options, ...once, password, lazyConnect: true, replyMapping: 'legacy' });
  // ioredis rejects with 'Connection is closed', and reports the cause as an event.
  let cause: unknown;
  trial.on('error', (error) => {
    cause ??= error;
  });
  try {
    await trial.connect();
    await trial.ping();
  } catch (error) {
    throw cause ?? error;
  } finally {
    trial.disconnect();
  }
}

async function authenticate(redis: Redis, password: string): Promise<void> {
  const { stream, options } = redis;
  const answered = redis.auth(options.username || 'default', password);
  // If the AUTH gets no reply, it gets that of the PING, instead of waiting for its timeout.
  const pinged = redis.ping();
  stream.cork();
  const [auth] = await Promise.allSettled([answered.then((reply) => reply === 'OK' || stream.destroy()), pinged]);
  if (auth.status === 'fulfilled') stream.uncork();
  else stream.destroy();
}
