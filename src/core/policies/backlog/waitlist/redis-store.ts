// The WaitlistStore on Redis.

import { writeAll } from '../../../../base/redis/commands.js';
import { loadScript } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import type { TaskConnection } from '../../../queue/task/connection.js';
import type { Original, WaitlistStore } from './store.js';

const ticketScript = loadScript('core/policies/backlog/waitlist', 'ticket');

export function redisWaitlists({ redis, keys, execute }: TaskConnection): WaitlistStore {
  const sized = async (list: string) => [list, await redis.hlen(keys.waitlist(list))] as const;
  return {
    waitlists: () =>
      withStoreErrors(async () => {
        const lists = await redis.smembers(keys.waitlists);
        return new Map(await Promise.all(lists.sort().map(sized)));
      }, 'caps'),

    async changeTicket({ id, digest, lists }, change) {
      const added = change.kind === 'add' ? [change.list, change.original] : ['', ''];
      const before = await execute(ticketScript, [change.kind, id, digest, ...added, ...lists]);
      return before === '' ? undefined : (before as Original);
    },

    async clearWaitlist(list) {
      await writeAll(redis, keys.prefix, [
        ['UNLINK', keys.waitlist(list)],
        ['SREM', keys.waitlists, list],
      ]);
    },
  };
}
