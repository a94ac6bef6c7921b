// Attaches releases to the kernel.

import { hashArguments } from '../../../base/redis/fields.js';
import type { Policy } from '../../queue/policy.js';
import { releaseFields } from './keys.js';

declare module '../../queue/submit/store.js' {
  interface NewTask {
    /** It waits while the release of its run has no agent. */
    readonly waitsForRelease?: true;
    /** Only the store and a recovery set these three: see Needs in routing/names.ts. */
    readonly release?: string | undefined;
    readonly version?: string;
    readonly rejectedBy?: string | undefined;
  }
}

export const releasesPolicy: Policy = {
  name: 'releases',
  prepare(task, _, spec) {
    if (spec.wait_for_release === true) task.waitsForRelease = true;
  },
  fields: ({ release, waitsForRelease }) =>
    hashArguments(releaseFields, { release, waits_for_release: waitsForRelease }),
};
