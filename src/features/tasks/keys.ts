// Redis keys and hashes of tasks and runs.

import { splitTaskId } from '../../base/names.js';
import type { PriorityClass } from '../../base/priority.js';
import { defineHash, flag, json, number, text, time } from '../../base/redis/fields.js';
import { key } from '../../base/redis/keys.js';

/** Keys of one run share the hash tag {run}. Indexes are global, so that one script can move a task between them (docs/adr/0001). */
const ofTask = (kind: string) => (id: string) => {
  const { run, key } = splitTaskId(id);
  return `${kind}:{${run}}${key === '' ? '' : `:${key}`}`;
};

export const taskKeys = {
  task: key(ofTask('task'), 'hash; state, attempt, token, holder and times of one task; until retention ends'),
  body: key(ofTask('body'), 'string; the body of the task message, as submitted; with the task'),
  outcome: key(ofTask('outcome'), 'string; JSON of output or error of a finished task; with the task'),
  open: key(
    ofTask('open'),
    'set; what a task waits for: of a blocked one keys of dependencies and #approval, of a suspended one ids of tasks, #run:<id> and #approval:<key>; until it goes on',
  ),
  after: key(ofTask('after'), 'list; rule and key of each dependency as submitted, e.g. "f:build"; with the task'),
  dependents: key(
    ofTask('dependents'),
    'list; rule and key of each dependent, e.g. "f:deploy"; until the task has ended and they are released',
  ),
  fallen: key(
    ofTask('fallen'),
    'list; rule and key of each dependent that cannot run, since this task did not complete; with the task, or until it is redriven',
  ),
  once: key(
    ofTask('once'),
    'hash; key -> JSON of the result of an effect that is done once for all attempts, and the requests for approval of its handler with their answers; with the task',
  ),
  waiters: key(
    (target: string) => `waiters:${target}`,
    'zset per task or run; id of a suspended task that waits for its end -> ms when it began to wait; until then',
  ),
  kept: key(
    (run: string) => `kept:${run}`,
    'zset per run; id of a task whose handler reads results of the run each time it runs -> ms when that was noted; with the run, which is kept as long as one of these tasks',
  ),
  suspended: key('suspended', 'zset; task id -> ms when a manager looks whether it can go on; suspended tasks'),
  handoffs: key(
    ofTask('handoffs'),
    'hash; number -> JSON of each request to hand the task over, and number:answer -> JSON of its answer; with the task',
  ),
  approvals: key(
    'approvals',
    'zset; "<ms since when> <task id>", all with the score 0; tasks that wait for nothing but an approval, before they run or in their handler',
  ),
  history: key(ofTask('history'), 'list; JSON of each attempt that failed or was lost, the last 20; with the task'),
  reviving: key(
    (run: string) => `reviving:{${run}}`,
    'list per run; during a redrive: keys of tasks that wait again, and whose own dependents do not all wait again yet',
  ),
  burying: key(
    'burying',
    'zset; task id -> ms when to publish its dead letter; dead tasks whose dead letter RabbitMQ has not confirmed',
  ),
  run: key(
    (run: string) => `run:{${run}}`,
    'hash; status, counters, digest and labels of a run of several tasks; until retention ends',
  ),
  members: key((run: string) => `members:{${run}}`, 'list; task keys of a run in order of submission; with the run'),
  watchers: key(ofTask('watchers'), 'set; instances that get a notice when the task ends; until then'),
  runs: key('runs', 'zset; run id -> ms submitted; every run stored'),
  underway: key(
    'underway',
    'hash; run id -> its label workflow_type, or nothing; runs of several tasks that have not ended',
  ),
  endings: key(
    'endings',
    'list; JSON of each run that ended, until a manager emits its event run.finished; the last 10,000',
  ),
  ready: key(
    (priority: PriorityClass) => `ready:p${priority}`,
    'zset per priority; task id -> ms when to dispatch or check it, plus 0.5 and checks/2048 if RabbitMQ confirmed its message; ready tasks that are not claimed',
  ),
  openings: key(
    (capability: string) => `openings:${capability}`,
    'hash per capability; agent id -> "<slots> <slots for P0> <instance>", then " <more>" if it lets more wait for a slot: how many tasks it takes without a queue; agents that take tasks in this way',
  ),
  queued: key(
    (capability: string) => `queued:${capability}`,
    'string per capability; ms until which its tasks go through queues, since there was no free slot, or a bus-only agent takes them; 1 min',
  ),
  timers: key(
    'timers',
    'zset; task id -> ms when to make it ready; scheduled and retrying tasks. A retry whose message waits in RabbitMQ has 2 s more',
  ),
  deadlines: key('deadlines', 'zset; task id -> ms of the timeout of its attempt, or of its deadline'),
  releasing: key(
    'releasing',
    'zset; task id -> ms when to continue; ended tasks with dependents that are not released yet, and tasks with an unfinished redrive',
  ),
  retention: key(
    'retention',
    'zset; run id -> ms when to delete it; finished runs, and runs whose submission was not finished',
  ),
  uniques: key(
    'uniques',
    'hash; digest of capability and unique key -> id of the task that holds it; until the task starts or ends, or the given time is over',
  ),
  windows: key('windows', 'zset; digest of a unique key that is held for a given time -> ms when that is over'),
  epoch: key(
    'epoch',
    'hash; used to notice that Redis came back with older data: how often that happened, run_id of the process, the latest time, and which tasks to dispatch again. Also the number of partitions',
  ),
  pulse: key(
    (manager: string) => `pulse:${manager}`,
    'string per manager; the number it wrote with its last heartbeat; expires 1 h later',
  ),
};

/** A task. Its parameters are stored in its body, its output and error in its outcome. */
export const TASK = defineHash('TASK', {
  state: text('s', 'blocked, scheduled, limited, ready, running, suspended, retrying, completed, dead or cancelled'),
  capability: text('c', 'what an agent must offer to run it'),
  priority: number('p', 'its class, 0 to 3'),
  max_attempts: number('m', 'failed attempts after which it is dead'),
  owner: text('o', 'instance that submitted it, and gets a notice when it ends'),
  traceparent: text('tp', 'W3C trace context it was submitted with'),
  submitted_at: time('t0', 'ms when it was stored'),
  timeout: number('n', 'ms an attempt may take'),
  not_before: time('nb', 'ms before which it must not start'),
  deadline_at: time('d', 'ms after which it is dead'),
  assigned_to: text('to', 'the only agent that may run it'),
  least_connections: flag('lc', '1: it goes to the agent with the smallest load'),
  root: text('rt', 'run from which it was submitted by way of other tasks, if not its own'),
  hops: number('hp', 'how many submissions away it is from its root'),
  digest: text('dg', 'digest of what was submitted, to recognise a repeat; only of a task that was submitted alone'),
  limit: text('lk', 'key of the limit it counts towards'),
  locks: text('lo', 'names of the locks it needs, one per line'),
  owns_tickets: flag('lt', '1: it has asked for locks that it owns across attempts'),
  tenant: text('tn', 'customer or team it is for; tenants take turns at a limit'),
  unique: text('uq', 's:<digest> or f:<digest>: the unique key it holds until it starts, or finishes'),
  in_run: flag('g', '1: it belongs to a run of several tasks'),
  watched: flag('w', '1: other instances than its owner get a notice when it ends'),
  ready_at: time('t1', 'ms when it last became ready'),
  started_at: time('t2', 'ms when its newest attempt began'),
  finished_at: time('t3', 'ms when it ended'),
  attempt: number('a', 'attempts so far, including the running one'),
  token: number('k', 'token of its newest attempt; changes with an older one are refused'),
  holder: text('h', 'instance that runs it, or ran it last'),
  began_with: text('mb', 'for a bus-only agent: token of the attempt, and the copy of the message it began with'),
  failed_attempts: number('f', 'attempts that failed'),
  lost_attempts: number('l', 'attempts whose agent was lost'),
  suspensions: number('sn', 'attempts that ended because their handler waited'),
  suspended_at: time('st', 'ms when the last of these ended'),
  reserved_agent: text('rv', 'agent at which a slot is reserved for it'),
  awaited: flag('aw', '1: suspended tasks wait for its end, or did'),
  resumes_on: text('ro', 'all or any: how many of its targets a suspended task waits for'),
  resumes_at: time('ra', 'ms when a suspended task goes on, whatever is missing'),
  wake: text('wk', 'token of the attempt that listens for new entries of its history, or "due" if there are some'),
  approval: time('ap', 'of a task that needs an approval: ms since which it waits for nothing else, or 0'),
  risk: number('ri', 'of a task that needs an approval: how risky it is, 0 to 1'),
  handoffs: number('hn', 'how often somebody asked to hand it over'),
  handed_over: number('ho', 'how often it was handed over'),
  asks: text('hq', 'number of the last handoff that somebody has to accept, and the token of the attempt that asked'),
  due_at: time('du', 'ms when its message returns from the delay queues of RabbitMQ for the next attempt'),
  confirmed_due_at: time('dc', 'the due_at of the last such message that RabbitMQ confirmed'),
  progress: number('pf', 'progress of its attempt, 0 to 1'),
  progress_note: text('pn', 'text that its attempt reported with the progress'),
  error: json('er', 'JSON of the error of its last failed attempt'),
  reason: text('r', 'why it is dead or cancelled'),
  deaths: number('x', 'how often it was dead and left a dead letter'),
  retired_by: text('rb', 'of a dead task: the workflow that repeated its step, so that it cannot be redriven'),
  failed_dependencies: number('fp', 'dependencies that did not complete, so that it cannot run; each may be redriven'),
});

/** A run of several tasks. A task that is submitted alone has none. */
export const RUN = defineHash('RUN', {
  state: text('s', 'open while it is being submitted, then running, completed or failed'),
  total: number('n', 'number of its tasks'),
  done: number('done', 'number of its tasks that ended'),
  failed: number('bad', 'number of its tasks that are dead or cancelled'),
  digest: text('dg', 'digest of what was submitted, to recognise a repeat'),
  owner: text('o', 'instance that submitted it, and gets a notice when it ends'),
  submitted_at: time('t0', 'ms when it was stored'),
  finished_at: time('t3', 'ms when its last task ended'),
  labels: json('lb', 'JSON of its labels'),
  watched: flag('w', '1: other instances than its owner get a notice when it ends'),
  awaited: flag('aw', '1: suspended tasks wait for its end, or did'),
  half_deleted: flag('gone', '1: some of its tasks are deleted already, and the others follow'),
  letters_checked: number('asked', 'how many of its first tasks were checked for unpublished dead letters'),
});

/** Used by managers to notice that Redis came back with older data. */
export const EPOCH = defineHash('EPOCH', {
  number: number('n', 'how often this was noticed, including the first start'),
  redis_process: text('run', 'run_id of the Redis process'),
  noticed_at: time('at', 'ms; nothing after this was lost'),
  redispatch_until: time('todo', 'ms; tasks whose messages RabbitMQ confirmed until then must be dispatched again'),
  taken_until: time('held', 'ms until which one manager does that'),
  latest_time: time('seen', 'ms; the latest time of the Redis clock'),
  partitions: number('parts', 'over how many partitions new runs may be spread; not set: one'),
});
