// Attaches the rules about agents to the kernel.

import { hashArguments } from '../../../base/redis/fields.js';
import type { Policy } from '../../queue/policy.js';
import { routingFields } from './keys.js';
import { writeTags } from './names.js';

declare module '../../queue/submit/store.js' {
  interface NewTask {
    /** A result of writeTags(). */
    readonly requires?: string;
  }
}

export const routingPolicy: Policy = {
  name: 'routing',
  prepare(task, { requires }) {
    if (requires?.length) task.requires = writeTags(requires);
  },
  needs: ({ requires }) => ({ requires: requires?.toSorted() }),
  fields: ({ requires }) => hashArguments(routingFields, { requires }),
};
