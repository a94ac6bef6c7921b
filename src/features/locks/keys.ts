// Redis keys and hashes of locks.
import { defineHash, flag, json, number, text, time } from '../../base/redis/fields.js';
import { key } from '../../base/redis/keys.js';

export const lockKeys = {
  locks: key('locks', 'zset; names of the locks that are held, all with the score 0: in the order of their names'),
  lock: key((lock: string) => `lock:${lock}`, 'zset per lock; ticket -> its token; who holds the lock'),
  lockLine: key((lock: string) => `lock-line:${lock}`, 'zset per lock; ticket -> its place; who waits for the lock'),
  lockTicket: key(
    (ticket: string) => `lock-ticket:${ticket}`,
    'hash per ticket; who asked for which lock; until the lock is free again',
  ),
  lockInner: key(
    (ticket: string) => `lock-inner:${ticket}`,
    'set per ticket; tickets with which its holder waits for more locks',
  ),
  locksOf: key((instance: string) => `locks-of:${instance}`, 'set per instance; its tickets'),
  locksOfTask: key(
    (task: string) => `locks-of:#${task}`,
    'set per task; the tickets that the task owns; until they are released or the task ends',
  ),
  lockChecks: key('lock-checks', 'zset; lock -> ms when a manager checks it for deadlocks; locks with a wait queue'),
  lockInstances: key(
    'lock-instances',
    'zset; instance -> 0, or ms since when its process seems to be gone; instances that hold locks or wait for some',
  ),
  lockEnds: key(
    'lock-ends',
    'zset; ticket -> ms when others get its lock; locks with a time, and locks freed by force',
  ),
  lockTasks: key('lock-tasks', 'zset; task id -> ms since when it waits for its locks; limited tasks'),
  unlocked: key('unlocked', 'zset; task id -> ms when it got its locks; until it is ready, which a manager sees to'),
  lockNumber: key('lock-number', 'string; the greatest token or place that was given'),
  lockRecovery: key(
    'lock-recovery',
    'hash; which Redis gave the last locks, and until when none are given since it may have forgotten some',
  ),
  lockChannel: key(
    (instance: string) => `lock-notices:${instance}`,
    'channel per instance; what became of its tickets',
  ),
};

/** A ticket: one call that asks for a lock. */
export const TICKET = defineHash('TICKET', {
  lock: text('l', 'name of the lock'),
  mode: text('m', 'exclusive or shared'),
  instance: text('i', 'instance that asked for it'),
  task: text('t', 'task whose handler asked for it'),
  priority: number('p', 'class of that task, 0 to 3'),
  began: time('b', 'ms since when the caller has been at work'),
  asked_at: time('t0', 'ms when it asked'),
  within: text('w', 'tickets that the caller holds meanwhile, separated by spaces'),
  ttl: number('n', 'ms after which the lock ends unless its holder extends it'),
  token: number('k', 'token; only if the lock is held'),
  held_at: time('t1', 'ms since when it is held'),
  ends_at: time('e', 'ms when it ends unless its holder extends it'),
  together: text('g', 'of a task: all its tickets, separated by spaces; it gets their locks together'),
  forced: flag('f', '1: somebody freed the lock by force, and others get it soon'),
  kept: flag('kp', '1: the ticket outlasts the attempts of its task, and depends on no lease'),
  wait_ends_at: time('we', 'of a ticket that a task owns: ms when it stops waiting'),
  ended: json('x', 'of a ticket that a task owns: JSON of why it was refused or lost; until the task releases it'),
  recovery: number('r', 'number of the last recovery when its instance asked for the lock or said that it has it'),
});

/** What happened since Redis may last have forgotten who holds locks. */
export const RECOVERY = defineHash('RECOVERY', {
  history: text('h', 'replication id of the Redis that gave the last locks; a restart or failover changes it'),
  process: text('p', 'run_id of that Redis'),
  interpreter: text('i', 'identifies the process of that Redis instead, where scripts may not call INFO'),
  number: number('n', 'how many recoveries there were'),
  ends_at: time(
    'e',
    'ms until when nobody gets a lock that he did not have; until a manager has finished the recovery',
  ),
  lease: number('l', 'ms; the longest lease of those who took locks since the last recovery'),
  seen_at: time('s', 'ms when locks were last looked at, to the second'),
});
