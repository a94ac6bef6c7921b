// The Redis implementation of store.ts.

import { PRIORITIES, type PriorityClass } from '../../../base/priority.js';
import { jsonForLua, loadScript, type Reply } from '../../../base/redis/script.js';
import { unlessArchived } from '../../ports/archive/refusal.js';
import { asSelected, markOf } from '../../queue/graph/cancellation/redis.js';
import { actArgument, actOfDecision } from '../../queue/task/acts.js';
import { type Released, readyTasks, releasedTasks } from '../../queue/task/answers.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { answerFields } from '../rules/approvals.js';
import type { ApprovalAnswered, BacklogAnswer, PriorityAnswer, ResolveAnswer, TaskControlStore } from './store.js';

const FOLDER = 'core/tasks/control';
const scripts = {
  move: loadScript(FOLDER, 'move'),
  runNow: loadScript(FOLDER, 'run-now'),
  setPriority: loadScript(FOLDER, 'set-priority'),
  resolve: loadScript(FOLDER, 'resolve'),
  approve: loadScript(FOLDER, 'approve'),
};

function backlogAnswer(reply: Reply): BacklogAnswer {
  const [outcome, ready = []] = reply as [BacklogAnswer['outcome'], Reply?];
  return { outcome, ready: readyTasks(ready) };
}

export function redisControl({ execute, batched }: TaskConnection): TaskControlStore {
  // The calls that a repair makes for each task.
  const move = batched(scripts.move);
  const runNow = batched(scripts.runNow);

  return {
    async setPriority(id, priority, by) {
      const act = actArgument({ act: 'reprioritized', by, to: PRIORITIES[priority] });
      return priorityAnswer(await execute(scripts.setPriority, [id, priority, act]));
    },

    async move({ id, judgedBody, capability, body, by, ...conditions }) {
      const act = actArgument({ act: 'moved', by, to: capability });
      return backlogAnswer(await move([id, judgedBody, capability, body, ...asSelected(conditions), act]));
    },

    async runNow(id, conditions = {}, by = undefined) {
      return backlogAnswer(await runNow([id, ...asSelected(conditions), actArgument({ act: 'hastened', by })]));
    },

    async resolve({ id, outcome, decision, by }) {
      const args = [id, jsonForLua(outcome), JSON.stringify(decision) ?? '', by, actArgument(actOfDecision(decision))];
      const reply = await execute(scripts.resolve, args);
      return resolveAnswer(unlessArchived(reply) as Reply[]);
    },

    async approve(id, given = {}) {
      const shown = [given.question, given.risk, given.decision].map((value) => JSON.stringify(value) ?? '');
      const act = actArgument(actOfDecision(given.decision));
      const args = [id, given.key ?? '', given.refuse === true ? 1 : 0, answerFields(given), ...shown, act];
      if (given.isByAgent === true) args.push(1);
      return approvalAnswered(await execute(scripts.approve, args));
    },
  };
}

function resolveAnswer([name, ...rest]: Reply[]): ResolveAnswer {
  const outcome = name as ResolveAnswer['outcome'];
  if (outcome === 'ended') return { outcome, state: rest[0] as string, reason: rest[1] as string };
  if (outcome === 'deduplicated') return { outcome, run: rest[0] as string };
  if (outcome !== 'resolved') return { outcome };
  const [state, [root, mark], ...released] = rest as [string, [root?: string, mark?: string], ...Released];
  const marked = root === undefined ? undefined : { root, mark: markOf(mark!) };
  return { outcome, state, ...(marked && { marked }), released: releasedTasks(released) };
}

function priorityAnswer(reply: Reply): PriorityAnswer {
  const [outcome, ...rest] = reply as [PriorityAnswer['outcome'], ...Reply[]];
  if (outcome === 'refused') return { outcome, state: rest[0] as string };
  if (outcome === 'run') return { outcome, previous: rest[0] === '' ? undefined : (Number(rest[0]) as PriorityClass) };
  if (outcome !== 'set') return { outcome };
  const [previous, capability, ready] = rest as [PriorityClass, string, Reply];
  return { outcome, previous, capability, ready: readyTasks(ready) };
}

/** The reply of approve.lua. */
function approvalAnswered(reply: Reply): ApprovalAnswered {
  const [outcome, ready, capability, pairs] = reply as [ApprovalAnswered['outcome'], Reply, string, string[]];
  const answers = pairs.flatMap((key, i) => (i % 2 === 0 ? [{ key, text: pairs[i + 1]! }] : []));
  if (outcome === 'ambiguous') {
    const open = answers.map(({ key, text }) => ({ key, question: JSON.parse(text) ?? undefined }));
    return { outcome, ready: [], capability, open };
  }
  return { outcome, ready: readyTasks(ready), capability, ...(answers.length > 0 && { answers }) };
}
