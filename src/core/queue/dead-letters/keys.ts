// Redis keys for dead letters.
import { key } from '../../../base/redis/keys.js';

export const letterKeys = {
  letters: key('letters', 'zset; dead letter id -> time of death in ms; the index of the dead-letter queues'),
  shelves: key('shelves', 'set; names of all dead-letter queues that have ever held a dead letter'),
  letter: key('letter', 'hash; dead letter id -> JSON without the body; kept until it is replayed or discarded'),
  // These three are named like `label`, so that existing Redis users may access them.
  letterTenants: key(
    'label:#letters',
    'hash; dead letter id -> "<time of death in ms> <tenant, if any>"; deleted with the dead letter',
  ),
  tenantLetters: key(
    (tenant: string) => `label:#letters:{${tenant}}`,
    'zset per tenant; dead letter id -> time of death in ms; deleted with the dead letter',
  ),
  refusals: key(
    (id: string) => `label:#refused:{${id}}`,
    'hash per id of a published message that was not stored; dead letter id -> JSON of its error; deleted with the dead letter',
  ),
  edited: key('edited', 'hash; dead letter id -> JSON of the edited body and the edits; deleted with the dead letter'),
  redriven: key(
    'redriven',
    'zset; "<dead letter id>@<time of death in ms>" -> time of replay in ms; kept for 30 days, so that the message is not indexed again',
  ),
  discarded: key(
    'discarded',
    'zset; "<dead letter id>@<time of death in ms>" -> time of discard in ms; kept for 30 days, so that the message is not indexed again',
  ),
  successes: key('successes', 'hash; capability -> JSON of the agent, version and schema of its last completed task'),
};
