// Redis keys for dead letters.
import { key } from '../../../base/redis/keys.js';

export const letterKeys = {
  letters: key('letters', 'zset; dead letter id -> time of death in ms; the index of the dead-letter queues'),
  shelves: key('shelves', 'set; names of all dead-letter queues that have ever held a dead letter'),
  letter: key('letter', 'hash; dead letter id -> JSON without the body; kept until it is replayed or discarded'),
  letterEntries: key(
    'letter:entries',
    'hash; dead letter id -> JSON of its entries in the indexes and counts, by which they are removed with it',
  ),
  letterIndex: key(
    (name: string) => `letter:index:${name}`,
    'zset per capability, queue and cause; dead letter id -> time of death in ms; deleted with the dead letter',
  ),
  causes: key('letter:causes', 'set; "<fingerprint>:<capability>" of each cause that has dead letters'),
  causeCounts: key(
    (cause: string) => `letter:counts:${cause}`,
    'hash per cause; its bytes, and its dead letters by agent, version and subscription; deleted with the last',
  ),
  causeMessages: key(
    (cause: string) => `letter:messages:${cause}`,
    'zset per cause; error message -> number of dead letters; deleted with the last',
  ),
  // These five are named like `label`, so that existing Redis users may access them.
  letterNames: key(
    'label:#letter-names',
    'zset in lexical order; "<digest of a task, run or message id> <dead letter id>"; deleted with the dead letter',
  ),
  linkedRuns: key(
    'label:#letter-runs',
    'set; runs with dead letters that other tasks may await or supersede; until their last dead letter is deleted',
  ),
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
  // Named like `replay`, so that existing Redis users may access it.
  unfinishedReplay: key(
    (digest: string) => `replay:#begun:${digest}`,
    'string per selection of a bulk replay; ms when that replay began; until it finishes, or for a day',
  ),
  successes: key('successes', 'hash; capability -> JSON of the agent, version and schema of its last completed task'),
};
