// Registers waits: writes each to the history, and only then creates the task or vote that it waits for. After a crash
// in between, the next attempt finds the wait, and creates what is missing under the same idempotency key.

import { onAbort } from '../../../base/async/on-abort.js';
import { inBackground } from '../../../base/async/service.js';
import { addCount } from '../../../base/counts.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { partitionOf } from '../../../base/partitions.js';
import type { Cancel } from '../../../base/time/clock.js';
import { idOfKey, runIdOfKey } from '../../queue/submit/prepare.js';
import { TaskNotFound } from '../../queue/task/errors.js';
import { beganAtLevel02 } from '../../queue/task/rules/level.js';
import { APPROVAL, REFUSAL, VOTE_TARGET } from '../../queue/task/rules/reserved-keys.js';
import { TaskHandle } from '../../tasks/client.js';
import type { Task } from '../../tasks/contract.js';
import type { StoredAnswer } from '../../tasks/rules/approvals.js';
import type { Asked, Entry, WaitEntry } from '../histories/history.js';
import { encodeNote } from '../histories/notes.js';
import { keyOfStep } from '../histories/rules.js';
import { isCancelledWithTree } from './cancelled-subtasks.js';
import { isSameRequest, MAX_CHANGES, type OpenWait, rejectionOf } from './completions.js';
import type { FollowedTasks } from './followed-tasks.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { recordLapse } from './lapses.js';
import { checkLaterKeys, renewKey } from './outdated.js';
import type { ApprovalStep, LockStep, TaskStep, VoteStep, WaitStep } from './step.js';
import type { TaskView } from './task-view.js';

type Creating = TaskStep<unknown> | VoteStep<unknown>;

export interface RegistrarDeps {
  readonly host: Host;
  readonly history: History;
  readonly view: TaskView;
  readonly followed: FollowedTasks;
  /** See WorkflowOptions.renewKeys. */
  readonly renewsKeys: boolean | undefined;
  /** Called when something may have ended. */
  readonly poke: () => void;
  /** The signal of a step's wait has aborted. */
  readonly onAborted: (step: string) => void;
}

export class Registrar {
  readonly #deps: RegistrarDeps;
  /** Ends the subscriptions, by step. */
  readonly #subscriptions = new Map<string, Cancel>();
  /** The tasks of new waits that were not stored when they were reserved. */
  readonly #unsubmitted = new Set<string>();
  /** How many steps wait for each vote. They share one subscription. */
  readonly #votes = new Map<string, number>();
  /** An earlier turn has kept these votes, and FollowedTasks gets their notices. */
  readonly #followedVotes = new WeakSet<WaitEntry>();
  #voteNotices: Promise<Cancel> | undefined;
  #isStopped = false;

  constructor(deps: RegistrarDeps) {
    this.#deps = deps;
    deps.followed.onNotice = deps.poke;
  }

  askedBy({ asked }: ApprovalStep<unknown>): Asked {
    return { capability: this.#deps.host.capability, ...asked };
  }

  /** Writes a new wait that begins at `at`. It replaces whatever the history has under the name of the step. */
  async register(step: WaitStep, at: number, onWriting: (entry: WaitEntry) => void): Promise<OpenWait> {
    const { history } = this.#deps;
    const { name, limit } = step;
    if (step.kind === 'vote') await renewKey(history, name, this.#deps.renewsKeys);
    if (step.kind === 'task') checkLaterKeys(history, name, this.#deps.renewsKeys);
    const replaces = history.progress.steps.has(name) || history.progress.waits.has(name);
    const [terms, format1] = await Promise.all([
      this.#termsOf(step, replaces),
      replaces ? undefined : this.#format1Until(step),
    ]);
    const until = format1 ?? (limit instanceof Date ? limit.getTime() : limit === undefined ? limit : at + limit);
    const wait: WaitEntry = {
      kind: 'wait',
      step: name,
      for: step.kind,
      at,
      ...(until !== undefined && { until: Math.ceil(until) }),
      ...terms,
      ...(step.kind === 'task' && step.digest !== undefined && { digest: step.digest }),
      ...(step.undo !== undefined && { undo: true }),
    };
    const repeat: Entry[] = history.progress.steps.has(name)
      ? [{ kind: 'repeat', names: [name], keepsKeys: true }]
      : [];
    onWriting(wait);
    await history.append([...repeat, wait]);
    return { step, entry: history.progress.waits.get(name)! };
  }

  /** Continues a wait that an earlier attempt registered. false: its task or vote does not exist. */
  async resume({ step, entry }: OpenWait): Promise<boolean> {
    const { host, view, followed } = this.#deps;
    // An earlier turn has reserved a task that is followed.
    if (step.kind === 'task')
      return (followed.endOf(entry.target!) ?? (await view.reserve(entry.target!))) !== undefined;
    if (step.kind !== 'vote') return true;
    if (followed.endOf(VOTE_TARGET + entry.target) !== undefined) {
      this.#followedVotes.add(entry);
      return true;
    }
    return (await view.call(() => host.client.instance.modules.votes.openedAt(entry.target!))) !== undefined;
  }

  /** Subscribes to the end of a wait. Events and approvals wake the task itself. */
  async subscribe({ step, entry }: OpenWait): Promise<void> {
    const { host, view, poke } = this.#deps;
    const { outcomes, modules } = host.client.instance;
    const id = entry.target!;
    if (step.kind === 'task') this.#subscribed(step.name, outcomes.onNotice(id, poke));
    if (step.kind === 'lock') this.#subscribed(step.name, await this.#subscribeToLock(step, id));
    if (step.kind !== 'vote' || this.#followedVotes.has(entry)) return;
    this.#subscribed(step.name, await this.#subscribeToVote(id));
    await view.call(() => modules.votes.keep(id, host.id, true));
  }

  async #subscribeToLock(step: LockStep<unknown>, ticket: string): Promise<Cancel> {
    const { poke, onAborted } = this.#deps;
    const offs = [await step.subscribe(ticket, poke), onAbort(step.signal, () => onAborted(step.name))];
    return () => {
      for (const off of offs) off();
    };
  }

  async #subscribeToVote(id: string): Promise<Cancel> {
    const { host, view, poke } = this.#deps;
    const votes = this.#votes;
    addCount(votes, id);
    const onEnded = (ended: string): void => (votes.has(ended) ? poke() : undefined);
    this.#voteNotices ??= view.call(() => host.client.instance.modules.votes.onEnded(onEnded));
    const unsubscribe = await this.#voteNotices;
    return () => {
      const others = votes.get(id)! - 1;
      if (others > 0) votes.set(id, others);
      else votes.delete(id);
      if (votes.size > 0) return;
      this.#voteNotices = undefined;
      unsubscribe();
    };
  }

  #subscribed(name: string, off: Cancel): void {
    this.#subscriptions.get(name)?.();
    if (this.#isStopped) off();
    else this.#subscriptions.set(name, off);
  }

  /**
   * false: the wait is for the task of an earlier failure, which was replayed. Its key is no longer that of the step.
   */
  canCreate(wait: OpenWait): boolean {
    return this.#creation(wait) !== undefined;
  }

  /**
   * Creates the task or vote of a wait, unless it exists. Resolves to the replacement of the wait if the task was merged
   * into another, and to 'unfinished' if this process will be notified of the task's end. Rejects if it is refused.
   */
  async create(wait: OpenWait): Promise<OpenWait | 'created' | 'unfinished' | 'nothing'> {
    const { host, view } = this.#deps;
    if ((wait.entry.changes ?? 0) >= MAX_CHANGES)
      throw InvalidInput(
        `The question of approval '${wait.entry.target}'`,
        `it has changed after each of ${MAX_CHANGES} answers. Compute what varies, such as the time, in a step or in once(), and replay the task`,
      );
    const create = this.#creation(wait);
    if (create === undefined) return 'nothing';
    const created = await view.call(create).catch((error) => {
      // An earlier attempt created it, with another input.
      if (errorRecord(error).code !== 'IDEMPOTENCY_CONFLICT') throw error;
    });
    const id = wait.entry.target!;
    if (wait.step.kind !== 'task') {
      await view.call(() => host.client.instance.modules.votes.keep(id, host.id, true));
      return 'created';
    }
    // The store notifies the instance that has submitted a task.
    const isOwn = this.#unsubmitted.delete(id) && created instanceof TaskHandle && !created.deduplicated;
    if (isOwn && created.id === id) return 'unfinished';
    const times = await view.reserve(id);
    if (times !== undefined) return times.finishedAt === undefined ? 'unfinished' : 'created';
    const isMerged = created instanceof TaskHandle && created.deduplicated;
    const survivor = isMerged ? created.id : await view.survivorOf(id);
    return survivor === undefined ? 'created' : this.#redirect(wait, survivor);
  }

  async #redirect({ step, entry: { number: _, ...entry } }: OpenWait, target: string): Promise<OpenWait> {
    const { history, view } = this.#deps;
    // A unique key that is held for a fixed window can outlast its task.
    if ((await view.reserve(target)) === undefined) throw TaskNotFound(target);
    await history.append([{ ...entry, target }]);
    return { step, entry: history.progress.waits.get(step.name)! };
  }

  #creation({ step, entry }: OpenWait): (() => Promise<unknown>) | undefined {
    if ((step.kind !== 'task' && step.kind !== 'vote') || !('create' in step.target)) return undefined;
    const { create } = step.target;
    const keys = this.#keysOf(step).flatMap((key) => this.#renewalsOf(step, key));
    const key = keys.find((each) => idOf(step, each) === entry.target);
    return key === undefined ? undefined : () => create(key);
  }

  /** The end of the wait is in the history. */
  release(wait: WaitEntry): void {
    const { id, client } = this.#deps.host;
    this.#subscriptions.get(wait.step)?.();
    this.#subscriptions.delete(wait.step);
    const { emitter, modules } = client.instance;
    if (wait.for === 'vote') inBackground(emitter, 'release a vote', modules.votes.keep(wait.target!, id, false));
  }

  stop(): void {
    const { followed, poke } = this.#deps;
    this.#isStopped = true;
    if (followed.onNotice === poke) followed.onNotice = undefined;
    for (const off of this.#subscriptions.values()) off();
    this.#subscriptions.clear();
  }

  async #termsOf(
    step: WaitStep,
    replaces: boolean,
  ): Promise<Pick<WaitEntry, 'target' | 'inbox' | 'question' | 'asked' | 'changes'>> {
    const { host, history, view } = this.#deps;
    switch (step.kind) {
      case 'sleep':
        return {};
      case 'lock':
        return { target: step.newTicket() };
      case 'event':
        if (step.question === undefined) return step.inbox === undefined ? {} : { inbox: step.inbox };
        // The caller stops reading at a question, so the chunks that lead up to it are stored first.
        await host.calls.storeOutput();
        return { question: step.question };
      case 'approval': {
        const answers = [`${APPROVAL}:${step.key}`, `${REFUSAL}:${step.key}`];
        const asked = this.askedBy(step);
        const open = history.progress.waits.get(step.name);
        // The count would fail the task.
        const isCounted = !beganAtLevel02(host) && !isSameRequest(open?.asked, asked);
        const dropsAnswer = isCounted && (await view.observe(answers)).values.some(Boolean);
        const changes = (open?.changes ?? 0) + Number(dropsAnswer);
        if (open !== undefined && step.schema !== undefined) await this.#noteRejection(step, open);
        // An earlier request under this key must be neither answerable nor answered when the new one begins.
        if (replaces || history.progress.messages.requested.has(step.key)) {
          await view.observe([], { withdrawn: [step.key] });
          await view.call(() => host.client.instance.ports.tasks.forget(host.id, answers));
          this.#deps.followed.doubt(answers[0]!);
        }
        return { target: step.key, asked, ...(changes > 0 && { changes }) };
      }
      default:
        return { target: await this.#targetOf(step) };
    }
  }

  /** Call before the answer is forgotten. */
  async #noteRejection(step: ApprovalStep<unknown>, open: WaitEntry): Promise<void> {
    const { host, history, view } = this.#deps;
    const [answer] = (await view.observe([`${APPROVAL}:${step.key}`])).values;
    const why = answer && rejectionOf(step, (JSON.parse(answer) as StoredAnswer).data);
    if (!why) return;
    await history.append([encodeNote('rejected', { step: step.name, why })]);
    recordLapse(host, open, 'rejected', why);
  }

  async #targetOf(step: Creating): Promise<string> {
    const { host, history, view } = this.#deps;
    const { target } = step;
    if ('id' in target) {
      if (step.kind !== 'task' || (await view.reserve(target.id)) !== undefined) return target.id;
      const isStored = await host.client.instance.pendingTasks.untilRelayed(target.id, host.signal);
      if (isStored) await view.reserve(target.id);
      const survivor = await view.survivorOf(target.id);
      if (survivor !== undefined) await view.reserve(survivor);
      return survivor ?? target.id;
    }
    const failed = history.progress.repeats.failedTasks.get(step.name);
    if (failed !== undefined && (await this.#continuesWith(failed, target.key !== undefined))) return failed;
    const [key, keyOfReusedId] = this.#keysOf(step);
    const id = idOf(step, key);
    const createdAt =
      step.kind === 'task'
        ? (await view.reserve(id))?.submittedAt
        : await view.call(() => host.client.instance.modules.votes.openedAt(id));
    // Ids in other partitions are never used again, and the clocks of partitions differ.
    const isOfEarlierTask = createdAt !== undefined && createdAt < this.#bornAt && partitionOf(host.id) === 0;
    const ids = this.#renewalsOf(step, isOfEarlierTask ? keyOfReusedId : key).map((each) => idOf(step, each));
    while (ids.length > 1 && (await this.#isReplaced(ids[0]!))) ids.shift();
    if (step.kind === 'task' && ids[0] !== id) await view.reserve(ids[0]!);
    else if (step.kind === 'task' && createdAt === undefined) this.#unsubmitted.add(id);
    return ids[0]!;
  }

  async #isReplaced(task: string): Promise<boolean> {
    const { host, history, view } = this.#deps;
    if (await isCancelledWithTree(host, view, task)) return true;
    if (!history.progress.repeats.outdatedTasks.has(task)) return false;
    return (await view.call(() => host.client.instance.ports.tasks.find(task)))?.retired_by !== undefined;
  }

  /** A step with a fixed key keeps its task when it runs again, unless a cancellation or an edit has replaced it. */
  #renewalsOf({ name, kind, target }: Creating, key: string): string[] {
    const isFixed = kind === 'task' && 'key' in target && target.key !== undefined;
    const length = isFixed ? this.#deps.history.progress.repeats.taskNumber(name) : 1;
    return Array.from({ length }, (_, i) => (i === 0 ? key : `${key}#${i}`));
  }

  /** Whether a step that runs again waits for the task that failed before: an operator may have replayed that task. */
  async #continuesWith(failed: string, isFixed: boolean): Promise<boolean> {
    const { host, history, view } = this.#deps;
    const { taskCommands } = host.client.instance;
    const { abandoned, outdatedTasks } = history.progress.repeats;
    const isSuperseded = abandoned.includes(failed);
    // Of a replay of the failed task and a new task for its step, only one may happen.
    const continues =
      (isFixed && !outdatedTasks.has(failed)) || isSuperseded
        ? isReplayable(await view.call(() => host.client.instance.ports.tasks.find(failed)))
        : (await view.call(() => taskCommands.retire(failed, host.id))) === 'replayed';
    if (!continues) return false;
    await view.reserve(failed);
    return true;
  }

  /** The idempotency key of a step, and the one to use if an earlier task with the same id has used the first. */
  #keysOf({ name, kind, target }: Creating): readonly [string, string] {
    const { host, history } = this.#deps;
    const number =
      kind === 'task' ? history.progress.repeats.taskNumber(name) : history.progress.repeats.effectNumber(name);
    const key = ('key' in target ? target.key : undefined) ?? keyOfStep(host.id, name, number);
    return [key, `${key}/${this.#bornAt}`];
  }

  get #bornAt(): number {
    const { firstOwner, owner } = this.#deps.history.workflow;
    return firstOwner ?? owner!;
  }

  /** When the wait ends, if format 1 began it: a workflow has that in its history, and a handler among its effects. */
  async #format1Until({ name, format1Key: key, limit }: WaitStep): Promise<number | undefined> {
    const { host, history, view } = this.#deps;
    if (key === undefined || limit === undefined || host.attempt === 1 || history.progress.repeats.isRepeated(name))
      return undefined;
    if (history.workflow.isHidden !== true) return history.progress.begun.get(key)?.output as number | undefined;
    const [stored] = (await view.observe([key])).values;
    return stored === undefined ? undefined : Number(stored);
  }
}

const isReplayable = (task: Task | undefined): boolean => task !== undefined && task.reason !== 'tree_cancelled';

const idOf = ({ kind }: Creating, key: string): string => (kind === 'task' ? runIdOfKey(key) : idOfKey(key));
