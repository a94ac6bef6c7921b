// Differential testing of the Lua scripts against the model. Runs commands on both, compares responses, stored data,
// notices and final residue, and shrinks a sequence that shows a difference.

import { isDeepStrictEqual } from 'node:util';
import type { Redis } from 'ioredis';
import type { Keys } from '../../src/app/catalog.js';
import { agentOf } from '../../src/base/instances.js';
import { type Reply, runScript } from '../../src/base/redis/script.js';
import type { Reviewed } from '../../src/core/ports/retention/contract.js';
import type { Backlog } from '../../src/core/queue/backlog/groups.js';
import { MemoryLockStore, MemoryLockWorld } from '../../src/core/queue/locks/memory-store.js';
import { type WorkKind, workIndexes } from '../../src/core/queue/pending-work/indexes.js';
import { MemoryRegistryWorld } from '../../src/core/queue/registry/memory-world.js';
import type { StoredSchedule } from '../../src/core/queue/schedules/store.js';
import { type AgentView, NO_AGENTS, useAgents } from '../../src/core/queue/tasks/memory/assign.js';
import { backlogOf } from '../../src/core/queue/tasks/memory/backlog.js';
import { handoffsOf } from '../../src/core/queue/tasks/memory/handoffs.js';
import { locksOf, useLocks } from '../../src/core/queue/tasks/memory/locks.js';
import { apply, type Command } from '../../src/core/queue/tasks/memory/machine.js';
import { emptyModel, type Index, type TaskModel } from '../../src/core/queue/tasks/memory/model.js';
import type { RunPart } from '../../src/core/queue/tasks/memory/submit-run.js';
import * as views from '../../src/core/queue/tasks/memory/views.js';
import { chunkRun, runHead } from '../../src/core/queue/tasks/redis/arguments.js';
import { BATCH } from '../../src/core/queue/tasks/redis/lifecycle.js';
import { readyTasks } from '../../src/core/queue/tasks/redis/replies.js';
import { scripts } from '../../src/core/queue/tasks/redis/scripts.js';
import type { NewRun, StoreNotice, SubmitContext } from '../../src/core/queue/tasks/store-types.js';
import { eventually } from './eventually.js';
import { inTurns } from './in-turns.js';
import { type LiveTasks, liveTasks } from './live-tasks.js';
import { Chance, HOLDERS, OWNERS, randomStep, resolve, type Step, WATCHERS } from './task-commands.js';

const STEPS = 250;
const INSTANCES = [...new Set([...HOLDERS, ...OWNERS, ...WATCHERS])];

let loading: Promise<unknown> | undefined;

/** The agents of the capability 'build'. */
type Offers = ReturnType<AgentView['offers']>;
type Source = (model: TaskModel) => Step | undefined;

/** Generates and records each next step while the sequence runs. */
export function drawn(seed: number, steps: Step[], draw = randomStep): Source {
  const chance = new Chance(seed);
  return (model) => {
    if (steps.length >= STEPS) return undefined;
    const step = draw(chance, model);
    steps.push(step);
    return step;
  };
}

export function repeated(steps: readonly Step[]): Source {
  let i = 0;
  return () => steps[i++];
}

/** Runs a sequence on both stores. Resolves to their difference and the step that caused it. */
export async function play(source: Source, offers: Offers = []): Promise<{ about: string; at: number } | undefined> {
  const live = await liveTasks({ retentionMs: 3_600_000 });
  try {
    const model = emptyModel(3_600_000);
    useLocks(model, new MemoryLockWorld(new MemoryRegistryWorld(live.clock)));
    // A call whose script Redis does not have yet is repeated, and would change places with a concurrent one.
    loading ??= Promise.all(Object.values(scripts).map(({ source }) => live.redis.script('LOAD', source)));
    await loading;
    const told = await listen(live);
    for (const instance of INSTANCES) await live.register(instance);
    // As in the registry, an instance has the same agent id in `owners` and in its offers.
    const nameOf = (instance: string) => offers.find((offer) => offer.instance === instance)?.name ?? agentOf(instance);
    useAgents(model, {
      ...NO_AGENTS,
      wasAgent: () => true,
      conditionOf: (instance) => ({
        name: INSTANCES.includes(instance) ? nameOf(instance) : undefined,
        isOnline: true,
      }),
      offers: (capability) => (capability === 'build' ? offers : []),
    });
    for (const { name, instance, capacity } of offers) {
      await live.redis.hset(live.keys.owners, instance, name);
      await live.redis.hset(live.keys.offers('build'), name, `${capacity}.0 ${instance}`);
    }
    let at = 0;
    model.now = live.clock.now();
    for (let step = source(model); step !== undefined; step = source(model)) {
      at += 1;
      if ('pass' in step) {
        live.clock.advance(step.pass);
        model.now = live.clock.now();
        continue;
      }
      const commands = batchClaims(step.commands.map((command) => resolve(command, model)));
      const isSkipped = await managerWouldSkip(live, commands[0]);
      const answers = await carryOutInOrder(live, commands);
      if (isSkipped && !isEmpty(answers[0]))
        return { about: `A manager would miss ${JSON.stringify(answers[0])} of ${commands[0]!.do}`, at };
      for (let i = 0; i < commands.length; i++) {
        const expected = applyInCalls(model, commands[i]!, live.clock.now());
        const about = difference(commands[i]!.do, answers[i], expected);
        if (about !== undefined) return { about: `${JSON.stringify(commands[i])}\n${about}`, at };
      }
    }
    const about = (await compareState(live, model)) ?? (await told.compare(model)) ?? (await compareEnd(live, model));
    return about === undefined ? undefined : { about, at };
  } finally {
    await live.close();
  }
}

const POLLS: Partial<Record<Command['do'], WorkKind>> = {
  release: 'timers',
  due: 'ready',
  popFinishedRuns: 'endings',
  overdue: 'overdue',
  dueSweeps: 'sweeps',
  reserveDeadLetters: 'deaths',
  reserveReplies: 'replies',
  dueSchedules: 'schedules',
};

async function managerWouldSkip({ redis, keys }: LiveTasks, command: Command | undefined): Promise<boolean> {
  const kind = command && POLLS[command.do];
  return kind !== undefined && (await redis.exists(workIndexes(keys)[kind])) === 0;
}

function isEmpty(answer: unknown): boolean {
  if (Array.isArray(answer)) return answer.length === 0;
  return difference('release', answer, { outcome: 'settled', ready: [], ended: [], more: false }) === undefined;
}

/** Joins consecutive claims, as the store does. */
function batchClaims(commands: readonly Command[]): Command[] {
  const joined: Command[] = [];
  for (const command of commands) {
    const last = joined.at(-1);
    if (command.do !== 'claim') joined.push(command);
    else if (last?.do === 'claimBatch' && last.requests.length < BATCH)
      joined.splice(-1, 1, { ...last, requests: [...last.requests, command] });
    else joined.push({ do: 'claimBatch', requests: [command] });
  }
  return joined;
}

/** Consecutive commands of one kind run concurrently, and so may share a batch. Another kind could overtake that batch. */
async function carryOutInOrder(live: LiveTasks, commands: readonly Command[]): Promise<unknown[]> {
  const answers: Promise<unknown>[] = [];
  for (const [i, command] of commands.entries()) {
    if (command.do !== commands[i - 1]?.do) await Promise.all(answers);
    answers.push(carryOut(live, command));
  }
  return Promise.all(answers);
}

/** The store settles at most BATCH attempts per call, and each call releases a limited number of dependents. */
function applyInCalls(model: TaskModel, command: Command, now: number): unknown {
  if (command.do !== 'settle') return apply(model, command, now);
  const calls = Math.ceil(command.settlements.length / BATCH);
  return Array.from({ length: calls }, (_, i) => command.settlements.slice(i * BATCH, (i + 1) * BATCH)).flatMap(
    (settlements) => apply(model, { do: 'settle', settlements }, now),
  );
}

async function carryOut(
  { store, schedules, limits, redis, keys, clock }: LiveTasks,
  command: Command,
): Promise<unknown> {
  switch (command.do) {
    case 'submit':
      return store.submit(command.task, command.context, command.digest, command.assigns);
    case 'submitRun':
      if (command.part === undefined) return store.submitRun(command.run, command.context);
      return submitPart(redis, keys, clock.now(), command.run, command.context, command.part);
    case 'claim':
      return store.claim(command);
    case 'claimBatch':
      return Promise.all(command.requests.map((request) => store.claim(request)));
    case 'settle':
      return Promise.all(command.settlements.map((settlement) => store.settle(settlement)));
    case 'extend':
      return store.extend(command.id, command.token, command.ms);
    case 'once':
      return store.once(command.id, command.token, command.key, command.result);
    case 'markUntrusted':
      return store.markUntrusted(command.id, command.token, command.mark);
    case 'addToolError':
      return store.addToolError(command.id, command.token, command.line);
    case 'resetFailureCount':
      return store.resetFailureCount(command.id, command.token);
    case 'progress':
      return store.progress(command.id, command.token, command.fraction, command.note);
    case 'cancel':
      return store.cancel(command.id, command.how);
    case 'markCancelled':
      return store.markCancelled(command);
    case 'covered':
      return store.covered(command.root, command.ids);
    case 'dueSweeps':
      return store.dueSweeps(command.limit);
    case 'finishSweep':
      return store.finishSweep(command, command.keepsMarks);
    case 'giveUpOrder':
      return store.giveUpOrder(command.id);
    case 'resumeCached':
      return store.resumeCached(command);
    case 'wake':
      return store.wake(command.id, command.target);
    case 'observe':
      return store.observe(command);
    case 'follow':
      return store.follow(command);
    case 'taskTimes':
      return store.taskTimes(command.ids, command.reader);
    case 'forget':
      return store.forget(command.id, command.keys);
    case 'resumeFor':
      return store.resumeFor(command.target);
    case 'handOff':
      return store.handOff(command);
    case 'answerHandoff':
      return store.answerHandoff(command);
    case 'approve':
      return store.approve(command.id, command);
    case 'dispatched':
      return store.dispatched(command.tasks, command.recheckMs);
    case 'restoreChecks':
      return store.restoreChecks(command.group, command.from, command.limit);
    case 'due':
      return store.due(command.limit);
    case 'release':
      return store.release(command.limit, command.assigns);
    case 'countPicks':
      return store.countPicks(command);
    case 'pick':
      return store.pick(command);
    case 'setOpenings':
      return store.setOpenings(command);
    case 'setGates':
      return store.setGates(command);
    case 'overdue':
      return store.overdue(command.graceMs, command.limit);
    case 'rescue':
      return store.rescue(command.holder, command.maxLost, command.limit, false, command.heartbeat);
    case 'expire':
      return store.expire(command.limit);
    case 'review': {
      const sums = { deleted: {}, kept: {} } as Record<keyof Reviewed, Record<string, number>>;
      for await (const step of store.review(command.purge))
        for (const part of ['deleted', 'kept'] as const)
          for (const [name, count] of Object.entries(step[part] ?? {}))
            sums[part][name] = (sums[part][name] ?? 0) + count;
      return {
        deleted: { runs: 0, tasks: 0, ...sums.deleted },
        kept: { needed: 0, replayable: 0, queued: 0, ...sums.kept },
      };
    }
    case 'popFinishedRuns':
      return store.popFinishedRuns(command.limit);
    case 'redrive':
      return store.redrive(command);
    case 'move':
      return store.move(command);
    case 'runNow':
      return store.runNow(command.id, command);
    case 'setPriority':
      return store.setPriority(command.id, command.priority);
    case 'deleteRejected':
      return store.deleteRejected(command.id);
    case 'retire':
      return store.retire(command.id, command.workflow);
    case 'reserveDeadLetters':
      return store.reserveDeadLetters(command.limit, command.inHand);
    case 'oweReply':
      return store.oweReply(command.id, command.request);
    case 'reserveReplies':
      return store.reserveReplies(command.limit);
    case 'settleReplies':
      return store.settleReplies(command.replies);
    case 'markDeadLettersPublished':
      return store.markDeadLettersPublished(command.deaths);
    case 'watch':
      return store.watch(command.id, command.watcher);
    case 'repair':
      return store.repair(command);
    case 'recount':
      return store.recount(command);
    case 'declareLimits':
      if (command.limit === undefined) return void (await redis.hdel(keys.declaredLimits, command.capability));
      return void (await redis.hset(keys.declaredLimits, command.capability, command.limit));
    case 'setLimit':
      return limits.set(command.key, command.definition);
    case 'clearLimit':
      return limits.clear(command.key);
    case 'pauseLimit':
      return command.ms === 0 ? Number(await limits.resume(command.key)) : limits.pause(command.key, command.ms);
    case 'changeLoan':
      return limits.changeLoan(command.id, command.token, command.lends, command.awaited);
    case 'putSchedule':
      return schedules.put(command.spec, command, command.replace);
    case 'changeSchedule':
      if (command.change === 'resume') return schedules.resume(command.name, command.nextAt);
      return command.change === 'pause' ? schedules.pause(command.name) : schedules.remove(command.name);
    case 'trackScheduled':
      return schedules.track(command.name, command.id);
    case 'dueSchedules':
      return (await schedules.due(command.limit)).schedules.map(({ spec }) => spec.name);
    case 'postponeSchedule':
      return schedules.postpone(command.name, command.ms);
    case 'fireSchedule':
      if (command.task !== undefined)
        return schedules.fire(command.step, command.task, command.context!, command.digest!);
      return (await schedules.skip(command.step)) === 'stale' ? { outcome: 'stale' } : { outcome: 'skipped', by: '' };
    case 'detectDataLoss':
      return store.detectDataLoss(command.manager, command.last, command.next);
    case 'reconcile':
      return store.reconcile(command.until, command.recheckMs, command.limit);
  }
}

/** One part of a run, as the Redis store sends it for a run of more than 500 tasks. */
async function submitPart(
  redis: Redis,
  keys: Keys,
  now: number,
  run: NewRun,
  context: SubmitContext,
  part: RunPart,
): Promise<unknown> {
  const { last, total } = part;
  const answer = (await runScript(redis, scripts.submitRun, [
    keys.prefix,
    now,
    3_600_000,
    ...runHead(run, context, { mode: part.first ? 'new' : 'more', last, total }),
    ...chunkRun(run.tasks)[0]!,
  ])) as Reply[];
  if (answer[0] === 'tree_cancelled') return { outcome: answer[0], top: answer[1] };
  return answer[0] === 'accepted' ? { outcome: 'accepted', ready: readyTasks(answer[1]!) } : { outcome: answer[0] };
}

function difference(what: string, live: unknown, model: unknown): string | undefined {
  const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value ?? null));
  if (isDeepStrictEqual(plain(live), plain(model))) return undefined;
  return `${what}:\n  scripts ${JSON.stringify(live)}\n  model   ${JSON.stringify(model)}`;
}

async function compareState(live: LiveTasks, model: TaskModel): Promise<string | undefined> {
  const { store } = live;
  const abouts = await inTurns(
    [...model.tasks],
    async ([id, record]) =>
      difference(`find ${id}`, await store.find(id), views.viewTask(model, record)) ??
      difference(`history of ${id}`, await store.history(id), record.history) ??
      difference(`handoffs of ${id}`, await store.handoffs(id), handoffsOf(model, id)) ??
      difference(`dependencies of ${id}`, await store.dependencies(id), views.dependencyOutcomes(model, id)),
  );
  const first = abouts.find((about) => about !== undefined);
  if (first !== undefined) return first;
  for (const id of new Set([...model.submitted.keys(), 'never'])) {
    const about =
      difference(`findRun ${id}`, await store.findRun(id), views.viewRun(model, id)) ??
      difference(`runTasks ${id}`, await store.runTasks(id), views.runTasks(model, id));
    if (about !== undefined) return about;
  }
  return (
    difference('readyTasks', await store.readyTasks(100), views.readyTasks(model, 100)) ??
    difference('schedules', byName(await live.schedules.list()), byName([...model.schedules.values()])) ??
    difference('limited', await store.list(LIMITED), views.listTasks(model, LIMITED)) ??
    difference('locks', await live.locks.list({}, 100), await memoryLocks(model).list({}, 100)) ??
    difference('backlog', withoutStarts(await store.backlog()), withoutStarts(backlogOf(model))) ??
    difference('counts', await store.counts(), views.countTasks(model)) ??
    difference('runs underway', sorted([...(await store.underway())]), sorted([...views.countRuns(model)])) ??
    difference('approvals', await store.approvals(100), views.waitingForApproval(model, 100)) ??
    difference('indexes', await indexesOf(live), indexesOfModel(model))
  );
}

/** The model derives the last start from the records that it still has. */
const withoutStarts = ({ groups, ...rest }: Backlog) => ({
  ...rest,
  groups: groups.map(({ name, count, since, first }) => [name, count, since, first]),
});

const memoryLocks = (model: TaskModel): MemoryLockStore => new MemoryLockStore(locksOf(model) as MemoryLockWorld);

function byName(schedules: readonly StoredSchedule[]): unknown[] {
  return sorted(schedules.map(fieldsOf));
}

/** All stored data other than the tasks, read directly instead of through the store. */
async function indexesOf({ redis, keys, storedKeys }: LiveTasks): Promise<unknown> {
  const stored = await storedKeys();
  const scores = async (key: string): Promise<unknown> => {
    const flat = await redis.zrange(key, 0, '-1', 'WITHSCORES');
    return sorted(flat.flatMap((id, i) => (i % 2 === 0 ? [[id, Number(flat[i + 1])]] : [])));
  };
  const collect = async (kind: string, read: (key: string) => Promise<unknown>): Promise<unknown> => {
    const found: [string, unknown][] = [];
    for (const key of stored.filter((name) => name.startsWith(`${keys.prefix}:${kind}:`))) {
      const id = key.slice(keys.prefix.length + kind.length + 2).replace(/^\{(.*)\}:?/, (_, run) => `${run}.`);
      found.push([id.replace(/\.$/, ''), await read(key)]);
    }
    return sorted(found);
  };
  return {
    ready: await Promise.all(([0, 1, 2, 3] as const).map((priority) => scores(keys.ready(priority)))),
    timers: await scores(keys.timers),
    deadlines: await scores(keys.deadlines),
    suspended: await scores(keys.suspended),
    waiters: await waitersOf(redis, stored, keys),
    releasing: await scores(keys.releasing),
    retention: await scores(keys.retention),
    submitted: await scores(keys.runs),
    windows: await scores(keys.windows),
    scheduleTurns: await scores(keys.schedules),
    uniques: sorted(Object.entries(await redis.hgetall(keys.uniques))),
    merges: sorted(Object.entries(await redis.hgetall(keys.merges))),
    seats: sorted(Object.entries(await redis.hgetall(keys.seats))),
    probes: sorted(Object.entries(await redis.hgetall(keys.probes))),
    mergeChecks: await scores(keys.mergeChecks),
    refills: await scores(keys.refills),
    using: await collect('using', async (key) => (await redis.smembers(key)).sort()),
    invitations: await collect('turns:invited', async (key) =>
      Object.entries(await redis.hgetall(key))
        .map((entry) => entry.join(' '))
        .sort(),
    ),
    lines: await linesOf(redis, keys),
    held: await collect('held', async (key) => (await redis.smembers(key)).sort()),
    watchers: await collect('watchers', async (key) => (await redis.smembers(key)).sort()),
    endLogs: await collect('kept:#ends', (key) => redis.lrange(key, 0, -1)),
    dependents: await collect('dependents', (key) => redis.lrange(key, 0, -1)),
    fallen: await collect('fallen', (key) => redis.lrange(key, 0, -1)),
    reviving: await collect('reviving', (key) => redis.lrange(key, 0, -1)),
    burying: await scores(keys.burying),
    pickLists: await collect('waiters:#pick', scores),
    pinned: await collect('waiters:#pinned', async (key) => (await redis.smembers(key)).sort()),
    spare: await scores(keys.spare),
    leftovers: sorted(Object.entries(await redis.hgetall(keys.leftovers)).map(([name, n]) => [name, Number(n)])),
    effects: await collect('once', async (key) =>
      Object.entries(await redis.hgetall(key))
        .flat()
        .sort(),
    ),
  };
}

function indexesOfModel(model: TaskModel): unknown {
  const scores = (index: Index): unknown => sorted([...index]);
  const sets = (of: Map<string, Set<string>>): unknown => sorted([...of].map(([id, set]) => [id, [...set].sort()]));
  const edges = (of: TaskModel['dependents']): unknown =>
    sorted([...of].map(([id, list]) => [id, list.map(({ key, rule }) => `${rule[0]}:${key}`)]));
  return {
    ready: model.ready.map(scores),
    timers: scores(model.timers),
    deadlines: scores(model.deadlines),
    suspended: scores(model.suspended),
    waiters: sorted([
      ...[...model.waiters].map(([target, index]) => [target, scores(index)]),
      ...[...model.withheld].map(([name, index]) => [`#gate:${name}`, scores(index)]),
      ...(model.gateChecks.size === 0 ? [] : [['#gates', scores(model.gateChecks)]]),
      ...(model.expiring.size === 0 ? [] : [['#expiring', scores(model.expiring)]]),
      ...(model.stopping.size === 0 ? [] : [['#stopping', scores(model.stopping)]]),
      ...[...model.order.queues].map(([key, queue]) => [
        `#order:${key}`,
        sorted(queue.map(({ id, position }) => [id, position])),
      ]),
    ]),
    releasing: scores(model.releasing),
    retention: scores(model.retention),
    submitted: scores(model.submitted),
    windows: scores(model.windows),
    scheduleTurns: scores(model.scheduleTurns),
    uniques: sorted([...model.uniques]),
    seats: sorted([...model.seats].map(([process, ids]) => [process, ids.join(' ')])),
    probes: sorted([...model.probes].map(([gate, { at, ends, id, party }]) => [gate, `${at} ${ends} ${id} ${party}`])),
    merges: sorted([...model.merges].map(([id, m]) => [id, `${m.survivor} ${m.submittedAt} ${m.digest}`])),
    mergeChecks: scores(model.mergeChecks),
    refills: scores(model.refills),
    using: sets(model.using),
    invitations: sorted(
      [...model.invitations].map(([key, all]) => [
        key,
        [...all].map(([id, { weight, since, ends, route }]) => [id, weight, since, ends, route].join(' ')).sort(),
      ]),
    ),
    lines: linesOfModel(model),
    held: sets(model.held),
    watchers: sets(model.watchers),
    endLogs: sorted([...model.endLogs]),
    dependents: edges(model.dependents),
    fallen: edges(model.fallen),
    reviving: sorted([...model.reviving]),
    burying: scores(model.burying),
    pickLists: sorted([...model.pickLists].map(([name, list]) => [name, scores(list)])),
    pinned: sets(pinnedOf(model)),
    spare: scores(model.spare),
    leftovers: sorted([...model.leftovers]),
    effects: sorted(
      [...model.tasks].flatMap(([id, { effects }]) =>
        effects === undefined || effects.size === 0 ? [] : [[id, [...effects].flat().sort()]],
      ),
    ),
  };
}

/** By release: its unfinished tasks. */
function pinnedOf(model: TaskModel): Map<string, Set<string>> {
  const pinned = new Map<string, Set<string>>();
  for (const { task, finishedAt } of model.tasks.values())
    if (task.release !== undefined && finishedAt === undefined)
      pinned.set(task.release, (pinned.get(task.release) ?? new Set<string>()).add(task.id));
  return pinned;
}

/** By target: the suspended tasks that wait for its end. By order key: its tasks. */
async function waitersOf(redis: Redis, stored: readonly string[], keys: Keys): Promise<unknown> {
  const start = keys.waiters('');
  const found = stored
    .filter(
      (name) => name.startsWith(start) && ![keys.merges, keys.mergeChecks, keys.probes, keys.seats].includes(name),
    )
    .filter((name) => name !== keys.spare && !name.startsWith(keys.pickList('')))
    .filter((name) => !name.startsWith(keys.backlogGroups) && !name.startsWith(keys.pinned('')))
    .map(async (name) => {
      const flat = await redis.zrange(name, 0, '-1', 'WITHSCORES');
      const since = flat.flatMap((id, i) => (i % 2 === 0 ? [[id, Number(flat[i + 1])]] : []));
      return [name.slice(start.length), sorted(since)];
    });
  return sorted(await Promise.all(found));
}

const LIMITED = { states: ['limited'], limit: 1000 };
const CLASSES = [0, 1, 2, 3] as const;

/** For each limit: its definition and usage, and per class the clock and each line's round-robin order and waiters. */
async function linesOf(redis: Redis, keys: Keys): Promise<unknown[]> {
  const scores = async (key: string): Promise<[string, number][]> => {
    const flat = await redis.zrange(key, 0, '-1', 'WITHSCORES');
    return flat.flatMap((name, i): [string, number][] => (i % 2 === 0 ? [[name, Number(flat[i + 1])]] : []));
  };
  const all = (await redis.smembers(keys.limits)).map(async (key) => {
    const h = await redis.hgetall(keys.limit(key));
    const routes = await redis.smembers(keys.sideLines(key));
    const classes = CLASSES.map(async (priority) => {
      const names = ['', ...routes.filter((route) => route[0] === String(priority)).map((route) => route.slice(1))];
      const lines = names.map(async (name) => {
        const turns = (await scores(keys.turns(priority, key + name))).map(async ([tenant, turn]) => [
          name,
          tenant,
          turn,
          sorted(await scores(keys.waiting(priority, key + name, tenant))),
        ]);
        return Promise.all(turns);
      });
      return [Number(h[`c${priority}`] ?? 0), sorted((await Promise.all(lines)).flat())];
    });
    return [key, h.co ?? null, h.rt ?? null, h.rm ?? null, Number(h.su ?? 0), await Promise.all(classes)];
  });
  return sorted(await Promise.all(all));
}

function linesOfModel(model: TaskModel): unknown[] {
  return sorted(
    [...model.limits].map(([key, { definition, spentUntil, classes }]) => {
      const { concurrency, rate } = definition ?? {};
      const defined = [concurrency, rate?.tokens, rate?.perMs].map((n) => (n === undefined ? null : String(n)));
      const seen = classes.map(({ clock, lines }) => [
        clock,
        sorted(
          [...lines].flatMap(([name, { turns, waiting }]) =>
            [...turns].map(([tenant, turn]) => [name, tenant, turn, sorted([...waiting.get(tenant)!])]),
          ),
        ),
      ]);
      return [key, ...defined, spentUntil, seen];
    }),
  );
}

function sorted(entries: unknown[]): unknown[] {
  return entries.map((entry) => JSON.stringify(entry)).sort();
}

/** Records all notices. */
async function listen({
  store,
  redis,
  keys,
}: LiveTasks): Promise<{ compare(model: TaskModel): Promise<string | undefined> }> {
  const heard = new Map<string, StoreNotice[]>(INSTANCES.map((instance) => [instance, []]));
  for (const instance of INSTANCES) await store.onNotice(instance, (notice) => heard.get(instance)!.push(notice));
  return {
    async compare(model) {
      const last = { kind: 'cancel', id: 'the-last', reason: '' };
      for (const instance of INSTANCES) await redis.publish(keys.instanceChannel(instance), JSON.stringify([last]));
      const isLast = (notice: StoreNotice | undefined): boolean => notice?.kind === 'cancel' && notice.id === last.id;
      await eventually(
        () => [...heard.values()],
        (all) => all.every((notices) => isLast(notices.at(-1))),
        { everyMs: 2 },
      );
      for (const [instance, notices] of heard) {
        const expected = model.notices.filter((told) => told.instance === instance).map(({ notice }) => notice);
        const about = difference(`notices of ${instance}`, canonical(notices.slice(0, -1)), canonical(expected));
        if (about !== undefined) return about;
      }
      return undefined;
    },
  };
}

const canonical = (notices: readonly StoreNotice[]): unknown[] => notices.map(fieldsOf);

/** In a canonical order, and without unset fields. */
const fieldsOf = (record: object): unknown[] =>
  Object.entries(record)
    .filter(([, value]) => value !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1));

/** Ends all tasks, and lets retention expire them. Nothing may remain afterwards. */
async function compareEnd(live: LiveTasks, model: TaskModel): Promise<string | undefined> {
  const both = async (command: Command): Promise<string | undefined> =>
    difference(command.do, await carryOut(live, command), apply(model, command, live.clock.now()));
  const how = { state: 'cancelled', reason: 'cancelled_by_request' } as const;
  for (const id of [...model.tasks.keys()]) {
    const about = await both({ do: 'cancel', id, how });
    if (about !== undefined) return about;
  }
  const deaths = [...model.burying.keys()].map((id) => ({
    id,
    death: model.tasks.get(id)!.deaths,
    isRetired: true as const,
  }));
  const taken =
    (await both({ do: 'markDeadLettersPublished', deaths })) ?? (await both({ do: 'popFinishedRuns', limit: 10_000 }));
  if (taken !== undefined) return taken;
  for (const key of [...model.limits.keys()]) {
    const about = await both({ do: 'clearLimit', key });
    if (about !== undefined) return about;
  }
  for (const capability of [...model.declared.keys()]) await both({ do: 'declareLimits', capability });
  for (const name of [...model.schedules.keys()]) {
    const about = await both({ do: 'changeSchedule', name, change: 'remove' });
    if (about !== undefined) return about;
  }
  const opened = await both({ do: 'setGates', paused: [], breakers: [] });
  if (opened !== undefined) return opened;
  live.clock.advance(4_000_000);
  for (let deleted = 1; deleted > 0; ) {
    const about = (await both({ do: 'release', limit: 100 })) ?? (await both({ do: 'expire', limit: 100 }));
    if (about !== undefined) return about;
    deleted = model.retention.size + model.windows.size;
  }
  // An alias that was checked before its task was deleted remains until its next check.
  live.clock.advance(60_000);
  const expired = await both({ do: 'expire', limit: 100 });
  if (expired !== undefined) return expired;
  // The reservation of a task that was never submitted expires by a TTL, which the manual clock does not move.
  const isReservation = (key: string) => model.kept.has(key.split(':kept:')[1] ?? '') || key.includes(':turns:bus:');
  // So do the entries of spare messages.
  const left = (await live.storedKeys()).filter((key) => !isReservation(key) && key !== live.keys.spare);
  return difference('what is left', left, []) ?? difference('what is left', [], [...model.tasks.keys()]);
}

const subjectOf = (about: string): string | undefined => /^[a-z ]*/i.exec(about)?.[0];

/** Removes ever smaller parts of the sequence while the stores still disagree. */
export async function report(
  seed: number,
  steps: readonly Step[],
  found: { about: string; at: number },
  offers?: Offers,
): Promise<string> {
  let shortest = steps.slice(0, found.at);
  let about = found.about;
  for (let size = Math.ceil(shortest.length / 2), tries = 0; size >= 1 && tries < 400; ) {
    let shorter = false;
    for (let from = 0; from < shortest.length && tries < 400; from += size, tries++) {
      const without = [...shortest.slice(0, from), ...shortest.slice(from + size)];
      const still = await play(repeated(without), offers).catch(() => undefined);
      // A part of a sequence can be invalid, such as the last part of a run without its first.
      if (still === undefined || subjectOf(still.about) !== subjectOf(found.about)) continue;
      shortest = without.slice(0, still.at);
      about = still.about;
      shorter = true;
      from -= size;
    }
    if (!shorter) size = size === 1 ? 0 : Math.ceil(size / 2);
  }
  const lines = shortest.map((step) => JSON.stringify(step)).join('\n');
  return `The scripts and the model disagree (MUSTER_MODEL_SEED=${seed}):\n${found.about}\n\nshortened:\n${about}\n\nafter\n${lines}`;
}
