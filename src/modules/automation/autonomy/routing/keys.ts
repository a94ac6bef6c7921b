// Redis keys of learned routing. The keys that the registry's scripts use are in core/registry/keys.ts.
import { type KeysOf, key } from '../../../../base/redis/keys.js';

export const routingKeys = {
  routing: key(
    'routing',
    'hash; capability -> JSON statistics of its agents and of learned routing; until 30 days without a task',
  ),
  routingModes: key(
    'routing-modes',
    'hash; capability -> JSON of the mode that an operator set; until it is reset to auto',
  ),
};

export type RoutingKeys = KeysOf<typeof routingKeys>;
