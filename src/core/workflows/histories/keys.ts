// Redis keys and hashes of workflows.
import { defineHash, flag, json, number, text, time } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const workflowKeys = {
  workflow: key(
    (id: string) => `workflow:${id}`,
    'hash per workflow, and per handler with waiting steps; its state; kept as long as its task',
  ),
  workflowLog: key(
    (id: string) => `workflow-log:${id}`,
    'list per workflow; "<ms> <JSON>" of each entry of its history; deleted with the workflow',
  ),
  // Redis users of the first release may write keys with this prefix.
  workflowOnce: key(
    (id: string) => `workflow-log:${id}:once`,
    'set per workflow; keys of the events and messages that it has received; deleted with the workflow',
  ),
  workflows: key('workflows', 'zset; "<ms when it started> <workflow>" for each workflow; removed with the workflow'),
  workflowsUnderway: key('workflows-underway', 'hash; workflow -> its type; only unfinished workflows'),
  workflowChecks: key('workflow-looks', 'zset; workflow -> ms when a manager next checks whether it can be deleted'),
};

export const WORKFLOW = defineHash('WORKFLOW', {
  type: text('ty', 'its capability, or the type that it was created with'),
  has_task: flag('ht', '1: a task of the same id runs it'),
  status: text('st', 'running, paused, completed or failed; only for a workflow without a task'),
  token: number('k', 'token of the attempt that writes its history; older tokens are rejected'),
  batch: number('b', 'the last batch of entries that this attempt wrote'),
  doing: json('do', 'JSON; steps in progress, or the most recent steps -> ms when they began'),
  state: json('d', 'JSON of its state'),
  version: number('v', 'number of state changes'),
  agents: json('ag', 'JSON list of the participants'),
  entries: number('n', 'number of history entries'),
  bytes: number('z', 'size of its history in bytes'),
  pauses: number('pc', 'number of pauses'),
  paused: flag('p', '1: it is paused'),
  undo: text('un', 'the task that undoes its steps if it fails'),
  hidden: flag('hi', '1: the history of a plain handler, or of a workflow that has not started'),
  owner: json('ow', 'ms when its task was submitted'),
  first_owner: json('fo', 'ms when its task was first submitted, if the task was lost and stored again'),
  code_version: json('cv', 'JSON of the version of the code that started it'),
  later_versions: json('lv', 'JSON list of the workflows to which its task was handed off, with their versions'),
  replayed: json('rp', 'true: its expired task is being stored again from its dead letter'),
  ended: json('en', 'JSON; how and when its task ended'),
  waits: json('wa', 'JSON; what its steps in progress wait for'),
  unread: json('ur', 'true: a caller has added an entry that no attempt may have read'),
  inbox: json('ib', 'true: it has accepted an event, or a message for an inbox'),
  unread_kept_to: json('uk', 'the entry up to which its unread messages are stored as tasks'),
  saved: json('sv', 'true: the store has the submission of its task; only PostgreSQL does'),
  held: json('hl', 'true: a person paused it, so an agent cannot change its status'),
  approved: json('ap', 'true: the approval that its task needs before it runs was given'),
  initial_state: json('d0', 'JSON of the state that it was created with, unless that was empty'),
  tenant: json('tn', 'for a workflow without a task: JSON of the tenant of the work that created it'),
  untrusted: json('ut', 'JSON of the mark, if untrusted work has written to its state or timeline'),
  defaults: json('df', '"0.3", unless it began without the safe rules'),
  release: json('rs', 'JSON of the release that its task was pinned to in its latest attempt'),
  fork: json('fk', 'JSON; the workflow and the step from which it was forked'),
  started_at: time('t0', 'ms when it started'),
  updated_at: time('t1', 'ms of its last change'),
});
