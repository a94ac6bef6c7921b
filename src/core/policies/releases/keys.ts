// Redis keys of releases. They are named like `waiters`, so that existing Redis users may access them.
import { flag, text } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const releaseKeys = {
  releases: key(
    'waiters:#releases',
    'hash; release -> "<ms when it was first seen> <rank> <percent of new work> <note>"; until a manager removes the unused release',
  ),
  releaseCapabilities: key(
    (release: string) => `waiters:#release:${release}`,
    'set per release; the capabilities that its agents have offered, and "<capability>?<tag>" for their tags; with the release',
  ),
  pinned: key((release: string) => `waiters:#pinned:${release}`, 'set per release; ids of its unfinished pinned tasks'),
  releaseRuns: key(
    (release: string) => `waiters:#runs:${release}`,
    'set per release; "<run id> <capability>" of the unfinished runs that have chosen it',
  ),
  kinds: key(
    (capability: string) => `waiters:#kinds:${capability}`,
    'zset per capability; "<release> <workflow versions> <tags> <instance>" of each agent that offers it, all with score 0',
  ),
};

/** Its fields of a task. */
export const releaseFields = {
  release: text('re', 'release that it is pinned to'),
  ran_on: text('rn', 'release of the agent of its latest attempt, or empty'),
  first_release: text('rf', 'release of its first attempt, if a later one ran on another'),
  waits_for_release: flag('rw', '1: it waits while the release of its run has no agent'),
  version: text('ve', 'for a workflow that has begun: the version of its code, percent-encoded'),
  rejected_by: text('rj', "releases that do not accept its input: ',a,b,'"),
};

/** Its fields of a run. */
export const releaseRunFields = {
  releases: text('re', '"<capability>=<release>" for each service on which it has begun, separated by spaces'),
};
