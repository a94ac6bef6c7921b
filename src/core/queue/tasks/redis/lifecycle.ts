// The methods of the Redis TaskStore that take tasks from submission to deletion. scripts.ts maps them to Lua scripts.

import type { Redis } from 'ioredis';
import type { PriorityClass } from '../../../../base/priority.js';
import { Channels } from '../../../../base/redis/channels.js';
import { batchedOn } from '../../../../base/redis/in-process.js';
import { scanMembers } from '../../../../base/redis/scan-members.js';
import { type Argument, counted, jsonForLua, type Reply } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import type { Cancel } from '../../../../base/time/clock.js';
import { unlessArchived } from '../../../ports/archive/refusal.js';
import type { Purge, Reviewed } from '../../../ports/retention/contract.js';
import { writeVersion } from '../../routes/names.js';
import { answerFields, requestFields, requestList } from '../rules/approvals.js';
import { validateAddition } from '../rules/graph.js';
import { MAX_CALL_RECORDS, MAX_EFFECTS } from '../rules/reserved-keys.js';
import { cancelError } from '../rules/states.js';
import type { TaskStore } from '../store.js';
import type {
  ApprovalAnswer,
  ApprovalAnswered,
  AsSelected,
  BacklogAnswer,
  CachedAnswer,
  CachedTask,
  CancelAnswer,
  ClaimAnswer,
  ClaimRequest,
  EndedRun,
  FollowRequest,
  HandoffAnswer,
  HandoffAnswered,
  HandoffRecorded,
  HandoffRequest,
  NewRun,
  NewTask,
  Observation,
  Observed,
  OnceAnswer,
  Openings,
  Picked,
  PickRequest,
  PickScope,
  Redrive,
  RedriveAnswer,
  ReleaseAnswer,
  Repin,
  RepinAnswer,
  SettleAnswer,
  Settlement,
  StoreNotice,
  SubmitContext,
  SubmitRunAnswer,
  TaskDeath,
  TaskMove,
  TaskReader,
  Transfer,
} from '../store-types.js';
import type { Untrusted } from '../untrusted/contract.js';
import { markJson } from '../untrusted/rules.js';
import {
  acceptedTask,
  asSelected,
  CHUNK_TASKS,
  cancelCondition,
  chunkRun,
  lineageArgument,
  messageKind,
  runHead,
  span,
} from './arguments.js';
import { markOf } from './cancellation.js';
import type { TaskConnection } from './connection.js';
import {
  approvalAnswered,
  cachedAnswer,
  cappedAnswer,
  claimAnswer,
  followedEnds,
  fullAnswer,
  observed,
  pickCounts,
  picked,
  priorityAnswer,
  type Released,
  readyTask,
  readyTasks,
  redriveAnswer,
  releaseAnswer,
  releasedTasks,
  settleAnswer,
  submitAnswer,
  taskTimes,
} from './replies.js';
import { scripts } from './scripts.js';
import { addSettlement } from './settlement.js';

/** The number of concurrent script calls that submit one run. */
const MAX_CONCURRENT_CHUNKS = 4;
/** The number of dependents handled per release() call. */
const RELEASE_TASKS = 250;
/**
 * The maximum number of submissions, claims or settlements per script call. Larger batches make agents, clients and
 * Redis wait for each other; in smaller ones the call overhead dominates.
 */
export const BATCH = 25;

/** The number of tasks that one call of a purge deletes. */
const PURGE_BATCH_SIZE = 250;

export function taskLifecycle({ redis, keys, execute }: TaskConnection, subscriber: Redis, hasPostgres: boolean) {
  const notices = new Channels(subscriber, noticesOf);
  const submit = batchedOn(redis, BATCH, submitBatch);
  // The calls that every step of a workflow makes.
  const [once, forget, observe] = [batchedCall('once'), batchedCall('forget'), batchedCall('observe')];
  const [readTimes, watch] = [batchedCall('taskTimes'), batchedCall('watch')];
  const follow = batchedCall('follow');
  // The calls that a repair makes for each task.
  const cancel = batchedCall('cancel');
  const move = batchedCall('move');
  const runNow = batchedCall('runNow');

  function call(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    return execute(scripts[name], args);
  }

  /** For a script that uses calls.lua. */
  function batchedCall(name: keyof typeof scripts): (args: readonly Argument[]) => Promise<Reply> {
    return batchedOn(
      redis,
      BATCH,
      (calls: readonly (readonly Argument[])[]) => call(name, counted(calls)) as Promise<Reply[]>,
    );
  }

  async function submitBatch(items: readonly Submission[]): Promise<Reply[]> {
    const args: Argument[] = [];
    for (const { task, context, digest, assigns } of items) {
      const { maxDescendants: max, root, watermark = '' } = context;
      args.push(watermark, max === undefined ? '' : `${max} ${root}`, lineageArgument(task, context));
      args.push(...acceptedTask(task, context, digest, assigns));
    }
    return (await call('submit', args)) as Reply[];
  }

  async function claimBatch(items: readonly ClaimRequest[]): Promise<ClaimAnswer[]> {
    const args: Argument[] = [];
    for (const claim of items) {
      const { id, holder, redelivered, deaths = '', attempt = '', copy = '', priority = '' } = claim;
      args.push(id, holder, redelivered ? 1 : 0, deaths, attempt, copy, priority);
      args.push(claim.nonce ?? '', claim.fingerprint ?? '', claim.queue ?? '');
    }
    const replies = (await call('claim', args)) as Reply[];
    return replies.map((reply, i) => claimAnswer(items[i]!.id, reply));
  }

  async function settleBatch(items: readonly Settlement[]): Promise<SettleAnswer[]> {
    const args: Argument[] = [items.some(({ assigns }) => assigns === true) ? 1 : 0];
    for (const settlement of items) addSettlement(args, settlement);
    return ((await call('settle', args)) as Reply[]).map(settleAnswer);
  }

  async function pickBatch(items: readonly PickRequest[]): Promise<(Picked | undefined)[]> {
    const args: Argument[] = [];
    for (const { holder, kind, priority, agent, capabilities, failing = [] } of items)
      args.push(holder, kind, priority, agent, failing.join(' '), capabilities.join(' '));
    return ((await call('pick', args)) as Reply[]).map(picked);
  }

  async function release(limit: number, assigns = false): Promise<ReleaseAnswer> {
    return releaseAnswer((await call('release', [limit, assigns ? 1 : 0])) as Parameters<typeof releaseAnswer>[0]);
  }

  return {
    claim: batchedOn(redis, BATCH, claimBatch),
    settle: batchedOn(redis, BATCH, settleBatch),
    pick: batchedOn(redis, BATCH, pickBatch),
    release,

    async countPicks({ agent, holder = '', capabilities }: PickScope): ReturnType<TaskStore['countPicks']> {
      return pickCounts(await call('countPicks', [agent, holder, ...capabilities]));
    },

    submit: (task: NewTask, context: SubmitContext, digest: string, assigns?: boolean) =>
      submit({ task, context, digest, assigns }).then((reply) => submitAnswer(unlessArchived(reply), task, context)),

    async submitRun(run: NewRun, context: SubmitContext): Promise<SubmitRunAnswer> {
      if (run.append) validateAddition(run.tasks);
      const chunks = chunkRun(run.tasks);
      const send = async (i: number): Promise<Reply[]> => {
        const mode = run.append ? 'append' : i === 0 ? 'new' : 'more';
        const head = runHead(run, context, { mode, last: i === chunks.length - 1, total: run.tasks.length });
        return unlessArchived(await call('submitRun', head.concat(chunks[i]!))) as Reply[];
      };
      // The first call checks that the run can be stored, and the middle calls run concurrently. The last call starts the
      // run, so it waits for all others: if Redis refused one (out of memory), its tasks would be missing.
      let answer = await send(0);
      const last = chunks.length - 1;
      for (let from = 1; from <= last && answer[0] === 'accepted'; ) {
        const until = from === last ? chunks.length : Math.min(from + MAX_CONCURRENT_CHUNKS, last);
        const answers = await Promise.all(chunks.slice(from, until).map((_, n) => send(from + n)));
        answer = answers.find((each) => each[0] !== 'accepted') ?? answers[answers.length - 1]!;
        from = until;
      }
      const [outcome, ...rest] = answer;
      switch (outcome) {
        case 'accepted': {
          const released = releasedTasks(rest as Released);
          const ready = [...released.ready];
          let { more } = released;
          if (more && run.leaveRest === true) return { outcome, ready, more };
          while (more) {
            const next = await release(RELEASE_TASKS, run.assigns);
            ready.push(...next.ready);
            more = next.more;
          }
          return { outcome, ready };
        }
        case 'capped':
          return cappedAnswer(answer);
        case 'full':
          return fullAnswer(answer);
        case 'tree_cancelled':
          return { outcome, top: rest[0] as string };
        case 'order_full':
        case 'task_exists': {
          const [key] = rest as [string];
          return { outcome, key };
        }
        case 'unknown_dependency': {
          const [task, dependency] = rest as [string, string];
          return { outcome, task, dependency };
        }
        default:
          return { outcome: outcome as 'duplicate' | 'conflict' | 'busy' | 'no_run' };
      }
    },

    async progress(id: string, token: number, fraction: number, note: string | undefined): Promise<boolean> {
      return (await call('progress', [id, token, fraction, note ?? ''])) === 1;
    },

    async markUntrusted(id: string, token: number, mark: Untrusted): Promise<boolean> {
      return (await call('markUntrusted', [id, token, markJson(mark)])) === 1;
    },

    async move({ id, judgedBody, capability, body, ...conditions }: TaskMove): Promise<BacklogAnswer> {
      return backlogAnswer(await move([id, judgedBody, capability, body, ...asSelected(conditions)]));
    },

    async runNow(id: string, conditions: AsSelected = {}): Promise<BacklogAnswer> {
      return backlogAnswer(await runNow([id, ...asSelected(conditions)]));
    },

    async repin({ id, from = '', to = '', attempt }: Repin): Promise<RepinAnswer> {
      const [outcome, ready = []] = (await call('repin', [id, from, to, attempt ?? ''])) as [
        RepinAnswer['outcome'],
        Reply?,
      ];
      return { outcome, ready: readyTasks(ready) };
    },

    async rejectInput(id: string, token: number): Promise<boolean> {
      return (await call('rejectInput', [id, token])) === 1;
    },

    async requireVersion(id: string, token: number, version: string): Promise<boolean> {
      return (await call('requireVersion', [id, token, writeVersion(version)])) === 1;
    },

    async addToolError(id: string, token: number, line: string): Promise<boolean> {
      return (await call('addToolError', [id, token, line])) === 1;
    },

    async resetFailureCount(id: string, token: number): Promise<boolean> {
      return (await call('resetFailureCount', [id, token])) === 1;
    },

    async isStopping(id: string): Promise<boolean> {
      return (await call('isStopping', [id])) === 1;
    },
    async extend(id: string, token: number, ms: number): Promise<boolean> {
      return (await call('extend', [id, token, Math.round(ms)])) === 1;
    },

    async once(...[id, token, key, result]: Parameters<TaskStore['once']>): Promise<OnceAnswer> {
      const args = [id, token, key, result ?? '', MAX_EFFECTS, MAX_CALL_RECORDS];
      const [outcome, kept] = (await once(args)) as [string, string];
      if (outcome === 'kept') return { outcome, result: kept };
      return { outcome: outcome as 'none' | 'recorded' | 'full' | 'stale' };
    },

    async forget(id: string, effectKeys: readonly string[]): Promise<void> {
      await forget([id, ...effectKeys]);
    },

    async resumeFor(target: string): ReturnType<TaskStore['resumeFor']> {
      return readyTasks(await call('resumeFor', [target]));
    },

    async resumeCached({ id, token, holder, priority, drops }: CachedTask): Promise<CachedAnswer> {
      return cachedAnswer(id, await call('resumeCached', [id, token, holder, priority ?? '', drops ? 1 : 0]));
    },

    async wake(id: string, target = ''): ReturnType<TaskStore['wake']> {
      return readyTasks(await call('wake', [id, target]));
    },

    async observe(observation: Observation): Promise<Observed> {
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

    async taskTimes(ids: readonly string[], reader?: TaskReader): ReturnType<TaskStore['taskTimes']> {
      const replies: Reply[] = [];
      for (let from = 0; from < ids.length; from += CHUNK_TASKS) {
        const args = [reader?.id ?? '', reader?.instance ?? '', ...ids.slice(from, from + CHUNK_TASKS)];
        replies.push(...((await readTimes(args)) as Reply[]));
      }
      return replies.map(taskTimes);
    },

    async follow({ reader, ids, cursor = '' }: FollowRequest): ReturnType<TaskStore['follow']> {
      return followedEnds(await follow([reader, cursor, ...ids]), ids);
    },

    async handOff({ id, token, maxHandoffs, request, transfer }: HandoffRequest): Promise<HandoffRecorded> {
      const how = [transfer?.answer ?? '', ...transferArguments(transfer)];
      const [outcome, number] = (await call('handOff', [id, token, maxHandoffs, request, ...how])) as [string, number];
      return outcome === 'noted' ? { outcome, number } : { outcome: outcome as 'stale' | 'full' };
    },

    async answerHandoff({ id, number, answer, transfer }: HandoffAnswer): Promise<HandoffAnswered> {
      const how = [transfer === undefined ? 0 : 1, ...transferArguments(transfer)];
      const [outcome, ready] = (await call('answerHandoff', [id, number, answer, ...how])) as [string, Reply];
      return { outcome: outcome as HandoffAnswered['outcome'], ready: readyTasks(ready) };
    },

    async waitOf(id: string, maxTargets: number): ReturnType<TaskStore['waitOf']> {
      const [any, targets] = (await call('waitOf', [id, maxTargets])) as [number?, string[]?];
      return targets === undefined ? undefined : { targets: targets.sort(), any: any === 1 };
    },

    async giveUpOrder(id: string): ReturnType<TaskStore['giveUpOrder']> {
      return readyTasks(await call('giveUpOrder', [id]));
    },

    placeInOrder(id: string, key: string): ReturnType<TaskStore['placeInOrder']> {
      const queue = keys.orderQueue(key);
      return withStoreErrors(async () => {
        const [ahead, [head]] = await Promise.all([redis.zrank(queue, id), redis.zrange(queue, 0, '0')]);
        return ahead === null || head === undefined ? undefined : { head, ahead };
      }, 'placeInOrder');
    },

    async cancel(id: string, how: Parameters<TaskStore['cancel']>[1]): Promise<CancelAnswer> {
      const error = JSON.stringify(cancelError(id, how));
      const args = [
        id,
        how.state,
        how.reason,
        error,
        cancelCondition(how),
        JSON.stringify(how.decision) ?? '',
        how.fingerprint ?? '',
        how.descendants === undefined ? 0 : 1,
        how.descendants?.by ?? '',
        ...asSelected(how),
      ];
      const [outcome, state, holder, capability, [root, mark] = [], ...released] = (await cancel(args)) as [
        ...[outcome: 'cancelled' | 'already_final' | 'unknown', state: string, holder: string, capability: string],
        ...[marked: [root?: string, mark?: string] | undefined],
        ...Released,
      ];
      if (outcome === 'unknown')
        return { outcome, state: '', released: { outcome, ready: [], ended: [], more: false } };
      return {
        outcome,
        state,
        ...(holder !== '' && { holder }),
        capability,
        ...(root !== undefined && { marked: { root, mark: markOf(mark!) } }),
        released: releasedTasks(released),
      };
    },

    async approve(id: string, given: ApprovalAnswer = {}): Promise<ApprovalAnswered> {
      const shown = [given.question, given.risk, given.decision].map((value) => JSON.stringify(value) ?? '');
      const args = [id, given.key ?? '', given.refuse === true ? 1 : 0, answerFields(given), ...shown];
      if (given.isByAgent === true) args.push(1);
      return approvalAnswered(await call('approve', args));
    },

    async dispatched(tasks: Parameters<TaskStore['dispatched']>[0], recheckMs: number): Promise<void> {
      for (let from = 0; from < tasks.length; from += CHUNK_TASKS) {
        const args: Argument[] = [recheckMs];
        for (const task of tasks.slice(from, from + CHUNK_TASKS)) {
          const { id, priority, attempt = '', deaths = 0, checks = 0 } = task;
          args.push(priority, id, attempt, deaths, messageKind(task), checks);
        }
        await call('dispatched', args);
      }
    },

    restoreChecks: (...args: Parameters<TaskStore['restoreChecks']>) => call('restoreChecks', args) as Promise<number>,

    async due(limit: number): ReturnType<TaskStore['due']> {
      type Row = [Reply, number, number, number, number, number, PriorityClass?];
      const replies = (await call('due', [limit])) as Row[];
      return replies.map(([task, confirmed, checks, overtakenByMs, isRecent, isRequeued, queuedIn]) => ({
        task: readyTask(task),
        confirmed: confirmed === 1,
        checks,
        ...(overtakenByMs > 0 && { overtakenByMs }),
        ...(isRecent === 1 && { isRecent: true }),
        ...(isRequeued === 1 && { isRequeued: true }),
        ...(queuedIn !== undefined && { queuedIn }),
      }));
    },

    async setOpenings({ agent, instance, capabilities }: Openings): Promise<boolean> {
      const openings = capabilities.flatMap(({ name, slots, urgent, prefetch = 0 }) => [name, slots, urgent, prefetch]);
      return (await call('setOpenings', [agent, instance, ...openings])) === 1;
    },

    async setGates(...[{ paused, breakers }]: Parameters<TaskStore['setGates']>): Promise<void> {
      const states = breakers.flatMap(([name, state]) => [name, jsonForLua(state)]);
      await call('setGates', [paused.length, ...paused, ...states]);
    },

    async survivorOf(id: string): Promise<string | undefined> {
      return ((await call('survivorOf', [id])) as string) || undefined;
    },

    async hasOrderKey(_id: string, key: string): Promise<boolean> {
      return (await withStoreErrors(() => redis.exists(keys.orderQueue(key)))) === 1;
    },

    async uniqueHolder(id: string, digest: string): Promise<string | undefined> {
      return ((await call('uniqueHolder', [id, digest])) as string) || undefined;
    },

    async missing(ids: readonly string[]): Promise<readonly string[]> {
      if (ids.length === 0) return [];
      const there = await withStoreErrors(() => redis.exists(ids.map((id) => keys.task(id))), 'missing');
      if (there === ids.length) return [];
      const each = await withStoreErrors(() => Promise.all(ids.map((id) => redis.exists(keys.task(id)))), 'missing');
      return ids.filter((_, i) => each[i] === 0);
    },

    async rescue(
      ...[holder, maxLost, limit, spare, heartbeat]: Parameters<TaskStore['rescue']>
    ): ReturnType<TaskStore['rescue']> {
      const renewal = heartbeat === undefined ? [] : [heartbeat.leaseMs, ...heartbeat.holding];
      const reply = await call('rescue', [holder, maxLost, limit, spare === true ? 1 : 0, ...renewal]);
      const { ready, ended, more } = releasedTasks(reply as Released);
      const suspects = ((reply as Reply[])[3] as [string, string][]).map(([id, capability]) => ({ id, capability }));
      return { rescued: ready, ended, more, ...(suspects.length > 0 && { suspects }) };
    },

    async redrive(redrive: Redrive): Promise<RedriveAnswer> {
      const { id, death, body, capability, assignedTo, unique, needsApproval, premises = [] } = redrive;
      const agent = assignedTo === null ? '-' : (assignedTo ?? '');
      const key = unique === undefined ? ['', ''] : [unique.digest, span(unique)];
      const reply = await call('redrive', [
        id,
        death ?? '',
        body ?? '',
        capability ?? '',
        agent,
        ...key,
        needsApproval ? 1 : '',
        JSON.stringify(premises),
      ]);
      return redriveAnswer(unlessArchived(reply) as Reply[]);
    },

    async setPriority(id: string, priority: PriorityClass): ReturnType<TaskStore['setPriority']> {
      return priorityAnswer(await call('setPriority', [id, priority]));
    },

    async retire(id: string, workflow: string): ReturnType<TaskStore['retire']> {
      const [outcome, state] = (await call('retire', [id, workflow])) as ['retired' | 'unknown' | 'not_dead', string];
      return outcome === 'not_dead' ? { outcome, state } : { outcome };
    },

    async reserveDeadLetters(limit: number, inHand: readonly string[] = []): Promise<readonly TaskDeath[]> {
      const found = (await call('reserveDeadLetters', [limit, ...inHand])) as [string, number, 0 | 1][];
      return found.map(([id, death, isRetired]) => (isRetired === 1 ? { id, death, isRetired: true } : { id, death }));
    },

    async markDeadLettersPublished(deaths: readonly TaskDeath[]): Promise<void> {
      if (deaths.length > 0)
        await call(
          'markDeadLettersPublished',
          deaths.flatMap(({ id, death, isRetired }) => [id, death, isRetired ? 1 : 0]),
        );
    },

    async popFinishedRuns(limit: number): Promise<readonly EndedRun[]> {
      return ((await call('popFinishedRuns', [limit])) as string[]).map((ending) => JSON.parse(ending));
    },

    async deleteRejected(id: string): Promise<boolean> {
      return (await call('deleteRejected', [1, Number(hasPostgres), id])) === 1;
    },

    async expire(limit: number): Promise<number> {
      return (await call('expire', [limit, Number(hasPostgres)])) as number;
    },

    async *review(purge?: Purge): AsyncGenerator<Reviewed> {
      const terms = [purge?.before ?? '', purge?.dryRun ? 1 : 0, ` ${purge?.drained?.join(' ') ?? ''} `];
      for await (const ids of scanMembers(redis, keys.retention)) {
        while (ids.length > 0) {
          const reply = await call('review', [PURGE_BATCH_SIZE, Number(hasPostgres), ...terms, ...ids]);
          const [done, runs, tasks, needed, replayable, queued] = reply as [
            number,
            number,
            number,
            number,
            number,
            number,
          ];
          ids.splice(0, done);
          yield { deleted: { runs, tasks }, kept: { needed, replayable, queued } };
        }
      }
      if (!purge?.dryRun) for await (const ids of scanMembers(redis, keys.mergeChecks)) await call('reviewMerges', ids);
      const count = () => Promise.all([redis.zcard(keys.runs), redis.zcard(keys.retention)]);
      const [all, finished] = await withStoreErrors(count, 'review');
      yield { kept: { unfinished: Math.max(0, all - finished) } };
    },

    async watch(id: string, watcher: string): ReturnType<TaskStore['watch']> {
      const [outcome, ending] = (await watch([id, watcher])) as [string, string];
      if (outcome === 'final') return JSON.parse(ending);
      if (outcome === 'run') return { run: id, status: ending as 'completed' | 'failed' };
      return outcome as 'pending' | 'unknown';
    },

    onNotice(instance: string, listener: (notice: StoreNotice) => void): Promise<Cancel> {
      return notices.listen(keys.instanceChannel(instance), listener);
    },
  };
}

interface Submission {
  readonly task: NewTask;
  readonly context: SubmitContext;
  readonly digest: string;
  readonly assigns: boolean | undefined;
}

const transferArguments = (transfer: Transfer | undefined): string[] => [
  transfer?.capability ?? '',
  transfer?.agent ?? '',
  transfer?.body ?? '',
];

/** Parses the notices in a message. A task outcome is published in its stored form, without `kind`. */
function noticesOf(text: string): StoreNotice[] {
  const notices = JSON.parse(text) as { kind?: StoreNotice['kind'] }[];
  for (const notice of notices) notice.kind ??= 'ended';
  return notices as StoreNotice[];
}

function backlogAnswer(reply: Reply): BacklogAnswer {
  const [outcome, ready = []] = reply as [BacklogAnswer['outcome'], Reply?];
  return { outcome, ready: readyTasks(ready) };
}
