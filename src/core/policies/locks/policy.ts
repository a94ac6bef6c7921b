// Attaches locks to the kernel.

import { hashArguments } from '../../../base/redis/fields.js';
import type { Policy } from '../../queue/policy.js';
import { keyOfTenant } from '../../queue/submit/confine.js';
import { readResource } from './contract.js';
import { lockFields } from './keys.js';

declare module '../../queue/submit/store.js' {
  interface NewTask {
    /** The locks that the task acquires together. */
    readonly locks?: readonly string[];
  }
}

export const locksPolicy: Policy = {
  name: 'locks',
  // A lock is not renamed, because it would then not exclude the holders of the name that the caller gave.
  sharedUse({ locks = [] }, tenant) {
    const prefix = keyOfTenant(tenant, '');
    const shared = locks.find((lock) => !readResource(lock)?.id.startsWith(prefix));
    return (
      shared &&
      `all tenants share the lock '${shared}'; name one of your own, such as '${shared.replace(':', `:${prefix}`)}'`
    );
  },
  prepare(task, { locks }) {
    if (locks?.length) task.locks = locks;
  },
  needs: ({ locks = [] }) => ({ locks: locks.toSorted() }),
  fields: ({ locks }) => hashArguments(lockFields, { locks: locks?.join('\n') }),
};
