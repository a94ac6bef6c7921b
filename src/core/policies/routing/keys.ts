// Redis keys and task fields of routing.

import { text } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

/** Its fields of a task. */
export const routingFields = {
  requires: text('rq', 'tags that its agent must have: sorted, percent-encoded and separated by commas'),
};

export const routingKeys = {
  openings: key(
    (capability: string) => `openings:${capability}`,
    'hash per capability; agent id -> "<slots> <slots for P0> <instance>", then " <prefetch>" if it buffers more tasks, after a leading zero; agents that accept directly assigned tasks',
  ),
};
