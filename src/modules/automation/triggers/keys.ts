// Redis keys of triggers.
import { type KeysOf, key } from '../../../base/redis/keys.js';

export const triggerKeys = {
  triggers: key('triggers', 'hash; name -> JSON of a trigger and its status; until it is removed'),
  triggerActivity: key(
    'trigger-activity',
    'hash; `<name> fired` -> how many webhooks or events started work, `<name> last` -> JSON of the latest; until the trigger is removed',
  ),
  triggerLog: key(
    (name: string, kind: string) => `trigger-log:${name}:${kind}`,
    'list; JSON of the latest `deliveries` or `refusals` of a trigger; until it is removed',
  ),
  // Named like `triggerLog`, so that existing Redis users may access it.
  triggerReports: key(
    'trigger-log:#queues:reports',
    "string; JSON of what waits in each trigger's queue and why, from the leading manager; TTL 15 s",
  ),
  retiredTriggers: key(
    'trigger-log:#queues:retired',
    'hash; subscription -> JSON of a topic trigger that was removed or given another topic; until its queue is drained',
  ),
  triggerReceipt: key(
    (name: string, digest: string) => `trigger-receipt:${name}:${digest}`,
    'string; the task that a webhook or event started; 30 days for GitHub, 7 for other webhooks, 1 for events and messages. `content-<digest>` has the digests of the first body and work with that id. `removed` marks a removed trigger for 31 days',
  ),
  triggerRate: key(
    (name: string, minute: string) => `trigger-rate:${name}:${minute}`,
    'string; the number of deliveries that a trigger admitted in one minute; a minute',
  ),
};

export type TriggerKeys = KeysOf<typeof triggerKeys>;
