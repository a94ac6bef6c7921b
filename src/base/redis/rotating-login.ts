// Logs a Redis connection in with the password in a file, at each connect and whenever the file changes.
import type { Redis } from 'ioredis';
import { followPassword, readPassword } from '../net/password-file.js';
import type { Cancel } from '../time/clock.js';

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
  let unfollow: Cancel | undefined;
  redis.on('close', () => unfollow?.());
  redis.on('ready', () => {
    unfollow = followPassword(file, {
      current: () => options.password,
      async renew(password) {
        await redis.auth(options.username || 'default', password);
        options.password = password;
      },
      onFailure,
    });
  });
}
