// Redis keys of mismatches. They are named like `workflowLog`, so that existing Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const mismatchKeys = {
  mismatchedTypes: key(
    'workflow-log:#mismatches',
    'zset; workflow type -> ms of its latest mismatch; the latest 100, for a day',
  ),
  mismatchedWorkflows: key(
    (type: string) => `workflow-log:#mismatches:${type}`,
    'zset per type; workflow -> ms of its latest mismatch; the latest 1,000, for a day',
  ),
  mismatchDetails: key(
    (type: string) => `workflow-log:#mismatch-details:${type}`,
    'hash per type; "behind <workflow>" and "unreached <workflow>" -> a step, and "tenant <workflow>" -> its tenant; with that zset',
  ),
  missingVersions: key(
    'workflow-log:#missing-versions',
    'string; JSON of the versions that unfinished workflows need and no agent offers; 2 min after a manager last stored it',
  ),
};
