// Redis keys that relate the working copy of the configuration to PostgreSQL. Named like `waiters`, so that existing
// Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const configurationKeys = {
  configurationChecks: key(
    'waiters:#configuration',
    'hash; kind of configuration -> "<ms> <revision>" of its last comparison with PostgreSQL; #turn -> the comparison in progress',
  ),
  configurationBases: key(
    (kind: string) => `waiters:#configuration:${kind}`,
    'hash per kind of configuration; =<name> -> "<revision> <digest>" of what PostgreSQL has; !<name> -> µs of a change that it lacks',
  ),
  configurationChange: key(
    (id: string) => `waiters:#configuration:#change:${id}`,
    'string per change in progress; its absence shows that Redis lost data during the change; TTL 1 min',
  ),
};
