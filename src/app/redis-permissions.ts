// Asks Redis what a login may access. Its name would not tell, and administrators may write their own rules.
import type { Redis } from 'ioredis';
import { type Command, mayRun } from '../base/redis/commands.js';
import { approvalsGrant, destinationGrant, type Permissions, type Protected } from '../core/permissions.js';
import type { Keys } from './catalog.js';

export function redisPermissions(redis: Redis, keys: Keys): Permissions {
  const commands: Record<Protected, Command> = {
    journal: ['XADD', keys.journal, '*', 'entry', ''],
    apiKeys: ['HGETALL', keys.accessKeys],
    deadLetters: ['HGETALL', keys.letter],
    triggers: ['HGETALL', keys.triggers],
    notifications: ['HGETALL', keys.notifications],
    autonomy: ['HGETALL', keys.riskRules],
    approvals: ['GET', approvalsGrant(keys.prefix)],
    schedules: ['ZRANGE', keys.schedules, 0, 0],
  };
  return {
    // Not cached, because `muster access apply` changes the rules of open connections.
    async allows(resource) {
      const command: Command =
        typeof resource === 'string' ? commands[resource] : ['HGETALL', keys.schedule(resource.schedule)];
      return (await mayRun(redis, keys.prefix, [command]))[0]!;
    },
    async grantsDestination(name) {
      const reads = [name, ''].map((one): Command => ['GET', destinationGrant(keys.prefix, one)]);
      const [isAllowed, isUnrestricted] = await mayRun(redis, keys.prefix, reads);
      return isAllowed! && !isUnrestricted;
    },
  };
}
