// Redis keys and hashes of tasks and runs.

import { splitTaskId } from '../../../base/names.js';
import type { PriorityClass } from '../../../base/priority.js';
import { defineHash, flag, json, number, text, time, usual } from '../../../base/redis/fields.js';
import { type KeyKind, key } from '../../../base/redis/keys.js';

/**
 * The keys of one run share the hash tag {run}. Indexes are global, so that one script can move a task between them
 * (docs/internals/adr/0014).
 */
function taskKey(kind: string, description: string): KeyKind<(id: string) => string> {
  const ofTag = (tag: string): string => `${kind}:${tag}`;
  return { name: (id) => ofTag(tagOf(id)), description, ofTag };
}

/** Like `tag` in task/ids.lua. */
function tagOf(id: string): string {
  const { run, key } = splitTaskId(id);
  return key === '' ? `{${run}}` : `{${run}}:${key}`;
}

export const taskKeys = {
  task: taskKey('task', 'hash; state, attempt, token, holder and times of one task; until retention ends'),
  body: taskKey('body', 'string; the body of the task message, as submitted; with the task'),
  outcome: taskKey(
    'outcome',
    'string; JSON of the output (or `output_blob`, its reference) or error of a finished task; with the task',
  ),
  open: taskKey(
    'open',
    'set; what a task waits for: dependency keys, #approval, #order, #replaced and #outcome if blocked, task ids, #run:<id> and #approval:<key> if suspended; until the wait ends',
  ),
  after: taskKey('after', 'list; rule and key of each dependency as submitted, e.g. "f:build"; with the task'),
  dependents: taskKey(
    'dependents',
    'list; rule and key of each dependent, e.g. "f:deploy"; until the task has ended and they are released',
  ),
  fallen: taskKey(
    'fallen',
    'list; rule and key of each dependent that cannot run because this task did not complete; with the task, or until it is redriven',
  ),
  once: taskKey(
    'once',
    'hash; key -> JSON result (or @ and its blob reference) of an effect that runs once across attempts, plus the approval requests of the handler and their answers, the receipts of model calls whose steps have not ended, and an outcome that waits for the dependencies of the task; with the task',
  ),
  waiters: key(
    (target: string) => `waiters:${target}`,
    'zset per task or run; id of a suspended task waiting for it -> ms when the wait started; until it finishes',
  ),
  // The keys from here to `failedReplies` are named like `waiters`, so that existing Redis users may access them.
  orderQueue: key(
    (orderKey: string) => `waiters:#order:${orderKey}`,
    'zset per order key; id of an unfinished task -> its position, or 0 for a head that keeps its turn against a replayed task; until its last task ends',
  ),
  orderCounter: key('waiters:#order', 'hash; last -> the latest position given to a task with an order key'),
  stopping: key(
    'waiters:#stopping',
    'zset; id and order key of a cancelled task whose handler may still be running -> ms when it loses its locks and its order key',
  ),
  replacing: key(
    'waiters:#replacing',
    'hash; digest of a unique key, or id of a skipped task -> a task of its work that has not stopped, or empty; until its successors are released',
  ),
  replaced: key(
    (digest: string) => `waiters:#replaced:${digest}`,
    'hash per unique key or skipped task; task id or #run:<id> that was replaced or skipped -> its root; until the code of its tree has returned',
  ),
  successors: key(
    (digest: string) => `waiters:#successors:${digest}`,
    'list per unique key or skipped task; ids of the tasks that wait for its work to stop; until then',
  ),
  holders: key(
    (digest: string) => `waiters:#holders:${digest}`,
    'string per unique key with `replace`; digests of the ids of its last 400 holders; expires 30 days after the last',
  ),
  namedEnds: key(
    'waiters:#named-ends',
    'zset; id of a run with a name -> ms when it last ended; with the run, and at most 10,000',
  ),
  merges: key(
    'waiters:#merged',
    'hash; id of a merged submission -> "<task that runs in its place> <ms when that was submitted> <digest>"; valid while that task is stored',
  ),
  mergeChecks: key(
    'waiters:#merged-checks',
    'zset; id of a merged submission -> ms when to check whether its task is still stored',
  ),
  pickList: key(
    (name: string) => `waiters:#pick:${name}`,
    'zset per capability, per @agent and per route; task id -> its class, whether it is new, and ms when it became ready; the ready tasks without a message',
  ),
  unasked: key(
    (agent: string) => `waiters:#unasked:${agent}`,
    'string per bus-only agent; the latest task that has left a pick list for its inbox; 30 s',
  ),
  routes: key(
    'waiters:#routes',
    'zset; name of a pick list -> ms when a manager serves it; the lists with entries, except those of agents that pick',
  ),
  oldTombstones: key(
    'waiters:#spare',
    'zset; "<task id> <attempt>", then " <deaths>" after a move -> ms when its message became obsolete; written up to release 0.7, and expires after 30 days',
  ),
  tombstones: key(
    (place: string) => `waiters:#tombstones:${place}`,
    'zset per capability, and #copies for the ingest queue; digest of the id of a deleted task -> ms from which an empty queue proves that it has no message; until then',
  ),
  erased: key('waiters:#erased', 'set; digests of the ids of erased runs and standalone tasks; permanent'),
  drained: key(
    'waiters:#drained',
    'hash; capability or #copies -> ms when its queues were last empty, or 0; while it has tombstones, and for one retention period',
  ),
  outOfTurn: key(
    'waiters:#out-of-turn',
    'zset; id of a published task that waits for a manager to store it in order -> ms when an agent last deferred it; 10 s',
  ),
  expiring: key(
    'waiters:#expiring',
    'zset; id of a task with an expiration -> ms when to end it if it has not started',
  ),
  expirations: key(
    'waiters:#expirations',
    'hash; capability -> the default expiration in ms that the latest agent to offer it has declared',
  ),
  delivered: key(
    (queue: string) => `waiters:#delivered:${queue}`,
    'string per task queue, and with :published for the messages of other programs in it; ms up to which the messages published to it have been delivered; 1 h',
  ),
  replies: key(
    'waiters:#replies',
    'zset; "<task id> <JSON of a request for a reply>" -> ms when to send or check it, plus tries/1024; until RabbitMQ confirms the reply',
  ),
  failedReplies: key(
    'waiters:#failed-replies',
    'hash; a member of waiters:#replies -> why its latest delivery failed; until RabbitMQ confirms the reply',
  ),
  kept: key(
    (run: string) => `kept:${run}`,
    'zset per run; id of a task whose handler reads results of the run on every attempt, or "#key:<ms>" for the end of its unique key -> ms when that was recorded; with the run, which is retained as long as any of these',
  ),
  suspended: key('suspended', 'zset; task id -> ms when a manager checks whether it can resume; suspended tasks'),
  handoffs: taskKey(
    'handoffs',
    'hash; number -> JSON of each handoff request, and number:answer -> JSON of its answer; with the task',
  ),
  approvals: key(
    'approvals',
    'zset; "<ms when the wait started> <task id>", all with score 0; tasks waiting only for an approval, either to start or in their handler',
  ),
  history: taskKey(
    'history',
    'list; JSON of the last 20 failed or lost attempts, and of the last 100 decisions, edits, replays and earlier deaths; with the task',
  ),
  reviving: key(
    (run: string) => `reviving:{${run}}`,
    'list per run; during a redrive: keys of revived tasks whose dependents are not all revived yet',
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
  watchers: taskKey('watchers', 'set; instances and logs of ends to notify when the task ends; until then'),
  // Named like `kept`, so that existing Redis users may access it.
  endLog: key(
    (reader: string) => `kept:#ends:${reader}`,
    'list; the ends of the tasks, approvals, votes and lock requests for which a task with many open waits is waiting; 10 minutes, or a day while it is cached',
  ),
  runs: key('runs', 'zset; run id -> ms submitted; every run stored'),
  tree: key(
    (root: string) => `tree:{${root}}`,
    'zset per root; run id -> ms submitted; the other runs that contain descendants of the root, until they are deleted',
  ),
  label: key(
    (digest: string) => `label:${digest}`,
    'zset per label name and value, and per source id; run id -> ms submitted; runs that contain tasks with the label, until they are deleted',
  ),
  // Named like `label`, so that existing Redis users may access it.
  tenantRuns: key(
    (tenant: string) => `label:#tenant:{${tenant}}`,
    'zset per tenant; run id -> ms submitted; runs that contain tasks of the tenant, until they are deleted',
  ),
  labelFields: key(
    'label:#fields',
    'hash; capability -> JSON of the input fields that become labels, as the latest agent to offer it has declared them',
  ),
  deadRuns: key('label:#dead', 'zset; run id -> ms submitted; runs in which a task has died, until they are deleted'),
  outcomeRuns: key(
    (capability: string) => `label:#outcomes:{${capability}}`,
    'zset per capability; run id -> ms submitted; runs in which one of its tasks has died or an approval was decided, until they are deleted',
  ),
  indexed: key('indexed', 'hash; run id -> the tree, label and tenant indexes that contain the run; with the run'),
  underway: key('underway', 'hash; run id -> its label workflow_type, or empty; unfinished runs of several tasks'),
  endings: key(
    'endings',
    'list; JSON of each finished run, until a manager emits its run.finished event; the last 10,000',
  ),
  ready: key(
    (priority: PriorityClass) => `ready:p${priority}`,
    'zset per priority; task id -> ms when to dispatch or check it, plus 0.5 and checks/2048 if it is listed or RabbitMQ confirmed its message; ready tasks that are not claimed',
  ),
  openings: key(
    (capability: string) => `openings:${capability}`,
    'hash per capability; agent id -> "<slots> <slots for P0> <instance>", then " <prefetch>" if it buffers more tasks, after a leading zero; agents that accept directly assigned tasks',
  ),
  queued: key(
    (capability: string) => `queued:${capability}`,
    'string per capability; ms until which its tasks go through queues, because no slot was free or a bus-only agent consumes them; 1 min',
  ),
  timers: key('timers', 'zset; task id -> ms when to make it ready; scheduled and retrying tasks'),
  deadlines: key('deadlines', 'zset; task id -> ms of the timeout of its attempt, or of its deadline'),
  releasing: key(
    'releasing',
    'zset; task id -> ms when to continue; ended tasks with dependents that are not released yet, and tasks with an unfinished redrive',
  ),
  retention: key(
    'retention',
    'zset; run id -> ms when a manager checks whether to delete it; finished runs, and runs whose submission was not finished',
  ),
  cancelled: key(
    (root: string) => `cancelled:{${root}}`,
    'hash per root; task id or #run:<id> that was cancelled with its descendants -> "<ms> <tasks of the run> <the same id> <requester>", and likewise <that id>><task id> for a task that is exempt because it was replayed or added later; until the tasks that it covers are deleted',
  ),
  sweeps: key(
    'sweeps',
    'zset; root -> ms when a manager ends the tasks of its cancelled subtrees, or deletes their marks',
  ),
  uniques: key(
    'uniques',
    'hash; digest of a unique key -> id of the task or run that holds it, and <digest>^ -> the last holder of a key with `replace`; until the holder starts or ends, or the window expires',
  ),
  windows: key('windows', 'zset; digest of a unique key held for a fixed window -> ms when the window expires'),
  epoch: key(
    'epoch',
    'hash; state for detecting that Redis lost recent writes: the number of losses, run_id of the process, the latest time, and which tasks to redispatch. Also the number of partitions, and the retention policy',
  ),
  pulse: key(
    (manager: string) => `pulse:${manager}`,
    'string per manager; the number it wrote with its last heartbeat; expires 1 h later',
  ),
};

/** The kernel's fields of a task. core/policies/keys.ts adds those of the policies. Its parameters are stored in its body, its output and error in its outcome. */
export const queueFields = {
  state: usual(
    text('s', 'blocked, scheduled, limited, ready, running, suspended, retrying, completed, dead or cancelled'),
  ),
  capability: usual(text('c', 'capability required to run it')),
  moved_from: text('c0', 'its capability before each move, separated by spaces'),
  priority: usual(number('p', 'its class, 0 to 3')),
  submitted_priority: number('p0', 'the class that it was submitted with, once its priority has been changed'),
  max_attempts: usual(number('m', 'failed attempts after which it is dead')),
  owner: usual(text('o', 'instance that submitted it and is notified when it ends')),
  traceparent: usual(text('tp', 'W3C trace context it was submitted with')),
  traced_end: time('tz', 'ms of its latest end whose span was exported'),
  submitted_at: usual(time('t0', 'ms when it was stored')),
  timeout: number('n', 'timeout per attempt, in ms'),
  not_before: time('nb', 'ms before which it must not start'),
  is_held: flag('hr', '1: a repair has stored it from a waitlist, and only that has set `not_before`'),
  deadline_at: time('d', 'ms after which it is dead'),
  expiration: number(
    'ex',
    'ms that it may wait for its first attempt, unless its published message has set `start_by`',
  ),
  start_by: time('sb', 'ms when it expires, and its first attempt can no longer start'),
  unstarted: number('us', 'with `start_by`: attempts that ended before their handler'),
  published_in: usual(number('mp', 'class of the task queue that has its published message')),
  arrival: usual(number('arv', 'orders the tasks with a chosen id that were stored in one ms')),
  fingerprint: usual(text('fi', 'digest of the published message from which it was stored')),
  reply: text('ry', 'JSON of the request for a reply in that message'),
  replies_owed: number('ryn', 'number of its requests in the outbox of replies, which retain it'),
  sent_at: usual(time('ms', 'ms when the confirm of its latest message was recorded')),
  assigned_to: text('to', 'the only agent that may run it'),
  requires: usual(text('rq', 'tags that its agent must have: sorted, percent-encoded and separated by commas')),
  least_connections: usual(flag('lc', '1: it is routed to the least loaded agent')),
  root: usual(text('rt', 'root run from which it descends, if different from its run')),
  hops: usual(number('hp', 'number of submissions between its root and it')),
  parent: usual(text('pa', 'task whose handler submitted it')),
  ancestors: text('an', 'tasks above its parent, from the top down, separated by spaces'),
  step: usual(text('sp', 'its name in its tree')),
  source_id: text('si', 'id of the message from which a trigger started it, or its idempotency key'),
  labels: json('lb', 'JSON of its labels, including inherited ones'),
  added_labels: json('lba', 'JSON of the names of those that come from an input or a handler'),
  detached: flag('dt', '1: a cancellation from above stops at it'),
  expects_children: flag('ec', '1: a caller has named it as a parent before its first attempt'),
  shared_with: text(
    'shw',
    'ids of the other tasks that have submitted it too, separated by spaces; *: a client, or many',
  ),
  detached_ancestor: text('da', 'nearest detached task above it'),
  untrusted: json('ut', 'JSON of its mark, if it is untrusted: the source, and the tasks that passed the mark on'),
  defaults: usual(
    number('df', '1 from its first attempt on. 0, or absent after that attempt: it began without the safe rules'),
  ),
  digest: usual(text('dg', 'digest of the submission, to detect a repeat; standalone tasks only')),
  withheld_by: text('wh', 'for a ready task without a message: what it waits for, such as a pause or a breaker'),
  listed_in: usual(text('pl', 'the pick list in which it waits, instead of having a message')),
  tenant: text('tn', 'customer or team it belongs to; a limit serves tenants round-robin'),
  unique: text('uq', 's:<digest> or f:<digest>: the unique key it holds until it starts, or finishes'),
  replaces: text('rpk', 'digest of the unique key with `replace` of the task or its run'),
  replaceable: flag('rpa', '1: newer work may replace it or a task above it, and then waits for its handler'),
  replaced_by: text('rpb', 'the task that has replaced it'),
  replay_priority: text('rpp', 'the class that its run was given while it was running, for a replay'),
  undo: text('und', 'for a workflow: the key of its latest compensation task'),
  body_tail: number('bt', 'for a debounced task: bytes of its body after the parameters'),
  merged: number(
    'mg',
    'debounced submissions that replaced its input; 0 if a routing key supplied its priority, -1 if its address or keys were derived too',
  ),
  order_key: text('ok', 'its order key'),
  order_position: number('op', 'its position among the tasks of its order key'),
  in_run: usual(flag('g', '1: it belongs to a run of several tasks')),
  watched: flag('w', '1: instances other than its owner are notified when it ends'),
  ready_at: usual(time('t1', 'ms when it last became ready')),
  started_at: usual(time('t2', 'ms when its latest attempt started')),
  finished_at: time('t3', 'ms when it ended'),
  attempt: usual(number('a', 'attempts so far, including the running one')),
  token: usual(number('k', 'token of its latest attempt; changes with an older token are rejected')),
  holder: usual(text('h', 'instance that runs it, or ran it last')),
  renewed_at: time('mr', 'ms when its bus-only agent last listed it or asked for it again'),
  queued_for: usual(
    number(
      'mq',
      'attempt for which RabbitMQ has a message from its publisher, or from before a pause; 0: a confirm may follow',
    ),
  ),
  began_with: text('mb', 'for a bus-only agent: token of the attempt, and the copy of the message it started from'),
  failed_attempts: number('f', 'attempts that failed'),
  lost_attempts: number('l', 'attempts whose agent was lost'),
  failed_on: text('fo', 'the instances on which it has failed, the latest first and at most 8; a retry prefers others'),
  rate_limited: number('rl', 'attempts that met a rate limit of a provider, and did not count as failed'),
  outage: json(
    'og',
    'JSON: the failures that have cost no attempts: since when, how many, and the breaker of the latest one',
  ),
  waits_for_breaker: text('wb', 'the breaker of a service; it does not run again while that is open'),
  suspensions: number('sn', 'attempts that ended in a suspension'),
  interruptions: number('itr', 'attempts that only reported that its single attempt was interrupted'),
  suspended_at: time('st', 'ms when it was last suspended'),
  awaited: flag('aw', '1: suspended tasks are or were waiting for it'),
  resumes_on: text('ro', 'all or any: how many of its targets a suspended task waits for'),
  resumes_at: time('ra', 'ms when a suspended task resumes even if targets are pending'),
  cached: flag(
    'wc',
    '1: its holder has kept its code in memory through a suspension, and `open` outlasts the next one',
  ),
  resident: flag('wm', '1: it is suspended, but its handler waits in the memory of its holder, and keeps its token'),
  recalled: flag('wr', '1: a cached or resident task can resume, and its holder has been told'),
  wake: text('wk', 'token of the attempt that listens for new entries of its history, or "due" if there are some'),
  history_mark: text(
    'hm',
    'with PostgreSQL: position and digest of the latest entry that an attempt added to its history',
  ),
  approval: time('ap', 'for a task that needs approval: ms since it has been waiting only for that, or 0'),
  risk: number('ri', 'for a task that needs approval: its risk, 0 to 1'),
  handoffs: number('hn', 'number of handoff requests'),
  handed_over: number('ho', 'number of completed handoffs'),
  handed_from: text('hf', 'its capability before each handoff, separated by spaces'),
  asks: text('hq', 'number of the last handoff that requires acceptance, and the token of the requesting attempt'),
  due_at: time('du', 'ms when its latest retry is or was due'),
  emitted: flag('em', '1: an attempt has stored chunks'),
  active_at: time('pt', 'ms when an attempt last reported progress, stored chunks or recorded an effect'),
  progress: number('pf', 'progress of its attempt, 0 to 1'),
  progress_note: text('pn', 'note that its attempt reported with the progress'),
  error: json('er', 'JSON of the error of its last failed attempt'),
  tool_errors: text('te', 'latest distinct errors of its tool calls and warnings about its code, one per line'),
  reason: text('r', 'why it is dead or cancelled'),
  deaths: number('x', 'number of times it was dead-lettered or moved'),
  retired_by: text('rb', 'for a dead task: the workflow that retried its step, which prevents a redrive'),
  continues: flag('cn', '1: it continues after a failed dependency, once all tasks above it have ended'),
  failed_dependencies: number(
    'fp',
    'number of dependencies that did not complete and prevent it from running; each may be redriven',
  ),
};

/** A run of several tasks. A standalone task has no run hash. */
export const queueRunFields = {
  state: text('s', 'open while it is being submitted, then running, completed or failed'),
  total: number('n', 'number of its tasks'),
  done: number('done', 'number of its tasks that ended'),
  failed: number('bad', 'number of its tasks that are dead or cancelled, except the skipped ones'),
  repairs: number('rep', 'number of times that one of its dead tasks was replayed, skipped or completed'),
  digest: text('dg', 'digest of the submission, to detect a repeat'),
  owner: text('o', 'instance that submitted it and is notified when it ends'),
  submitted_at: time('t0', 'ms when it was stored'),
  finished_at: time('t3', 'ms when its last task ended'),
  traced_end: time('tz', 'ms of its latest end whose span was exported'),
  labels: json('lb', 'JSON of its labels'),
  added_labels: json('lba', 'JSON of the names of the labels that were added to its tasks'),
  name: text('nm', 'its name'),
  priority: number('p', 'the class of the tasks that state none'),
  deadline_at: time('d', 'ms after which its tasks are dead'),
  unique: text('uq', 'digest of the unique key that it holds until it ends'),
  replaces: flag('rpk', '1: its unique key has `replace`'),
  replaced_by: text('rpb', 'the run that has replaced it'),
  reply: text('ry', 'JSON of the request for a reply in its published message'),
  replies_owed: number('ryn', 'number of its requests in the outbox of replies, which retain it'),
  same_tenant: number('sm', 'how many of its first tasks are known to have the same tenant'),
  never_continues: flag('nc', '1: none of its tasks runs after a dependency has failed'),
  watched: flag('w', '1: instances other than its owner are notified when it ends'),
  awaited: flag('aw', '1: suspended tasks are or were waiting for it'),
  half_deleted: flag('gone', '1: deletion of its tasks is in progress'),
  letters_checked: number('asked', 'how many of its first tasks were checked for dead letters'),
};

/** Used by managers to detect that Redis lost recent writes. */
export const EPOCH = defineHash('EPOCH', {
  number: number('n', 'number of detected losses, including the first start'),
  redis_process: text('run', 'run_id of the Redis process'),
  noticed_at: time('at', 'ms; nothing after this was lost'),
  lost_at: time('lost', 'ms; the latest loss that was certain, which a restart alone is not'),
  redispatch_until: time('todo', 'ms; tasks whose messages RabbitMQ confirmed until then must be dispatched again'),
  taken_until: time('held', 'ms until which one manager holds the redispatch lease'),
  latest_time: time('seen', 'ms; the latest time of the Redis clock'),
  partitions: number('parts', 'number of partitions that new runs may be spread over; default 1'),
  lossy_until: time('lossy', 'ms until which new work is refused, because a server would lose it'),
  lossy_cause: text('why', 'the cause of that, and the command that repairs it'),
  has_tenant_indexes: flag('tix', '1: the runs stored before 0.2 were added to the indexes by tenant'),
  has_dead_index: flag(
    'dix',
    '1: the runs stored before 0.7 were added to the indexes of runs with dead tasks and outcomes',
  ),
  retention_proposals: json('keep', 'JSON; manager -> its retention settings. The longest periods apply'),
  retention_ms: number('keep_ms', 'the longest MUSTER_RETENTION_MS among them, for scripts'),
});
