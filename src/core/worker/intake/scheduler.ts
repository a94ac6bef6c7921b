// An agent often has more work within reach than free slots. The scheduler keeps that work, and applies the rule of
// lookahead.ts to decide which gets the next slot, how much to fetch, and what to give back. It performs no I/O and calls
// neither the sources nor the runner: they read its decisions, and its events tell them when to read again.

import { EventEmitter } from 'node:events';
import { COPY_HEADER } from '../../../base/bus/names.js';
import type { PriorityClass } from '../../../base/priority.js';
import { type Cancel, type Clock, isSubmittedBefore } from '../../../base/time/clock.js';
import { isNearDeliveryLimit, isRoutable } from '../../queue/deliver/task-queues.js';
import type { PickCounts } from '../../queue/routing/pick-lists.js';
import { withTurnRestored } from '../../tasks/rules/turns.js';
import type { LocalTasks, LocalWork } from './local-tasks.js';
import { chooseNext, NEW_ORDER, type Order, type Supply } from './lookahead.js';
import { OwnWork } from './own-work.js';
import { type DrainMode, Pace } from './pace.js';
import { LONG_WAIT_MS, Prefetch } from './prefetch.js';
import { Slots } from './slots.js';

const CLASSES = [0, 1, 2, 3] as const;
const ALL_CLASSES = [true, true, true, true];
/** In pull mode, work that has waited this long for a slot is given back, since another agent may be idle. */
const HOLD_MS = 500;
/** A full agent stops watching its queues at the latest this long after a task last started or ended. */
const MAX_WATCH_MS = 3000;
const CHECK_MS = 250;
/** After a switch to push, a class that had a backlog keeps its turn this long, while its consumers start. */
const KEEP_TURN_MS = 1000;
const MAX_PUSH_SURPLUS = 500;
/** A short task ends sooner than a busy broker replaces its message, since the acknowledgement is a durable write. */
const SHORT_TASKS_PER_SLOT = 4;

export interface SchedulerDeps {
  readonly clock: Clock;
  readonly tasks: LocalTasks;
  readonly capabilities: readonly string[];
  readonly capacity: number;
  readonly reserveP0: number;
  readonly drain: DrainMode;
}

interface SchedulerEvents {
  /** next(), demand(), takeSurplus() or takeToShelve() may have a new result. */
  work: [];
  /** Only demand() may have a new result. */
  demand: [];
  /** The mode, the prefetch or the accepted capabilities have changed. */
  settings: [];
  /** The accepted capabilities have changed, and with them the agent's lists. */
  capabilities: [];
  busy: [slots: number];
  lent: [];
}

export class Scheduler extends EventEmitter<SchedulerEvents> {
  readonly slots: Slots;
  readonly prefetch: Prefetch;
  readonly capacity: number;
  readonly reserveP0: number;
  readonly #deps: SchedulerDeps;
  readonly #pace: Pace;
  /** Work that any agent could run, and that waits here for a slot. By class, oldest first. */
  readonly #buffers: LocalWork[][] = [[], [], [], []];
  readonly #own = new OwnWork();
  readonly #surplus: LocalWork[] = [];
  readonly #paused = new Set<string>();
  #refused: readonly string[] = [];
  #superseded: readonly string[] = [];
  #open: readonly string[];
  #grantable: readonly string[];
  /** By class: whether the queues may hold messages that have not been fetched. */
  #backlog: readonly boolean[] = [false, false, false, false];
  #order: Order = NEW_ORDER;
  /** The backlog at the last switch to push, and when it is no longer expected, on the monotonic clock. */
  #expected: { readonly classes: readonly boolean[]; readonly until: number } | undefined;
  #isStopped = false;
  /** Slots whose handler has ended, and whose result is being stored. */
  #settling = 0;
  /** Whether a buffered task may hold limit slots. It saves a search of the buffers. */
  #mayHoldLimits = false;
  #cancelCheck: Cancel | undefined;

  constructor(deps: SchedulerDeps) {
    super();
    const { clock, capacity, reserveP0, drain } = deps;
    this.#deps = deps;
    this.capacity = capacity;
    this.reserveP0 = reserveP0;
    this.#open = deps.capabilities;
    this.#grantable = deps.capabilities;
    this.#pace = new Pace(clock, capacity, drain);
    this.prefetch = new Prefetch({ clock, capacity: capacity - reserveP0, onChange: () => this.emit('settings') });
    this.slots = new Slots({
      clock,
      capacity,
      reserveP0,
      onBusy: (busy, priority) => {
        this.#pace.setBusy(busy, this.slots.isReserved(priority));
        this.emit('busy', busy);
      },
      onLent: () => this.emit('lent'),
      onFree: () => this.emit('work'),
    });
  }

  // ---------------------------------------------------------------- what the agent accepts

  get mode(): 'pull' | 'push' {
    return this.#pace.mode;
  }

  /** In push mode: how many messages of a queue the agent holds beyond its slots. */
  get pushSurplus(): number {
    const perSlot = this.#deps.drain === 'auto' ? SHORT_TASKS_PER_SLOT : 1;
    return Math.min(this.capacity * perSlot, MAX_PUSH_SURPLUS);
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** `capability`: undefined for the inbox. */
  accepts(capability: string | undefined): boolean {
    if (this.#isStopped || capability === undefined) return !this.#isStopped;
    return !this.#paused.has(capability) && !this.#superseded.includes(capability);
  }

  /** The capabilities of which the store may grant tasks without a message. */
  get grantable(): readonly string[] {
    return this.#grantable;
  }

  /** The capabilities whose pick lists count. An agent of an earlier release still picks the work pinned to it. */
  get open(): readonly string[] {
    return this.#open;
  }

  setStopped(isStopped: boolean): void {
    this.#isStopped = isStopped;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
    this.#settingsChanged();
  }

  setPaused(capability: string, isPaused: boolean): void {
    if (isPaused) this.#paused.add(capability);
    else this.#paused.delete(capability);
    this.#settingsChanged();
  }

  /** The capabilities whose queues the agent may not read. */
  setRefused(capabilities: readonly string[]): void {
    this.#refused = capabilities;
    this.#settingsChanged();
  }

  /** The capabilities whose new work goes to another release. */
  setSuperseded(capabilities: readonly string[]): void {
    this.#superseded = capabilities;
    this.#settingsChanged();
  }

  #settingsChanged(): void {
    const isOpen = (name: string): boolean =>
      !this.#isStopped && !this.#paused.has(name) && !this.#refused.includes(name);
    this.#open = this.#deps.capabilities.filter(isOpen);
    this.#grantable = this.#open.filter((name) => this.accepts(name));
    this.#evict((work) => !this.accepts(work.capability));
    if (this.#isStopped) this.#surplus.push(...this.#own.clear());
    this.emit('settings');
    this.emit('capabilities');
  }

  // ---------------------------------------------------------------- input

  /** `isFirst`: it goes ahead of the other work of its class. */
  add(work: LocalWork, isFirst = false): void {
    this.#deps.tasks.set(work, work.task === undefined ? 'waiting' : 'prefetched');
    work.queuedAt = this.#deps.clock.monotonic();
    this.#mayHoldLimits ||= holdsLimits(work);
    if (!this.accepts(work.capability) || this.#wouldOvertake(work)) this.#surplus.push(work);
    else if (isFromInbox(work)) this.#own.addMessage(work);
    else if (isFirst) this.#buffers[work.priority]!.unshift(work);
    else this.#buffers[work.priority]!.push(work);
    this.emit('work');
  }

  /** A cached workflow competes for a slot as started work, until the returned function is called. */
  addCached(work: LocalWork): Cancel {
    this.#own.recalled.add(work);
    this.emit('work');
    return () => {
      if (this.#own.recalled.delete(work)) this.emit('work');
    };
  }

  /** An assigned task may wait behind tasks from queues only while the agent prefetches. */
  #wouldOvertake(work: LocalWork): boolean {
    if (isFromQueue(work) || this.prefetch.assigned > 0) return false;
    const isAhead = (other: LocalWork): boolean => isFromQueue(other) && !precedes(work, other);
    return this.#buffers.some((buffer, priority) => priority <= work.priority && buffer.some(isAhead));
  }

  /** Returns whether it has changed. */
  setBacklog(backlog: readonly boolean[]): boolean {
    if (CLASSES.every((priority) => backlog[priority] === this.#backlog[priority])) return false;
    this.#backlog = backlog;
    this.emit('work');
    return true;
  }

  setPicks(picks: PickCounts): void {
    if (!this.#isStopped && this.#own.setPicks(picks)) this.emit('work');
  }

  /** Call it for each result of takeToShelve(), once the counts of the lists include its task. */
  shelved(work: LocalWork): void {
    this.#own.shelved(work);
    this.emit('work');
  }

  /** Call it instead of taskEnded() for a pick that has found no task. */
  restoreTurn(work: LocalWork): void {
    this.#own.exhausted(work);
    this.#order = { ...this.#order, turns: withTurnRestored(this.#order.turns, work.turn!) };
  }

  handlerEnded(priority: PriorityClass): void {
    this.#settling += 1;
    this.#pace.handlerEnded(this.slots.isReserved(priority));
    if (this.mode === 'pull') this.emit('demand');
  }

  /** `hasRun` is false if the claim found nothing to run. Such a slot says nothing about the length of tasks. */
  taskEnded(priority: PriorityClass, hasRun: boolean): void {
    const { mode } = this;
    if (hasRun) {
      this.#settling = Math.max(0, this.#settling - 1);
      this.#pace.taskEnded(this.slots.isReserved(priority) && this.#hasLowerClasses);
    }
    this.prefetch.ended(this.mode === 'push' ? this.#pace.meanMs : undefined);
    if (this.mode !== mode) this.#modeChanged();
  }

  /** New consumers get a full prefetch, so what the previous ones delivered would add up with each switch. */
  #modeChanged(): void {
    if (this.mode === 'pull') this.#evict(isReturnable);
    const until = this.#deps.clock.monotonic() + KEEP_TURN_MS;
    this.#expected = this.mode === 'push' ? { classes: this.#backlog, until } : undefined;
    this.emit('settings');
  }

  // ---------------------------------------------------------------- decisions

  /**
   * Removes the work for the next free slot. undefined: no slot is free, nothing waits, or it is the turn of a task
   * that is not fetched yet.
   */
  next(): LocalWork | undefined {
    if (this.slots.isFull || (this.#buffered === 0 && this.#own.isEmpty)) return undefined;
    const choice = chooseNext(this.#order, this.#supply(0));
    if (choice === undefined || choice.source === 'backlog') return undefined;
    const { turn, source } = choice;
    const kind = source === 'started' ? 'started' : 'new';
    const work = source === 'buffered' ? this.#takeShared(turn.class) : this.#own.take(kind, turn.class);
    if (work === undefined) return undefined;
    work.turn = turn;
    this.#order = choice.order;
    return work;
  }

  /** One class for each free slot that needs a task from the queues, in the order in which next() will fill the slots. */
  *demand(): Iterable<PriorityClass> {
    // While slots turn over quickly, the next task is fetched while the result of the previous one is being stored.
    const supply = this.#supply(this.#isTurningOver ? this.#settling : 0);
    for (let choice = chooseNext(this.#order, supply); choice !== undefined; choice = chooseNext(choice.order, supply))
      if (choice.source === 'backlog') yield choice.turn.class;
  }

  /** `soon`: how many further slots count as free. */
  #supply(soon: number): Supply {
    const backlog = this.#backlog;
    if (this.#expected !== undefined && this.#expected.until <= this.#deps.clock.monotonic())
      this.#expected = undefined;
    return {
      started: this.#own.started(),
      own: this.#own.unstarted(),
      // An assigned task is usually newer than those in the queues, which then go first.
      buffered: this.#buffers.map(
        (buffer, priority) => (backlog[priority] ? buffer.filter(isFromQueue) : buffer).length,
      ),
      backlog,
      expected: this.#expected?.classes,
      free: this.slots.freeFor(0) + soon,
      unreserved: this.slots.freeFor(1) + soon,
    };
  }

  #takeShared(priority: PriorityClass): LocalWork | undefined {
    const buffer = this.#buffers[priority]!;
    const queued = this.mode === 'pull' ? buffer.findIndex(isFromQueue) : -1;
    return queued > 0 && !precedes(buffer[0]!, buffer[queued]!) ? buffer.splice(queued, 1)[0] : buffer.shift();
  }

  /** How many tasks the agent has, or has asked the store for. */
  get held(): number {
    const { tasks } = this.#deps;
    return this.slots.busy + this.slots.lent + tasks.count('prefetching') + tasks.count('prefetched');
  }

  /** By class: whether a slot is free for it. */
  get openClasses(): readonly boolean[] {
    return this.slots.open(ALL_CLASSES);
  }

  /**
   * Whether a full agent should keep watching its empty queues. Tasks that started together leave a gap of one duration
   * before they end.
   */
  get expectsFreeSlot(): boolean {
    const { hasFastTurnover, quietMs, expectedMs } = this.#pace;
    return hasFastTurnover && quietMs < Math.min(MAX_WATCH_MS, Math.max(HOLD_MS, 1.5 * expectedMs));
  }

  /**
   * Whether to claim a task before it has a slot. Only first attempts qualify: if a task kills its agents, the tasks
   * behind it must not be lost with it each time.
   */
  shouldPrefetch({ delivery, capability }: LocalWork): boolean {
    if (this.mode !== 'push' || !this.slots.isFull || delivery === undefined) return false;
    if (capability === undefined || !this.accepts(capability)) return false;
    const { redelivered, headers } = delivery.message;
    const isFirst = !redelivered && headers['x-muster-attempt'] === undefined && headers[COPY_HEADER] === undefined;
    return isFirst && this.#buffered + this.#deps.tasks.count('prefetching') < this.prefetch.count;
  }

  /** Removes the work that must be given back. Call it after next() has filled the slots. */
  takeSurplus(): LocalWork[] {
    if (this.mode === 'pull' && this.#buffered > 0) {
      const { openClasses } = this;
      const isTurningOver = this.#isTurningOver;
      // A settlement may assign a task to the slot that it is about to free.
      const mayWait = (work: LocalWork): boolean =>
        isClaimed(work) ? this.#settling > 0 : isTurningOver || !isReturnable(work);
      this.#evict((work) => !openClasses[work.priority] && !mayWait(work));
    }
    // The store can assign a task to a slot that a claim has just taken. Its limits count it as started.
    if (this.#mayHoldLimits && this.#settling === 0) {
      const { openClasses } = this;
      this.#evict((work) => holdsLimits(work) && !openClasses[work.priority]);
      this.#mayHoldLimits = this.#buffers.some((buffer) => buffer.some(holdsLimits));
    }
    if (this.#cancelCheck === undefined && this.#needsCheck())
      this.#cancelCheck = this.#deps.clock.after(CHECK_MS, () => this.#check());
    return this.#surplus.splice(0);
  }

  /** Removes the messages of the inbox whose tasks must move to the agent's list. Call it after next(), too. */
  takeToShelve(): LocalWork[] {
    return this.#own.isEmpty ? [] : this.#own.takeToShelve(this.openClasses);
  }

  /** Whether tasks below P0 run or may be waiting. */
  get #hasLowerClasses(): boolean {
    const isWaiting = (priority: PriorityClass): boolean =>
      this.#buffers[priority]!.length > 0 || this.#backlog[priority]! || this.#own.has(priority);
    return this.slots.busyBelowP0 > 0 || isWaiting(1) || isWaiting(2) || isWaiting(3);
  }

  get #isTurningOver(): boolean {
    return this.#pace.hasFastTurnover && this.#pace.quietMs < HOLD_MS;
  }

  get #buffered(): number {
    const buffers = this.#buffers;
    return buffers[0]!.length + buffers[1]!.length + buffers[2]!.length + buffers[3]!.length;
  }

  // ---------------------------------------------------------------- work that waits too long

  /**
   * Leaves push mode, even if it is configured, once a message has waited this long for a slot. Returning only that
   * message would not do: a consumer would receive it again. Keeping it would let RabbitMQ's consumer_timeout close the
   * channel repeatedly, until the waiting tasks reach the delivery limit.
   */
  limitWait(ms: number): void {
    const since = this.#deps.clock.monotonic() - ms;
    const isTooOld = (work: LocalWork): boolean => isFromQueue(work) && work.queuedAt < since;
    if (this.mode !== 'push' || !this.#buffers.some((buffer) => buffer.some(isTooOld))) return;
    this.#pace.stalled();
    this.#modeChanged();
  }

  /** Whether the passing of time alone can change a decision. */
  #needsCheck(): boolean {
    if (this.#isStopped) return false;
    if (this.mode === 'push')
      return this.#deps.drain === 'auto' ? this.#buffered > 0 : this.#deps.tasks.count('prefetched') > 0;
    const isAwaitingSlot = !this.openClasses[3] && this.expectsFreeSlot;
    return isAwaitingSlot || this.#buffers.some((buffer) => buffer.some(isWantedElsewhere));
  }

  #check(): void {
    this.#cancelCheck = undefined;
    const now = this.#deps.clock.monotonic();
    if (this.mode === 'pull') {
      const { expectsFreeSlot } = this;
      const mustLeave = (work: LocalWork): boolean =>
        isReturnable(work) || (!expectsFreeSlot && isWantedElsewhere(work));
      this.#evict((work) => mustLeave(work) && now - work.queuedAt >= HOLD_MS);
    } else this.#checkPushed(now);
    this.emit('work');
  }

  /**
   * A message of a low class may wait long while the slots turn over. It is held back from other agents only if it is
   * claimed, or if long tasks have taken the slots.
   */
  #checkPushed(now: number): void {
    const isStalled = this.#pace.quietMs >= LONG_WAIT_MS;
    const isLate = (work: LocalWork): boolean => now - work.queuedAt >= LONG_WAIT_MS && (isStalled || isClaimed(work));
    if (!this.#buffers.some((buffer) => buffer.some(isLate))) return;
    this.#evict(isClaimed);
    if (isStalled && this.#deps.drain === 'auto') this.#pace.stalled();
    this.prefetch.waited(LONG_WAIT_MS, 'here');
    if (this.mode === 'pull') this.#modeChanged();
  }

  /** The oldest go first: RabbitMQ delivers returned messages in the order of their return. */
  #evict(isSurplus: (work: LocalWork) => boolean): void {
    for (const buffer of this.#buffers) {
      for (const work of buffer.splice(0)) (isSurplus(work) ? this.#surplus : buffer).push(work);
    }
  }
}

const isFromQueue = (work: LocalWork): boolean => work.delivery !== undefined;
const isFromInbox = (work: LocalWork): boolean => isFromQueue(work) && work.capability === undefined;
const isClaimed = (work: LocalWork): boolean => work.task !== undefined;
const holdsLimits = (work: LocalWork): boolean => work.task?.message.limits !== undefined;

/**
 * Whether an assigned task is known to be older than a queued task of its class, as the first task of a burst is. The
 * id of a retry, or of a task in a larger run, does not show when the task became ready.
 */
function precedes({ task, priority }: LocalWork, queued: LocalWork): boolean {
  const { id, attempt } = task!.grant;
  const isNew = attempt === 1 && !id.includes('.');
  return isNew && priority === queued.priority && isSubmittedBefore(id, queued.delivery!.message.messageId ?? '');
}

/** A duplicate of a running task is not worth returning: no other agent could start it either. */
const mustStay = (work: LocalWork): boolean => work.isOverdue || work.duplicateSince !== undefined;

/**
 * A message near the delivery limit waits here while a free slot is expected, since returning it would move it to the
 * end of its queue.
 */
function isReturnable(work: LocalWork): boolean {
  return isClaimed(work) || (!mustStay(work) && !isNearDeliveryLimit(work.delivery!));
}

/** Includes messages near the delivery limit that can be replaced by a copy. */
function isWantedElsewhere(work: LocalWork): boolean {
  return isReturnable(work) || (!mustStay(work) && isRoutable(work.delivery!));
}
