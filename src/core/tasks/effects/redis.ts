// The Redis implementation of store.ts.

import type { PriorityClass } from '../../../base/priority.js';
import { jsonForLua, loadScript, type Reply } from '../../../base/redis/script.js';
import { readyTasks } from '../../queue/task/answers.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { MAX_CALL_RECORDS, MAX_CALLS } from '../../queue/task/rules/reserved-keys.js';
import { requestFields, requestList } from '../rules/approvals.js';
import { loggedEnds } from './rules/end-log.js';
import type {
  AwaitedTask,
  EffectStore,
  FollowedEnds,
  HandoffAnswered,
  Observed,
  ObservedTask,
  ResidentAnswer,
  Transfer,
} from './store.js';

const FOLDER = 'core/tasks/effects';
const scripts = {
  once: loadScript(FOLDER, 'once'),
  forget: loadScript(FOLDER, 'forget'),
  observe: loadScript(FOLDER, 'observe'),
  follow: loadScript(FOLDER, 'follow'),
  resumeResident: loadScript(FOLDER, 'resume-resident'),
  handOff: loadScript(FOLDER, 'hand-off'),
  answerHandoff: loadScript(FOLDER, 'answer-handoff'),
};

const transferArguments = (transfer: Transfer | undefined): string[] => [
  transfer?.capability ?? '',
  transfer?.agent ?? '',
  transfer?.body ?? '',
];

export function redisEffects({ execute, batched }: TaskConnection) {
  // The calls that every step of a workflow makes.
  const once = batched(scripts.once);
  const forget = batched(scripts.forget);
  const observe = batched(scripts.observe);
  const follow = batched(scripts.follow);

  return {
    async once(id, token, key, result) {
      const args = [id, token, key, result ?? '', MAX_CALLS, MAX_CALL_RECORDS];
      const [outcome, kept] = (await once(args)) as [string, string];
      if (outcome === 'kept') return { outcome, result: kept };
      return { outcome: outcome as 'none' | 'recorded' | 'full' | 'stale' };
    },

    async forget(id, effectKeys) {
      await forget([id, ...effectKeys]);
    },

    async observe(observation) {
      const { id, token, tasks = [], keys: effectKeys = [], approvals, withdrawn, pins, agentRelease } = observation;
      const list = approvals === undefined ? '' : requestList(approvals);
      const requested =
        withdrawn === undefined ? list : `{"added":${list || '[]'},"withdrawn":${jsonForLua(withdrawn)}}`;
      const args = [
        id,
        token ?? '',
        requested,
        pins ? 1 : 0,
        agentRelease ?? '',
        tasks.join(' '),
        effectKeys.length,
        ...effectKeys,
        ...requestFields(approvals ?? []).flat(),
      ];
      return observed(await observe(args));
    },

    async resumeResident({ id, token = 0, holder, action }) {
      const reply = await execute(scripts.resumeResident, [id, token, holder, action]);
      const [outcome, attempt, priority, ready] = reply as [ResidentAnswer['outcome'], number, PriorityClass, Reply];
      return { outcome, attempt, priority, ready: readyTasks(ready) };
    },

    async follow({ reader, ids, cursor = '' }) {
      return followedEnds(await follow([reader, cursor, ...ids]), ids);
    },

    async handOff({ id, token, maxHandoffs, request, transfer }) {
      const how = [transfer?.answer ?? '', ...transferArguments(transfer)];
      const [outcome, number] = (await execute(scripts.handOff, [id, token, maxHandoffs, request, ...how])) as [
        string,
        number,
      ];
      return outcome === 'noted' ? { outcome, number } : { outcome: outcome as 'stale' | 'full' };
    },

    async answerHandoff({ id, number, answer, transfer }) {
      const how = [transfer === undefined ? 0 : 1, ...transferArguments(transfer)];
      const [outcome, ready] = (await execute(scripts.answerHandoff, [id, number, answer, ...how])) as [string, Reply];
      return { outcome: outcome as HandoffAnswered['outcome'], ready: readyTasks(ready) };
    },
  } satisfies Partial<EffectStore>;
}

/** The reply of observe.lua. */
function observed(reply: Reply): Observed {
  const [outcome, now, state, capability, attempt, submittedAt, woken, values, lost, release, cachedBy, tasks] =
    reply as [
      ...[outcome: Observed['outcome'], now: string, state: ObservedTask['state'], capability: string],
      ...[attempt: number, submittedAt: string, woken: number, values: string[], lost: number, release: string],
      ...[cachedBy: string, tasks: Reply[]],
    ];
  if (outcome !== 'seen') return { outcome };
  return {
    outcome,
    now: Number(now),
    state,
    capability,
    attempt,
    submittedAt: Number(submittedAt),
    isWoken: woken === 1,
    ...(release !== '' && { release }),
    ...(tasks.length > 0 && { tasks: tasks.map(awaitedTask) }),
    ...(cachedBy !== '' && { cachedBy }),
    ...(lost > 0 && { hasLostAgents: true }),
    values: values.map((value) => (value === '' ? undefined : value)),
  };
}

function awaitedTask(reply: Reply): AwaitedTask | undefined {
  if (reply === 0) return undefined;
  const [submittedAt, finishedAt, outcome] = reply as [string, string?, string?];
  const ended = outcome !== undefined && { finishedAt: Number(finishedAt), outcome: JSON.parse(outcome) };
  return { submittedAt: Number(submittedAt), ...ended };
}

function followedEnds(reply: Reply, ids: readonly string[]): FollowedEnds {
  const [cursor, isComplete, entries, ofIds] = reply as [string, number, string[], (string | 0)[]];
  const ends = loggedEnds(entries);
  for (const [i, end] of ofIds.entries())
    ends.push([ids[i]!, end === 0 ? 'unknown' : end === '' ? 'pending' : Number(end)]);
  return { cursor, isComplete: isComplete === 1, ends };
}
