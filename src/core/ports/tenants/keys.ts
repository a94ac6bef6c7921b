// Redis keys of tenants. Named like `budget`, so that existing Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const tenantKeys = {
  tenants: key('budget:tenants', 'hash; tenant -> JSON of its record, with its budget; until it is removed'),
};
