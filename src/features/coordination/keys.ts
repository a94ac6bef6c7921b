// Redis keys and hashes of sync points.
import { defineHash, json, number, text, time } from '../../base/redis/fields.js';
import { key } from '../../base/redis/keys.js';

export const syncKeys = {
  sync: key(
    (id: string) => `sync:${id}`,
    'hash per sync point; its terms and rounds; p:<party> -> its last round; until the retention time after its last round has closed',
  ),
  syncRound: key(
    (id: string, round: string) => `sync-round:${id}:${round}`,
    'hash per round of a sync point; when it closes, and who has arrived; until the retention time after it has closed',
  ),
  syncCall: key(
    (id: string, call: string) => `sync-call:${id}:${call}`,
    'string per arrival of a handler; the round that it joined; as long as the round',
  ),
  syncParty: key(
    (id: string, task: string) => `sync-party:${id}:${task}`,
    'string per sync point and task; the party as which the task arrives; as long as its last round',
  ),
  syncChannel: key(
    (id: string) => `sync-passed:${id}`,
    'channel per sync point; the number of a round that has passed',
  ),
};

export const SYNC = defineHash('SYNC', {
  terms: text('t', 'digest of its parties and of how many must arrive'),
  rounds: number('r', 'the number of its last round'),
  first: number('f', 'all rounds before this one have closed'),
  closes_at: time('c', 'ms when all of its rounds have closed'),
});

export const ROUND = defineHash('ROUND', {
  closes_at: time('c', 'ms from which it accepts no arrivals'),
  arrived: json('a', 'JSON list of the parties that arrived before it passed'),
  passed: number('p', '1 if enough parties have arrived'),
});
