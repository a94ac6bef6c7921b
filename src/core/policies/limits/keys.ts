// Redis keys and hashes of limits.

import type { PriorityClass } from '../../../base/priority.js';
import { defineHash, number, text } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const limitKeys = {
  limits: key(
    'limits',
    'set; keys of the limits and patterns that are defined, and of other limits while they are paused, waited for, or in use under a pattern',
  ),
  limit: key(
    (limit: string) => `limit:${limit}`,
    'hash per limit; concurrency, rate, token state and the last turn served per class; while it is listed in `limits`',
  ),
  using: key(
    (limit: string) => `using:${limit}`,
    'set per limit; the tasks that hold a slot: running tasks, and ready tasks that releases up to 0.6 admitted',
  ),
  turns: key(
    (priority: PriorityClass, limit: string) => `turns:p${priority}:${limit}`,
    'zset per class and limit, or side line `<limit>#<capability>`; tenant -> its round-robin turn; tenants with waiting tasks',
  ),
  waiting: key(
    (priority: PriorityClass, limit: string, tenant: string) => `waiting:p${priority}:{${limit}}:${tenant}`,
    'zset per class, limit or side line, and tenant; task id -> ms when it first could have started; limited tasks',
  ),
  resumed: key(
    (limit: string) => `resumed:${limit}`,
    'zset per limit; task id -> class * 1e13 + ms when it resumed; limited tasks that need a slot but no rate token',
  ),
  lane: key(
    (lane: string) => `turns:lane:${lane}`,
    'zset per class, tenant, capability and combination of limits and locks; task id -> ms when it began waiting, or -1 for the head; limited tasks',
  ),
  lanes: key(
    (place: string) => `turns:lanes:${place}`,
    "set per limit, and one for '#locks'; the lanes whose head waits there",
  ),
  sideLines: key(
    (limit: string) => `turns:side:${limit}`,
    'set per limit; "<class>#<capability>", with "@<agent>" for an inbox, of each side line: tasks that wait for their own agents',
  ),
  invitations: key(
    (limit: string) => `turns:invited:${limit}`,
    'hash per limit; task id -> "<weight> <ms when invited> <ms until which other routes respect it> <route>"; its ready tasks',
  ),
  busOnly: key(
    (capability: string) => `turns:bus:${capability}`,
    'string per capability; written only by releases up to 0.6, for a bus-only agent that started a task unasked; 30 days',
  ),
  declaredLimits: key(
    'turns:declared',
    'hash; capability -> the limits that its agents declare, or that its last agent declared',
  ),
  limitDeclarations: key(
    (capability: string) => `turns:declared:${capability}`,
    'hash per capability; agent id -> the limits that it declares on the capability',
  ),
  refills: key('refills', 'zset; limit -> ms when a manager next admits its tasks or deletes its idle state'),
};

/** A limit or a pattern. */
export const LIMIT = defineHash('LIMIT', {
  concurrency: number('co', 'maximum number of concurrent tasks'),
  tokens: number('rt', 'number of tokens per period; a task spends its weight'),
  per_ms: number('rm', 'length of the period in ms'),
  burst: number('rb', 'number of tokens that can accrue, if fewer than one period has'),
  spent_until: number('su', 'ms until which its tokens are spent'),
  spent_at: number('sa', 'under a pattern: ms when tokens were last spent'),
  last_weight: number('sw', 'weight of the task that last spent tokens'),
  stopping: text('sg', 'the slots of cancelled tasks whose handlers have not returned: id and expiry in ms of each'),
  kept: text('kp', 'capacity kept for an overtaken task: its id, weight, ms when it began waiting, and the expiry'),
  paused_until: number('pu', 'ms until which none of its tasks starts'),
  class_order: text(
    'ko',
    'while several classes wait: tasks that overtook P1, P2 and P3, consecutive P0 tasks, and the classes that are owed a turn',
  ),
  last_turn: number('c', 'followed by a class, 0 to 3: the last turn served in that class'),
});

/** Its fields of a task. */
export const limitFields = {
  limit: text('lk', "keys of its limits, with weights other than 1: 'customer:Acme,openai=1200'"),
  declared: text('lld', 'its capability and the limits declared on it, if `limit` includes those'),
  own_limit: text('llo', 'with `declared`: the limits that it was submitted with'),
  lane: text('lln', 'while it waits for several limits, or a limit and locks: its lane'),
  limited_at: number(
    'llt',
    'its age in wait queues, if later than its submission: ms when it first could have started',
  ),
  resumes: number('llr', '1 if it continues after a suspension, and needs no tokens'),
  rescued_at: number('llx', 'when a task with limits was last reclaimed from a lost agent'),
  refusals: number('llf', 'claims that its limits refused since it last started'),
  lends: text('lls', 'keys of its limits that its descendants or awaited tasks need too'),
  lender: text('llb', 'running task that shares a limit with it and may wait for it'),
  lends_in: number('lli', 'token of the attempt whose handler waits for other tasks, and has lent those slots'),
  waits_at: text('llw', "as the head of its lane: the limit at which it waits, or '#locks'"),
  moves: number('llm', 'as the head of its lane: how often it has moved to another limit or to its locks'),
};
