// The calls of the stores of tasks, limits and schedules as data, so that sequences of them can be generated, repeated
// on two servers and shrunk.

import { type Reply, runScript } from '../../src/base/redis/script.js';
import { POLICIES } from '../../src/core/policies/index.js';
import type { LimitStore } from '../../src/core/policies/limits/redis-store.js';
import type { Reviewed } from '../../src/core/ports/retention/contract.js';
import type { Settlement } from '../../src/core/queue/attempt/store.js';
import { chunkRun, runHead } from '../../src/core/queue/submit/arguments.js';
import type { NewRun, NewTask, SubmitContext } from '../../src/core/queue/submit/store.js';
import { readyTasks } from '../../src/core/queue/task/answers.js';
import type { ScheduleStep, ScheduleStore } from '../../src/core/schedules/redis-store.js';
import type { TaskStore } from '../../src/core/stores.js';
import type { LiveTasks } from './live-tasks.js';
import { taskScriptNamed } from './task-scripts.js';

export const RETENTION_MS = 3_600_000;

/** One part of a run, as the store sends it for a run of more than 500 tasks. */
export interface RunPart {
  readonly first: boolean;
  readonly last: boolean;
  /** The number of tasks in all parts. */
  readonly total: number;
}

type Arg<Method extends keyof TaskStore, Index extends number = 0> = Parameters<TaskStore[Method]>[Index];
type Attempt = { id: string; token: number };
type Limited = { limit: number };

/** Infers the fields of a command from its second parameter. */
const command = <Fields, Answer>(run: (tasks: LiveTasks, fields: Fields) => Answer) => run;
const onStore = <Fields, Answer>(run: (store: TaskStore, fields: Fields) => Answer) =>
  command(({ store }, fields: Fields) => run(store, fields));

const commands = {
  submit: onStore((s, c: { task: NewTask; context: SubmitContext; digest: string; assigns?: boolean }) =>
    s.submit(c.task, c.context, c.digest, c.assigns),
  ),
  submitRun: command((tasks, c: { run: NewRun; context: SubmitContext; part?: RunPart }) =>
    c.part === undefined ? tasks.store.submitRun(c.run, c.context) : submitPart(tasks, c.run, c.context, c.part),
  ),
  claim: onStore((s, c: Arg<'claim'>) => s.claim(c)),
  settle: onStore((s, c: { settlements: readonly Settlement[] }) => Promise.all(c.settlements.map(s.settle))),
  extend: onStore((s, c: Attempt & { ms: number }) => s.extend(c.id, c.token, c.ms)),
  once: onStore((s, c: Attempt & { key: string; result?: string }) => s.once(c.id, c.token, c.key, c.result)),
  markUntrusted: onStore((s, c: Attempt & { mark: Arg<'markUntrusted', 2> }) => s.markUntrusted(c.id, c.token, c.mark)),
  addToolError: onStore((s, c: Attempt & { line: string }) => s.addToolError(c.id, c.token, c.line)),
  resetFailureCount: onStore((s, c: Attempt) => s.resetFailureCount(c.id, c.token)),
  progress: onStore((s, c: Attempt & { fraction: number; note?: string }) =>
    s.progress(c.id, c.token, c.fraction, c.note),
  ),
  cancel: onStore((s, c: { id: string; how: Arg<'cancel', 1> }) => s.cancel(c.id, c.how)),
  markCancelled: onStore((s, c: Arg<'markCancelled'>) => s.markCancelled(c)),
  covered: onStore((s, c: { root: string; ids: readonly string[] }) => s.covered(c.root, c.ids)),
  dueSweeps: onStore((s, c: Limited) => s.dueSweeps(c.limit)),
  finishSweep: onStore((s, c: Arg<'finishSweep'> & { keepsMarks: boolean }) => s.finishSweep(c, c.keepsMarks)),
  resumeCached: onStore((s, c: Arg<'resumeCached'>) => s.resumeCached(c)),
  wake: onStore((s, c: { id: string; target?: string }) => s.wake(c.id, c.target)),
  observe: onStore((s, c: Arg<'observe'>) => s.observe(c)),
  follow: onStore((s, c: Arg<'follow'>) => s.follow(c)),
  taskTimes: onStore((s, c: { ids: readonly string[]; reader?: Arg<'taskTimes', 1> }) => s.taskTimes(c.ids, c.reader)),
  forget: onStore((s, c: { id: string; keys: readonly string[] }) => s.forget(c.id, c.keys)),
  handOff: onStore((s, c: Arg<'handOff'>) => s.handOff(c)),
  answerHandoff: onStore((s, c: Arg<'answerHandoff'>) => s.answerHandoff(c)),
  approve: onStore((s, c: { id: string } & NonNullable<Arg<'approve', 1>>) => s.approve(c.id, c)),
  dispatched: onStore((s, c: { tasks: Arg<'dispatched'>; recheckMs: number }) => s.dispatched(c.tasks, c.recheckMs)),
  messageGone: onStore((s, c: { id: string }) => s.messageGone(c.id)),
  restoreChecks: onStore((s, c: Limited & { group: string; from: number }) =>
    s.restoreChecks(c.group, c.from, c.limit),
  ),
  due: onStore((s, c: Limited) => s.due(c.limit)),
  release: onStore((s, c: Limited & { assigns?: boolean }) => s.release(c.limit, c.assigns)),
  countPicks: onStore((s, c: Arg<'countPicks'>) => s.countPicks(c)),
  pick: onStore((s, c: Arg<'pick'>) => s.pick(c)),
  setOpenings: onStore((s, c: Arg<'setOpenings'>) => s.setOpenings(c)),
  setGates: onStore((s, c: Arg<'setGates'>) => s.setGates(c)),
  overdue: onStore((s, c: Limited & { graceMs: number }) => s.overdue(c.graceMs, c.limit)),
  rescue: onStore((s, c: Limited & { holder: string; maxLost: number; heartbeat?: Arg<'rescue', 4> }) =>
    s.rescue(c.holder, c.maxLost, c.limit, false, c.heartbeat),
  ),
  expire: onStore((s, c: Limited) => s.expire(c.limit)),
  review: onStore(async (s, c: { purge?: Arg<'review'> }) => {
    const steps: Reviewed[] = [];
    for await (const step of s.review(c.purge)) steps.push(step);
    return steps;
  }),
  popFinishedRuns: onStore((s, c: Limited) => s.popFinishedRuns(c.limit)),
  redrive: onStore((s, c: Arg<'redrive'>) => s.redrive(c)),
  resolve: onStore((s, c: Arg<'resolve'>) => s.resolve(c)),
  move: onStore((s, c: Arg<'move'>) => s.move(c)),
  runNow: onStore((s, c: { id: string } & NonNullable<Arg<'runNow', 1>>) => s.runNow(c.id, c)),
  setPriority: onStore((s, c: { id: string; priority: Arg<'setPriority', 1> }) => s.setPriority(c.id, c.priority)),
  retire: onStore((s, c: { id: string; workflow: string }) => s.retire(c.id, c.workflow)),
  reserveDeadLetters: onStore((s, c: Limited) => s.reserveDeadLetters(c.limit)),
  markDeadLettersPublished: onStore((s, c: { deaths: Arg<'markDeadLettersPublished'> }) =>
    s.markDeadLettersPublished(c.deaths),
  ),
  watch: onStore((s, c: { id: string; watcher: string }) => s.watch(c.id, c.watcher)),
  repair: onStore((s, c: Arg<'repair'>) => s.repair(c)),
  recount: onStore((s, c: Arg<'recount'>) => s.recount(c)),
  detectDataLoss: onStore((s, c: { manager: string; last?: number; next: number }) =>
    s.detectDataLoss(c.manager, c.last, c.next),
  ),
  reconcile: onStore((s, c: Limited & { until: number; recheckMs: number }) =>
    s.reconcile(c.until, c.recheckMs, c.limit),
  ),

  declareLimits: command(({ redis, keys }, c: { capability: string; limit?: string | undefined }) =>
    c.limit === undefined
      ? redis.hdel(keys.declaredLimits, c.capability)
      : redis.hset(keys.declaredLimits, c.capability, c.limit),
  ),
  setLimit: command(({ limits }, c: { key: string; definition: Parameters<LimitStore['set']>[1] }) =>
    limits.set(c.key, c.definition),
  ),
  clearLimit: command(({ limits }, c: { key: string }) => limits.clear(c.key)),
  pauseLimit: command(({ limits }, c: { key: string; ms: number }) =>
    c.ms === 0 ? limits.resume(c.key) : limits.pause(c.key, c.ms),
  ),
  changeLoan: command(({ limits }, c: Attempt & { lends: boolean; awaited?: readonly string[] }) =>
    limits.changeLoan(c.id, c.token, c.lends, c.awaited),
  ),

  putSchedule: command(
    (tasks, c: { spec: Parameters<ScheduleStore['put']>[0]; anchorAt: number; nextAt: number; replace: boolean }) =>
      tasks.schedules.put(c.spec, c, c.replace),
  ),
  changeSchedule: command(
    ({ schedules }, c: { name: string; change: 'pause' | 'resume' | 'remove'; nextAt?: number }) =>
      c.change === 'resume' ? schedules.resume(c.name, c.nextAt) : schedules[c.change](c.name),
  ),
  trackScheduled: command(({ schedules }, c: { name: string; id: string }) => schedules.track(c.name, c.id)),
  dueSchedules: command(async ({ schedules }, c: Limited) => (await schedules.due(c.limit)).schedules),
  postponeSchedule: command(({ schedules }, c: { name: string; ms: number }) => schedules.postpone(c.name, c.ms)),
  fireSchedule: command(
    ({ schedules }, c: { step: ScheduleStep; task?: NewTask; context?: SubmitContext; digest?: string }) =>
      c.task === undefined ? schedules.skip(c.step) : schedules.fire(c.step, c.task, c.context!, c.digest!),
  ),
};

export type Command = {
  [Name in keyof typeof commands]: { readonly do: Name } & Readonly<Parameters<(typeof commands)[Name]>[1]>;
}[keyof typeof commands];

export const carryOut = async (tasks: LiveTasks, given: Command): Promise<unknown> =>
  commands[given.do](tasks, given as never);

async function submitPart({ redis, keys, clock }: LiveTasks, run: NewRun, context: SubmitContext, part: RunPart) {
  const head = runHead(run, context, { mode: part.first ? 'new' : 'more', last: part.last, total: part.total });
  const args = [keys.prefix, clock.now(), RETENTION_MS, ...head, ...chunkRun(run, POLICIES)[0]!];
  const [outcome, detail] = (await runScript(redis, taskScriptNamed('submit-run')!, args)) as Reply[];
  return outcome === 'accepted' ? { outcome, ready: readyTasks(detail!) } : { outcome, detail };
}
