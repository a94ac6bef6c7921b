// Configures Redis users with ACL SETUSER. To compare actual and desired permissions in Redis's own notation, it
// creates a temporary user, disabled and without a password, and then deletes it.
import type { Redis } from 'ioredis';
import { RedisAclRefused } from '../../../base/errors/errors.js';
import { storeError } from '../../../base/redis/store-errors.js';
import { systemNames } from '../../../base/time/clock.js';
import { list } from '../../../base/wording.js';
import { type ApplyOptions, surplusTest } from './apply.js';
import type { Passwords } from './definitions.js';
import { aclRules, type RedisUser } from './redis-users.js';

export interface RedisChange {
  readonly user: string;
  readonly what: string;
  readonly before?: string;
  readonly after?: string;
  /** The arguments of the ACL command. */
  readonly acl: readonly string[];
}
export interface RedisPlan {
  readonly changes: readonly RedisChange[];
  /** Existing users whose password differs from the given one. */
  readonly differing: readonly string[];
}

/** A sentence for each user that loses commands, keys or channels by these changes. */
export function lostInRedis(changes: readonly RedisChange[]): string[] {
  const rulesOf = (rights: string) => new Set(rights.match(/[+~&%][^\s"]+/g));
  const sentences = changes.flatMap(({ user, before = '', after = '' }) => {
    const lost = [...rulesOf(before).difference(rulesOf(after))];
    return lost.length === 0 ? [] : [`${user} loses in Redis: ${list(lost, 10)}`];
  });
  return [...new Set(sentences)];
}

/** The changes that this server needs. Rejects with STORE_REFUSED. */
export async function planRedis(
  redis: Redis,
  where: string,
  users: readonly RedisUser[],
  passwords: Passwords,
  { prefix, prune, keepsPools, rotate }: Omit<ApplyOptions, 'vhost'>,
): Promise<RedisPlan> {
  // Random, because other commands may be using this server.
  const probe = `muster-access-probe-${systemNames.name(12)}`;
  const changes: RedisChange[] = [];
  const differing: string[] = [];
  try {
    for (const user of users) {
      const password = passwords[user.name]!;
      const [reset, on, digest, ...rules] = aclRules(user, password) as [string, string, string, ...string[]];
      const now = await describe(redis, user.name);
      await redis.call('ACL', 'SETUSER', probe, 'reset', ...user.rules);
      const after = (await describe(redis, probe))!.rights;
      const isSet = now?.isOn === true && now.digests.length > 0;
      if (isSet && !rotate && !now.digests.includes(digest)) differing.push(user.name);
      const kept = isSet && !rotate ? now.digests : [digest];
      const acl = ['SETUSER', user.name, reset, on, ...kept, ...rules];
      const isNew = now === undefined;
      if (isNew || now.rights !== after) {
        const was = isNew ? {} : { before: now.rights };
        const what = `${isNew ? '+ user' : '~ permissions of'} ${user.name} (${where})`;
        changes.push({ user: user.name, what, ...was, after, acl });
      }
      if (!isNew && (!now.isOn || kept[0] !== now.digests[0]))
        changes.push({ user: user.name, what: `~ password of ${user.name} (${where})`, acl });
    }
    if (!prune) return { changes, differing };
    const there = (await redis.call('ACL', 'USERS')) as string[];
    const surplus = there.filter(surplusTest(prefix, users, keepsPools));
    const removals = surplus.map((user) => ({ user, what: `- user ${user} (${where})`, acl: ['DELUSER', user] }));
    return { changes: [...changes, ...removals], differing };
  } catch (error) {
    throw refusedBy(where, error);
  } finally {
    await redis.call('ACL', 'DELUSER', probe).catch(() => undefined);
  }
}

/**
 * Applies the changes and has Redis save them to its ACL file. Without such a file they exist only in memory. Resolves
 * to the error message if they could not be saved.
 */
export async function makeRedisChanges(
  redis: Redis,
  where: string,
  changes: readonly RedisChange[],
): Promise<string | undefined> {
  try {
    for (const { acl } of changes) await redis.call('ACL', ...acl);
  } catch (error) {
    throw refusedBy(where, error);
  }
  try {
    await redis.call('ACL', 'SAVE');
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** An error reply is a refusal. Anything else is a connection failure. */
const refusedBy = (where: string, error: unknown): Error =>
  (error as Error).name === 'ReplyError'
    ? RedisAclRefused(where, (error as Error).message.trim(), { cause: error })
    : storeError(error, where);

async function describe(
  redis: Redis,
  name: string,
): Promise<{ rights: string; digests: readonly string[]; isOn: boolean } | undefined> {
  const reply = (await redis.call('ACL', 'GETUSER', name)) as unknown[] | null;
  if (reply === null) return undefined;
  const fields = new Map<unknown, unknown>();
  for (let i = 0; i < reply.length; i += 2) fields.set(reply[i], reply[i + 1]);
  const rights = ['commands', 'keys', 'channels', 'selectors'].map(
    (field) => `${field} ${JSON.stringify(fields.get(field))}`,
  );
  return {
    rights: rights.join('  '),
    digests: ((fields.get('passwords') as string[] | undefined) ?? []).map((digest) => `#${digest}`),
    isOn: ((fields.get('flags') as string[] | undefined) ?? []).includes('on'),
  };
}
