// Redis keys and hashes of schedules.
import { defineHash, flag, json, number, text, time } from '../../base/redis/fields.js';
import { key } from '../../base/redis/keys.js';

export const scheduleKeys = {
  schedule: key(
    (name: string) => `schedule:${name}`,
    'hash; spec, next occurrence, last task and counters of one schedule; until it is removed',
  ),
  schedules: key(
    'schedules',
    'zset; schedule -> ms when a manager next checks it; +inf if it is paused or has no further occurrence',
  ),
};

export const SCHEDULE = defineHash('SCHEDULE', {
  spec: json('j', 'JSON of the definition'),
  revision: number('v', 'incremented on each change; a step based on an older revision is refused'),
  anchor_at: time('an', 'ms from which intervals are counted'),
  created_at: time('c', 'ms when it was created'),
  updated_at: time('u', 'ms when it was last changed'),
  paused: flag('p', '1 if it is paused'),
  next_at: time('n', 'ms of the next occurrence'),
  queued_at: time('b', 'ms of the oldest held occurrence, which waits for the previous task or for room'),
  queued_later: text('bl', 'ms of the other held occurrences, oldest first, separated by spaces'),
  waits_for: text('w', 'id of the task that the held occurrence waited for at the last check'),
  last_at: time('la', 'ms of the last occurrence that submitted a task'),
  last_task: text('lt', 'id of that task'),
  earlier_tasks: text('et', 'ids of up to 100 other tasks whose trees may be unfinished, separated by spaces'),
  fired: number('f', 'number of tasks submitted'),
  skipped: number('sk', 'number of occurrences skipped'),
});
