// Redis keys of the overview.
import { type KeysOf, key } from '../../../base/redis/keys.js';

export const overviewKeys = {
  memory: key(
    'memory',
    'string; "<used bytes> <limit>" of this Redis, recorded by managers if scripts cannot read them; TTL 30 s',
  ),
  managerSettings: key(
    'manager-settings',
    'string; JSON list of the settings and names of secrets that the latest manager has, and a stand-in needs; absent if there are none',
  ),
};

export type OverviewKeys = KeysOf<typeof overviewKeys>;
