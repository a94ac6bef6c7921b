// Redis keys of releases and routes. They are named like `waiters`, so that existing Redis users may access them.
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
  traits: key(
    'waiters:#traits',
    'hash; instance -> "<release> <workflow versions> <tags>" of an agent that has any; until the instance is removed',
  ),
  kinds: key(
    (capability: string) => `waiters:#kinds:${capability}`,
    'zset per capability; "<release> <workflow versions> <tags> <instance>" of each agent that offers it, all with score 0',
  ),
  routes: key(
    'waiters:#routes',
    'zset; route -> ms when a manager dispatches the first task of its pick list; routes whose tasks wait for a fitting agent',
  ),
};
