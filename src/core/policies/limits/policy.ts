// Attaches limits to the kernel.

import { hashArguments } from '../../../base/redis/fields.js';
import type { Policy } from '../../queue/policy.js';
import { limitFields } from './keys.js';
import { pauseLimit } from './pause-limit.js';
import { keyOf, limitText, writeUses } from './uses.js';

declare module '../../queue/submit/store.js' {
  interface NewTask {
    /** The limits it counts towards, in the format of limits/uses.ts. */
    readonly limit?: string;
  }
}

export const limitsPolicy: Policy = {
  name: 'limits',
  sharedUse: ({ limits = [] }) =>
    limits.length > 0
      ? "all tenants share the keys of limits; omit 'limits', as those of the tenant apply anyway"
      : undefined,
  prepare(task, message) {
    if (message.limits === undefined) return;
    message.limits = message.limits.map(limitText);
    if (message.limits.length > 0) task.limit = writeUses(message.limits);
  },
  needs: ({ limits = [] }) => ({ limits: limits.map(keyOf).sort() }),
  fields: ({ limit }) => hashArguments(limitFields, { limit }),
  rateLimited: ({ limits: limitStore }, emitter, { advice, retry, pausable }) =>
    pauseLimit({ limitStore, emitter }, advice, retry, pausable),
};
