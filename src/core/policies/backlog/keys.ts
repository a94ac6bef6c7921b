// The Redis keys of the backlog index. They are named like `waiters`, so that existing Redis users may access them.
import { text, usual } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const backlogKeys = {
  backlogGroups: key('waiters:#backlog', 'zset; the name of each group of the backlog that has tasks, with score 0'),
  backlogGroup: key(
    (group: string) => `waiters:#backlog:${group}`,
    'zset per "<route> <class> <kind of wait>", and per ~tenant; id of a waiting task -> ms since when it waits, or when it is due; until its last task leaves',
  ),
  backlogStarts: key('waiters:#backlog-starts', 'hash; group -> ms when one of its tasks last started; with the group'),
  backlogOverflows: key(
    'waiters:#overflows',
    'hash; capability -> the estimated number of its published tasks that a cap has left in RabbitMQ; until its queues are empty',
  ),
  waitlists: key(
    'waiters:#waitlists',
    'set; "<name of a cap>.p<class>", or ".r<class>" for runs, of each waitlist that has tickets',
  ),
  waitlist: key(
    (list: string) => `waiters:#waitlist:${list}`,
    'hash per waitlist; digest of a published task or run -> whether its original message is "queued" or "dropped"; until the task is stored',
  ),
  backlogCaps: key(
    'waiters:#caps',
    'hash; capability:<name> or tenant:<name> -> the maximum of its backlog; until an operator removes it',
  ),
};

/** Its fields of a task. */
export const backlogFields = {
  counted_in: usual(text('bk', 'its group in the backlog index, or empty')),
};
