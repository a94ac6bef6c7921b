// Redis keys and hashes for locks.
import { defineHash, flag, json, number, text, time } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const lockKeys = {
  locks: key('locks', 'zset; names of held locks, all with score 0, so that they sort by name'),
  lock: key((lock: string) => `lock:${lock}`, 'zset per lock; ticket -> its token; the holders'),
  lockLine: key((lock: string) => `lock-line:${lock}`, 'zset per lock; ticket -> its position; the wait queue'),
  lockTicket: key(
    (ticket: string) => `lock-ticket:${ticket}`,
    'hash per ticket; one lock request; kept until the lock is released',
  ),
  lockInner: key(
    (ticket: string) => `lock-inner:${ticket}`,
    'set per ticket; the nested requests for which its holder is waiting',
  ),
  locksOf: key((instance: string) => `locks-of:${instance}`, 'set per instance; its tickets'),
  locksOfTask: key(
    (task: string) => `locks-of:#${task}`,
    'set per task; the tickets that the task owns; until they are released or the task ends',
  ),
  lockChecks: key('lock-checks', 'zset; lock -> ms when a manager checks it for deadlocks; locks with a wait queue'),
  lockInstances: key(
    'lock-instances',
    'zset; instance -> 0, or ms when its process was found to be gone; instances that hold or wait for locks',
  ),
  lockEnds: key(
    'lock-ends',
    'zset; ticket -> ms when its lock can be granted again; locks with a TTL, and force-released locks',
  ),
  lockTasks: key('lock-tasks', 'zset; task id -> ms when it started waiting for its locks; limited tasks'),
  unlocked: key('unlocked', 'zset; task id -> ms when it acquired its locks; until a manager makes it ready'),
  lockNumber: key('lock-number', 'string; the highest token or queue position issued'),
  lockRecovery: key(
    'lock-recovery',
    'hash; which Redis server granted the last locks, and until when grants are paused after possible data loss',
  ),
  lockChannel: key(
    (instance: string) => `lock-notices:${instance}`,
    'channel per instance; state changes of its tickets',
  ),
};

/** A ticket: one request for a lock. */
export const TICKET = defineHash('TICKET', {
  lock: text('l', 'name of the lock'),
  mode: text('m', 'exclusive or shared'),
  instance: text('i', 'requesting instance'),
  task: text('t', 'task whose handler requested the lock'),
  priority: number('p', 'priority class of that task, 0 to 3'),
  began: time('b', 'ms when the caller started work'),
  asked_at: time('t0', 'ms when the lock was requested'),
  within: text('w', 'tickets that the caller already holds, separated by spaces'),
  ttl: number('n', 'ms after which the lock expires unless its holder extends it'),
  token: number('k', 'token; only if the lock is held'),
  held_at: time('t1', 'ms when the lock was granted'),
  ends_at: time('e', 'ms when the lock expires unless its holder extends it'),
  together: text('g', 'all tickets of the task, separated by spaces; their locks are granted atomically'),
  route: text('ro', 'tickets of a task: its class and the queue of its message'),
  position: number('po', 'tickets of a task: its position in the wait queue, to which it can return'),
  invited_at: time('iv', 'tickets of a task: ms when it became ready; until it starts, others may take the lock'),
  refusals: number('rf', 'tickets of a task: how often an agent claimed it after its invitation had lapsed'),
  overtaken: number('ov', 'grants to more urgent waiters while it was the first of its class'),
  reserved_at: time('va', 'tickets of a task with several locks: ms when it last reserved those that were free'),
  reservations: number('vn', 'tickets of a task with several locks: how often it has reserved them'),
  forced: flag('f', '1: the lock was force-released and will be granted again shortly'),
  kept: flag('kp', '1: the ticket outlasts the attempts of its task, and depends on no lease'),
  wait_ends_at: time('we', 'task-owned tickets: ms when the wait times out'),
  ended: json('x', 'task-owned tickets: JSON of why it was refused or lost; until the task releases it'),
  ended_at: time('xa', 'task-owned tickets: ms when it was refused or lost'),
  recovery: number('r', 'number of the last recovery when the instance requested or confirmed the lock'),
});

/** The state of lock recovery, which starts whenever Redis may have lost lock data. */
export const RECOVERY = defineHash('RECOVERY', {
  history: text('h', 'replication id of the Redis that granted the last locks; a restart or failover changes it'),
  process: text('p', 'run_id of that Redis'),
  interpreter: text('i', 'identifies the process of that Redis instead, where scripts may not call INFO'),
  number: number('n', 'number of recoveries so far'),
  ends_at: time('e', 'ms until which no new lock is granted; set until a manager has finished the recovery'),
  lease: number('l', 'ms; the longest lease of any lock holder since the last recovery'),
  revoked: number('v', 'increases whenever a task-owned ticket is force-released'),
  seen_at: time('s', 'ms when locks were last accessed, to the second'),
});

/** Its fields of a task. */
export const lockFields = {
  locks: text('lo', 'names of the locks it needs, one per line'),
  owns_tickets: flag('lt', '1: it has requested locks that it owns across attempts'),
};
