// The in-memory TaskStore, built on the model in machine.ts. The stores of one MemoryTaskWorld behave like processes
// that share one Redis. test/core/queue/tasks/store.suite.ts runs the same tests on it and on the Redis store.

import { AsyncLocalStorage } from 'node:async_hooks';
import { nextMicrotask } from '../../../../base/async/event-loop.js';
import { StoreUnavailable } from '../../../../base/errors/errors.js';
import type { Cancel, Clock } from '../../../../base/time/clock.js';
import type { Purge, Reviewed } from '../../../ports/retention/contract.js';
import { demandOf } from '../../admission/memory/agents.js';
import { declareLimits } from '../../admission/memory/declared.js';
import type { BudgetStore } from '../../budgets/store.js';
import type { RecordDecision } from '../../journal/decisions.js';
import { mergeUses, readUses, writeUses } from '../../limits/uses.js';
import type { MemoryRegistryWorld, Placing } from '../../registry/memory-world.js';
import { isRoute } from '../../routes/names.js';
import type { Run, Task } from '../contract.js';
import { answerKeysIn, QUESTION } from '../rules/approvals.js';
import { validateAddition } from '../rules/graph.js';
import type { TaskStore } from '../store.js';
import type {
  ApprovalAnswer,
  ClaimAnswer,
  ClaimRequest,
  ClosedGates,
  HandoffAnswer,
  HandoffRequest,
  NewRun,
  Openings,
  Redrive,
  RedriveAnswer,
  StoreNotice,
  SubmitContext,
  TaskFilter,
} from '../store-types.js';
import type { Untrusted } from '../untrusted/contract.js';
import { forgetOpenings } from './assign.js';
import { backlogOf, capStates, capsOf, fullCap, waitingIn } from './backlog.js';
import { blockersOf } from './deadlocks.js';
import { handoffsOf } from './handoffs.js';
import { apply, type Command, type CommandName } from './machine.js';
import { findMerge } from './merges.js';
import { emptyModel, type TaskModel } from './model.js';
import { hasOrderKey, placeInOrder } from './order.js';
import { holderOf } from './redrive.js';
import { isBehind, routeOfTask, takeFromList, waitInList } from './routes.js';
import {
  countByState,
  countRuns,
  countTasks,
  dependencyOutcomes,
  findTreeTasks,
  listRuns,
  listTasks,
  outlineTasks,
  pageTasks,
  readyTasks,
  runsInTree,
  runTasks,
  treeTasks,
  viewAttemptTrace,
  viewRun,
  viewRunningAttempt,
  viewTask,
  waitingForApproval,
} from './views.js';
import { changeTicket } from './waitlists.js';

export interface MemoryTaskOptions {
  /** How long finished runs are retained, in ms. Default: 24 h. */
  readonly retentionMs?: number;
}

/** The in-memory equivalent of Redis, shared by all stores of a process, test or simulation. */
export class MemoryTaskWorld {
  readonly model: TaskModel;
  /** While set, every call rejects with STORE_UNAVAILABLE and this reason, and nothing is stored. */
  outage: string | undefined;
  /** The leases of instances. An instance that is granted a task must have one, so that managers detect its death. */
  registry: Pick<MemoryRegistryWorld, 'alive' | 'watch'> = { alive: () => false, watch: () => undefined };
  /** Counts the tasks that handlers submit. */
  budgets: Pick<BudgetStore, 'descend' | 'open'> = { descend: async () => true, open: async () => undefined };
  recordDecision: RecordDecision | undefined;
  readonly #clock: Clock;
  readonly #listeners = new Map<string, Set<(notice: StoreNotice) => void>>();
  readonly #slotFreed: ((taskId: string) => void)[] = [];
  readonly #redriven: ((letter: string, diedAt: number) => void)[] = [];

  constructor(clock: Clock, options: MemoryTaskOptions = {}) {
    this.#clock = clock;
    this.model = emptyModel(options.retentionMs);
  }

  /** A new store with the same tasks, as another process would have. */
  store(): TaskStore {
    return new MemoryTaskStore(this);
  }

  /** The number of tasks that an instance runs. */
  held(instance: string): number {
    return this.model.held.get(instance)?.size ?? 0;
  }

  get leftovers(): Map<string, number> {
    return this.model.leftovers;
  }

  /** Follows the pauses and breakers of the same world, also during an outage of this store alone. */
  setGates(gates: ClosedGates): void {
    apply(this.model, { do: 'setGates', ...gates }, this.#clock.now());
  }

  stateOf(task: string): string | undefined {
    return this.model.tasks.get(task)?.state;
  }

  /** Called when an agent leaves or rejoins. */
  forgetOpenings(agent: string): void {
    forgetOpenings(this.model, agent);
  }

  declareLimits(capability: string, limits: readonly string[]): void {
    const { declared, refills } = this.model;
    const uses = mergeUses(limits.flatMap(readUses)).sort((a, b) => (a.key < b.key ? -1 : 1));
    const limit = uses.length === 0 ? undefined : writeUses(uses);
    if (declared.get(capability) === limit) return;
    // Tasks may wait for tokens that they no longer need.
    for (const { key } of readUses(declared.get(capability))) if (refills.has(key)) refills.set(key, this.#clock.now());
    declareLimits(this.model, { capability, limit });
  }

  placing(task: string): Placing | undefined {
    const { model } = this;
    const record = model.tasks.get(task);
    if (record === undefined) return undefined;
    model.now = this.#clock.now();
    const route = routeOfTask(model, record);
    return {
      demand: demandOf(model, record),
      hasRoute: route !== undefined,
      isBehind: route !== undefined && isBehind(model, record, route),
      isListed: record.listedIn !== undefined && isRoute(record.listedIn),
      take: (agent) => takeFromList(model, record, agent),
      wait: () => {
        if (record.withheldBy === undefined) waitInList(model, record, route!);
        this.#deliverNotices();
        return record.withheldBy === undefined;
      },
    };
  }

  attemptsOf(task: string): number | undefined {
    return this.model.tasks.get(task)?.attempt;
  }

  labelOf(task: string, label: string): string | undefined {
    const labels = this.model.tasks.get(task)?.task.lineage?.labels ?? {};
    return Object.hasOwn(labels, label) ? labels[label] : undefined;
  }

  priorityOf(task: string): number | undefined {
    return this.model.tasks.get(task)?.task.priority;
  }

  /** Calls the listener when a task is claimed or ends, and so no longer needs a reserved slot. */
  onClaimedOrEnded(listener: (taskId: string) => void): void {
    this.#slotFreed.push(listener);
  }

  /** Calls the listener with the id of the dead letter when a task is redriven, in the same step. */
  onRedriven(listener: (letter: string, diedAt: number) => void): void {
    this.#redriven.push(listener);
  }

  redrive(redrive: Redrive): RedriveAnswer {
    const record = this.model.tasks.get(redrive.id);
    const { deaths = 0, finishedAt = 0 } = record ?? {};
    const answer = this.carryOut({ do: 'redrive', ...redrive });
    if (answer.outcome === 'redriven')
      for (const listener of this.#redriven) listener(`${redrive.id}:${deaths}`, finishedAt);
    return answer;
  }

  claim(request: ClaimRequest): ClaimAnswer {
    const answer = this.carryOut({ do: 'claim', ...request });
    if (answer.outcome === 'granted') this.registry.watch(request.holder);
    return answer;
  }

  carryOut<Name extends CommandName>(command: Command<Name>): ReturnType<typeof apply<Name>> {
    this.checkAvailable();
    const answer = apply(this.model, command, this.#clock.now());
    for (const id of this.model.slotsFreed.splice(0)) for (const listener of this.#slotFreed) listener(id);
    this.#deliverNotices();
    return answer;
  }

  #deliverNotices(): void {
    for (const { instance, notice } of this.model.notices.splice(0)) this.#deliver(instance, notice);
  }

  /** The current time, standing in for the Redis clock. */
  now(): number {
    this.checkAvailable();
    return this.#clock.now();
  }

  checkAvailable(): void {
    if (this.outage !== undefined) throw StoreUnavailable(this.outage);
  }

  /** Calls the listeners asynchronously, each with a copy of the notice, as if it came from a socket. */
  #deliver(instance: string, notice: StoreNotice): void {
    const listeners = this.#listeners.get(instance) ?? [];
    for (const listener of listeners) {
      const copy = structuredClone(notice);
      nextMicrotask(() => {
        if (this.#listeners.get(instance)?.has(listener)) listener(copy);
      });
    }
  }

  listen(instance: string, listener: (notice: StoreNotice) => void): Cancel {
    const listeners = this.#listeners.get(instance) ?? new Set();
    // A function that is added twice is called twice.
    const entry = (notice: StoreNotice): void => listener(notice);
    this.#listeners.set(instance, listeners.add(entry));
    return () => {
      listeners.delete(entry);
    };
  }
}

class MemoryTaskStore implements TaskStore {
  /** As with Redis, notices run in the async context in which the store was opened, never in that of their cause. */
  readonly #inOwnContext = AsyncLocalStorage.snapshot();
  readonly #world: MemoryTaskWorld;

  constructor(world: MemoryTaskWorld) {
    this.#world = world;
  }

  get #model(): TaskModel {
    this.#world.checkAvailable();
    return this.#world.model;
  }

  async submit(...[task, context, digest, assigns]: Parameters<TaskStore['submit']>): ReturnType<TaskStore['submit']> {
    const { root, maxDescendants: max } = context;
    this.#world.checkAvailable();
    if (max !== undefined && !(await this.#world.budgets.descend(root, 1, max))) return { outcome: 'too_many' };
    const answer = this.#world.carryOut({ do: 'submit', ...structuredClone({ task, context }), digest, assigns });
    if (max !== undefined && answer.outcome !== 'accepted') await this.#world.budgets.descend(root, -1, max);
    return answer;
  }

  async submitRun(run: NewRun, context: SubmitContext): ReturnType<TaskStore['submitRun']> {
    if (run.append) validateAddition(run.tasks);
    return this.#world.carryOut({ do: 'submitRun', ...structuredClone({ run, context }) });
  }

  async claim(request: Parameters<TaskStore['claim']>[0]): ReturnType<TaskStore['claim']> {
    return this.#world.claim(request);
  }

  countPicks: TaskStore['countPicks'] = async (scope) => this.#world.carryOut({ do: 'countPicks', ...scope });

  async pick(request: Parameters<TaskStore['pick']>[0]): ReturnType<TaskStore['pick']> {
    const picked = this.#world.carryOut({ do: 'pick', ...request });
    if (picked !== undefined) this.#world.registry.watch(request.holder);
    return picked;
  }

  async settle(settlement: Parameters<TaskStore['settle']>[0]): ReturnType<TaskStore['settle']> {
    return this.#world.carryOut({ do: 'settle', settlements: [structuredClone(settlement)] })[0]!;
  }

  async markUntrusted(id: string, token: number, mark: Untrusted): Promise<boolean> {
    return this.#world.carryOut({ do: 'markUntrusted', id, token, mark });
  }

  resumeCached: TaskStore['resumeCached'] = async (task) => this.#world.carryOut({ do: 'resumeCached', ...task });

  move: TaskStore['move'] = async (request) => this.#world.carryOut({ do: 'move', ...request });
  runNow: TaskStore['runNow'] = async (id, conditions) => this.#world.carryOut({ do: 'runNow', id, ...conditions });
  repin: TaskStore['repin'] = async (request) => this.#world.carryOut({ do: 'repin', ...request });

  rejectInput: TaskStore['rejectInput'] = async (id, token) => this.#world.carryOut({ do: 'rejectInput', id, token });

  requireVersion: TaskStore['requireVersion'] = async (id, token, version) =>
    this.#world.carryOut({ do: 'requireVersion', id, token, version });

  async addToolError(id: string, token: number, line: string): Promise<boolean> {
    return this.#world.carryOut({ do: 'addToolError', id, token, line });
  }

  async resetFailureCount(id: string, token: number): Promise<boolean> {
    return this.#world.carryOut({ do: 'resetFailureCount', id, token });
  }

  async progress(id: string, token: number, fraction: number, note: string | undefined): Promise<boolean> {
    return this.#world.carryOut({ do: 'progress', id, token, fraction, note });
  }

  async extend(id: string, token: number, ms: number): Promise<boolean> {
    return this.#world.carryOut({ do: 'extend', id, token, ms });
  }

  async once(...[id, token, key, result]: Parameters<TaskStore['once']>): ReturnType<TaskStore['once']> {
    return this.#world.carryOut({ do: 'once', id, token, key, result });
  }

  async wake(id: string, target?: string): ReturnType<TaskStore['wake']> {
    return this.#world.carryOut({ do: 'wake', id, target });
  }

  async observe(observation: Parameters<TaskStore['observe']>[0]): ReturnType<TaskStore['observe']> {
    return this.#world.carryOut({ do: 'observe', ...observation });
  }

  async follow(request: Parameters<TaskStore['follow']>[0]): ReturnType<TaskStore['follow']> {
    return this.#world.carryOut({ do: 'follow', ...request });
  }

  async taskTimes(...[ids, reader]: Parameters<TaskStore['taskTimes']>): ReturnType<TaskStore['taskTimes']> {
    return this.#world.carryOut({ do: 'taskTimes', ids, reader });
  }

  async forget(id: string, keys: readonly string[]): Promise<void> {
    this.#world.carryOut({ do: 'forget', id, keys });
  }

  async resumeFor(target: string): ReturnType<TaskStore['resumeFor']> {
    return this.#world.carryOut({ do: 'resumeFor', target });
  }

  async handOff(request: HandoffRequest): ReturnType<TaskStore['handOff']> {
    return this.#world.carryOut({ do: 'handOff', ...request });
  }

  async answerHandoff(answer: HandoffAnswer): ReturnType<TaskStore['answerHandoff']> {
    return this.#world.carryOut({ do: 'answerHandoff', ...answer });
  }

  async handoffs(id: string): ReturnType<TaskStore['handoffs']> {
    return handoffsOf(this.#model, id);
  }

  async cancel(...[id, { decision, ...how }]: Parameters<TaskStore['cancel']>): ReturnType<TaskStore['cancel']> {
    const ended = this.#world.carryOut({ do: 'cancel', id, how });
    if (decision !== undefined && ended.outcome === 'cancelled') this.#world.recordDecision?.({ decision });
    return ended;
  }

  markCancelled: TaskStore['markCancelled'] = async (request) =>
    this.#world.carryOut({ do: 'markCancelled', ...request });

  copyMarks: TaskStore['copyMarks'] = async (root, marks) => this.#world.carryOut({ do: 'copyMarks', root, marks });

  marks: TaskStore['marks'] = async (root) => [...(this.#model.marks.get(root)?.values() ?? [])];

  covered: TaskStore['covered'] = async (root, ids) => this.#world.carryOut({ do: 'covered', root, ids });

  postponeSweep: TaskStore['postponeSweep'] = async (root) => this.#world.carryOut({ do: 'postponeSweep', root });

  dueSweeps: TaskStore['dueSweeps'] = async (limit) => this.#world.carryOut({ do: 'dueSweeps', limit });

  finishSweep: TaskStore['finishSweep'] = async (sweep, keepsMarks) =>
    this.#world.carryOut({ do: 'finishSweep', ...sweep, keepsMarks });

  async approve(id: string, { decision, ...answer }: ApprovalAnswer = {}): ReturnType<TaskStore['approve']> {
    const answered = this.#world.carryOut({ do: 'approve', id, ...answer });
    if (decision === undefined) return answered;
    const { outcome, answers } = answered;
    if (answers === undefined && outcome === 'approved') this.#world.recordDecision?.({ decision });
    for (const { key, text } of answers ?? [])
      this.#world.recordDecision?.({ decision, key, asked: JSON.parse(text).asked });
    return answered;
  }

  async approvals(limit: number, from?: string, tenant?: string): ReturnType<TaskStore['approvals']> {
    return waitingForApproval(this.#model, limit, from, this.#world.now(), tenant);
  }

  /** In memory, the queries scan all tasks, so none can be missing. */
  async completeIndexes(): Promise<number> {
    return 0;
  }

  backlog = async (): ReturnType<TaskStore['backlog']> => backlogOf(this.#model);

  waitingIn: TaskStore['waitingIn'] = async (group, limit) => waitingIn(this.#model, group).slice(0, limit);

  caps = async (): ReturnType<TaskStore['caps']> => capsOf(this.#model);

  capStates = async (): ReturnType<TaskStore['capStates']> => capStates(this.#model);

  fullCap: TaskStore['fullCap'] = async (tasks) => fullCap(this.#model, tasks);

  overflows: TaskStore['overflows'] = async () => new Map(this.#model.overflows);

  async addOverflow(capability: string): Promise<void> {
    await this.setOverflow(capability, (this.#model.overflows.get(capability) ?? 0) + 1);
  }

  async setOverflow(capability: string, tasks: number | undefined): Promise<void> {
    if (tasks === undefined) this.#model.overflows.delete(capability);
    else this.#model.overflows.set(capability, tasks);
  }

  waitlists: TaskStore['waitlists'] = async () =>
    new Map([...this.#model.waitlists.keys()].sort().map((list) => [list, this.#model.waitlists.get(list)!.size]));

  changeTicket: TaskStore['changeTicket'] = async (ticket, change) => changeTicket(this.#model, ticket, change);

  async clearWaitlist(list: string): Promise<void> {
    this.#model.waitlists.delete(list);
  }

  async setCap(name: string, max: number | undefined): Promise<void> {
    if (max === undefined) this.#model.caps.delete(name);
    else this.#model.caps.set(name, max);
  }

  async repairBacklog(): Promise<void> {}

  async dispatched(...[tasks, recheckMs]: Parameters<TaskStore['dispatched']>): Promise<void> {
    this.#world.carryOut({ do: 'dispatched', tasks, recheckMs });
  }

  async restoreChecks(group: string, from: number, limit: number): Promise<number> {
    return this.#world.carryOut({ do: 'restoreChecks', group, from, limit });
  }

  async due(limit: number): ReturnType<TaskStore['due']> {
    return this.#world.carryOut({ do: 'due', limit });
  }

  async release(limit: number, assigns?: boolean): ReturnType<TaskStore['release']> {
    return this.#world.carryOut({ do: 'release', limit, assigns });
  }

  async setOpenings(openings: Openings): Promise<boolean> {
    return this.#world.carryOut({ do: 'setOpenings', ...structuredClone(openings) });
  }

  setGates: TaskStore['setGates'] = async (gates) => this.#world.carryOut({ do: 'setGates', ...gates });

  async missing(ids: readonly string[]): Promise<readonly string[]> {
    return ids.filter((id) => !this.#model.tasks.has(id));
  }

  async overdue(graceMs: number, limit: number): ReturnType<TaskStore['overdue']> {
    return this.#world.carryOut({ do: 'overdue', graceMs, limit });
  }

  async rescue(
    ...[holder, maxLost, limit, spare, heartbeat]: Parameters<TaskStore['rescue']>
  ): ReturnType<TaskStore['rescue']> {
    this.#world.checkAvailable();
    if (spare === true && this.#world.registry.alive(holder)) return { rescued: [], ended: [], more: false };
    return this.#world.carryOut({ do: 'rescue', holder, maxLost, limit, heartbeat });
  }

  async redrive(redrive: Parameters<TaskStore['redrive']>[0]): ReturnType<TaskStore['redrive']> {
    return this.#world.redrive(redrive);
  }

  async setPriority(...[id, priority]: Parameters<TaskStore['setPriority']>): ReturnType<TaskStore['setPriority']> {
    return this.#world.carryOut({ do: 'setPriority', id, priority });
  }

  async retire(id: string, workflow: string): ReturnType<TaskStore['retire']> {
    return this.#world.carryOut({ do: 'retire', id, workflow });
  }

  async reserveDeadLetters(limit: number, inHand: readonly string[] = []): ReturnType<TaskStore['reserveDeadLetters']> {
    return this.#world.carryOut({ do: 'reserveDeadLetters', limit, inHand });
  }

  async oweReply(id: string, request: string): ReturnType<TaskStore['oweReply']> {
    return this.#world.carryOut({ do: 'oweReply', id, request });
  }

  async reserveReplies(limit: number): ReturnType<TaskStore['reserveReplies']> {
    return this.#world.carryOut({ do: 'reserveReplies', limit });
  }

  async settleReplies(replies: Parameters<TaskStore['settleReplies']>[0]): Promise<void> {
    this.#world.carryOut({ do: 'settleReplies', replies });
  }

  async unpublishedDeadLetters(among?: readonly string[]): ReturnType<TaskStore['unpublishedDeadLetters']> {
    this.#world.checkAvailable();
    const { burying } = this.#world.model;
    return among === undefined ? [...burying.keys()] : among.filter((id) => burying.has(id));
  }

  async markDeadLettersPublished(deaths: Parameters<TaskStore['markDeadLettersPublished']>[0]): Promise<void> {
    this.#world.carryOut({ do: 'markDeadLettersPublished', deaths });
  }

  async history(id: string): ReturnType<TaskStore['history']> {
    return structuredClone(this.#model.tasks.get(id)?.history ?? []);
  }

  async popFinishedRuns(limit: number): ReturnType<TaskStore['popFinishedRuns']> {
    return this.#world.carryOut({ do: 'popFinishedRuns', limit });
  }

  async deleteRejected(id: string): Promise<boolean> {
    return this.#world.carryOut({ do: 'deleteRejected', id });
  }

  async expire(limit: number): Promise<number> {
    return this.#world.carryOut({ do: 'expire', limit });
  }

  async *review(purge?: Purge): AsyncGenerator<Reviewed> {
    yield this.#world.carryOut({ do: 'review', purge });
  }

  async repair(request: Parameters<TaskStore['repair']>[0]): ReturnType<TaskStore['repair']> {
    return this.#world.carryOut({ do: 'repair', ...request });
  }

  async recount(request: Parameters<TaskStore['recount']>[0]): ReturnType<TaskStore['recount']> {
    return this.#world.carryOut({ do: 'recount', ...request });
  }

  async detectDataLoss(
    ...[manager, last, next]: Parameters<TaskStore['detectDataLoss']>
  ): ReturnType<TaskStore['detectDataLoss']> {
    return this.#world.carryOut({ do: 'detectDataLoss', manager, last, next });
  }

  lastDataLoss = async (): Promise<number> => this.#model.epoch.noticedAt ?? 0;

  async reconcile(
    ...[until, recheckMs, limit]: Parameters<TaskStore['reconcile']>
  ): ReturnType<TaskStore['reconcile']> {
    return this.#world.carryOut({ do: 'reconcile', until, recheckMs, limit });
  }

  async find(id: string): Promise<Task | undefined> {
    const record = this.#model.tasks.get(id);
    return record === undefined ? undefined : viewTask(this.#model, record);
  }

  async survivorOf(id: string): Promise<string | undefined> {
    return this.#model.tasks.has(id) ? undefined : findMerge(this.#model, id)?.survivor;
  }

  async hasOrderKey(_id: string, key: string): Promise<boolean> {
    return hasOrderKey(this.#model, key);
  }

  async uniqueHolder(id: string, digest: string): Promise<string | undefined> {
    const holder = holderOf(this.#model, digest, this.#world.now());
    return holder === id ? undefined : holder;
  }

  async effects(id: string): Promise<ReadonlyMap<string, string>> {
    return new Map(this.#model.tasks.get(id)?.effects ?? []);
  }

  async answerKeys(id: string): Promise<readonly string[]> {
    return answerKeysIn(this.#model.tasks.get(id)?.effects?.keys() ?? []);
  }

  async question(id: string, approval: string): Promise<string | undefined> {
    const asked = this.#model.tasks.get(id)?.effects?.get(QUESTION + approval);
    return asked === undefined ? undefined : JSON.parse(asked);
  }

  findWithBody(id: string): ReturnType<TaskStore['find']> {
    return this.find(id);
  }

  async body(id: string): Promise<string | undefined> {
    return this.#model.tasks.get(id)?.task.body;
  }

  async runningAttempt(id: string): ReturnType<TaskStore['runningAttempt']> {
    const record = this.#model.tasks.get(id);
    return record && viewRunningAttempt(record);
  }

  async held(holder: string): Promise<readonly string[]> {
    return [...(this.#model.held.get(holder) ?? [])];
  }

  async waitOf(id: string, maxTargets: number): ReturnType<TaskStore['waitOf']> {
    const record = this.#model.tasks.get(id);
    const isBlocked = record?.state === 'blocked';
    if (!isBlocked && record?.state !== 'suspended') return undefined;
    if (record.waits?.until !== undefined || record.open.size > maxTargets) return undefined;
    const targets = isBlocked ? blockersOf(this.#model, record) : [...record.open];
    return { targets: targets.sort(), any: record.waits?.any === true };
  }

  async giveUpOrder(id: string): ReturnType<TaskStore['giveUpOrder']> {
    return this.#world.carryOut({ do: 'giveUpOrder', id });
  }

  async placeInOrder(id: string, orderKey: string): ReturnType<TaskStore['placeInOrder']> {
    return placeInOrder(this.#model, id, orderKey);
  }

  async token(
    ...[id, holder, state = 'running', begun]: Parameters<TaskStore['token']>
  ): ReturnType<TaskStore['token']> {
    const record = this.#model.tasks.get(id);
    const by = record?.beganWith?.attempt;
    if (begun !== undefined && by !== undefined && by !== begun) return undefined;
    return record?.state === state && record.holder === holder ? record.token : undefined;
  }

  async findRun(id: string): Promise<Run | undefined> {
    return viewRun(this.#model, id);
  }

  async watch(id: string, watcher: string): ReturnType<TaskStore['watch']> {
    return this.#world.carryOut({ do: 'watch', id, watcher });
  }

  list = async (filter: TaskFilter): ReturnType<TaskStore['list']> => listTasks(this.#model, filter);

  outlines = async (filter: TaskFilter): ReturnType<TaskStore['outlines']> => outlineTasks(this.#model, filter);

  async page(...wanted: Parameters<TaskStore['page']>): ReturnType<TaskStore['page']> {
    return pageTasks(this.#model, ...wanted);
  }

  treeTasks = async (...wanted: Parameters<TaskStore['treeTasks']>): ReturnType<TaskStore['treeTasks']> =>
    treeTasks(this.#model, ...wanted);

  findTreeTasks = async (ids: readonly string[]): ReturnType<TaskStore['findTreeTasks']> =>
    findTreeTasks(this.#model, ids);

  runsInTree = async (root: string, runs: readonly string[]): Promise<readonly string[]> =>
    runsInTree(this.#model, root, runs);

  runs = async (...wanted: Parameters<TaskStore['runs']>): ReturnType<TaskStore['runs']> =>
    listRuns(this.#model, ...wanted);

  countTasks = async (run: string): ReturnType<TaskStore['countTasks']> => countByState(this.#model, run);

  readers = async (run: string): Promise<readonly string[]> => [...(this.#model.kept.get(run)?.keys() ?? [])];
  runTasks = async (run: string): Promise<readonly string[]> => runTasks(this.#model, run);

  readyTasks = async (limit: number): ReturnType<TaskStore['readyTasks']> => readyTasks(this.#model, limit);

  dependencies = async (id: string): ReturnType<TaskStore['dependencies']> => dependencyOutcomes(this.#model, id);

  attemptTrace = async (id: string): ReturnType<TaskStore['attemptTrace']> => viewAttemptTrace(this.#model, id);

  counts = async (): ReturnType<TaskStore['counts']> => countTasks(this.#model);

  underway = async (): ReturnType<TaskStore['underway']> => countRuns(this.#model);

  async onNotice(instance: string, listener: (notice: StoreNotice) => void): Promise<Cancel> {
    this.#world.checkAvailable();
    return this.#world.listen(instance, (notice) => this.#inOwnContext(listener, notice));
  }
}
