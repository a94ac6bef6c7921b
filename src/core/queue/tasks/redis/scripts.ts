// The Lua scripts of the task store.
import { loadReader, loadScript } from '../../../../base/redis/script.js';

const FOLDER = 'core/queue/tasks/redis/lua';

export const taskScript = (name: string) => loadScript(FOLDER, name);
export const taskReader = (name: string) => loadReader(FOLDER, name);

/** For the erasure of a tenant. */
export const ERASE = taskScript('erase');

/** For the recovery from PostgreSQL. */
export const CONCLUDE = taskScript('conclude');

export const scripts = {
  submit: taskScript('submit'),
  submitRun: taskScript('submit-run'),
  claim: taskScript('claim'),
  countPicks: taskReader('count-picks'),
  pick: taskScript('pick'),
  settle: taskScript('settle'),
  cancel: taskScript('cancel'),
  approve: taskScript('approve'),
  setPriority: taskScript('set-priority'),
  move: taskScript('move'),
  runNow: taskScript('run-now'),
  repin: taskScript('repin'),
  rejectInput: taskScript('reject-input'),
  requireVersion: taskScript('require-version'),
  progress: taskScript('progress'),
  addToolError: taskScript('add-tool-error'),
  markUntrusted: taskScript('mark-untrusted'),
  resetFailureCount: taskScript('reset-failure-count'),
  extend: taskScript('extend'),
  once: taskScript('once'),
  forget: taskScript('forget'),
  resumeFor: taskScript('resume'),
  resumeCached: taskScript('resume-cached'),
  wake: taskScript('wake'),
  giveUpOrder: taskScript('give-up-order'),
  observe: taskScript('observe'),
  follow: taskScript('follow'),
  taskTimes: taskScript('task-times'),
  handOff: taskScript('hand-off'),
  answerHandoff: taskScript('answer-handoff'),
  release: taskScript('release'),
  setGates: taskScript('core/queue/admission/set-gates'),
  setOpenings: taskScript('set-openings'),
  dispatched: taskScript('dispatched'),
  due: taskScript('due'),
  restoreChecks: taskScript('restore-checks'),
  rescue: taskScript('rescue'),
  expire: taskScript('expire'),
  review: taskScript('review'),
  reviewMerges: taskScript('review-merges'),
  watch: taskReader('watch'),
  waitOf: taskReader('read-wait'),
  isStopping: taskReader('read-stopping'),
  uniqueHolder: taskReader('read-unique-holder'),
  survivorOf: taskReader('read-survivor'),
  redrive: taskScript('redrive'),
  deleteRejected: taskScript('delete-rejected'),
  retire: taskScript('retire'),
  reserveDeadLetters: taskScript('reserve-dead-letters'),
  markDeadLettersPublished: taskScript('dead-letters-published'),
  oweReply: taskScript('owe-reply'),
  reserveReplies: taskScript('reserve-replies'),
  settleReplies: taskScript('settle-replies'),
  failedReplies: taskReader('failed-replies'),
  popFinishedRuns: taskScript('pop-finished-runs'),
};
