// Among many open steps, a turn begins a wait that can be scheduled only when it is the next to end, and running code
// only when it has ended. The others are dormant, so that a turn costs the same however many are open.
//
// Invariant: a dormant step is open in the agent, and runs there or waits in the history. The engine records nothing that ends after
// it (engine/agenda.ts). This is only a cache: it is rebuilt unless the list of steps and the history both continue it.

import { MAX_NAMED } from '../../../core/workflows/engine/activity.js';
import type { DormantWaits } from '../../../core/workflows/engine/agenda.js';
import { AwaitedTargets } from '../../../core/workflows/engine/awaited-targets.js';
import { FollowedTasks } from '../../../core/workflows/engine/followed-tasks.js';
import type { History } from '../../../core/workflows/engine/history.js';
import { trialOf } from '../../../core/workflows/engine/trial.js';
import { type Scheduled, WaitSchedule } from '../../../core/workflows/engine/wait-schedule.js';
import type { StepKind } from '../../../core/workflows/histories/contract.js';
import type { Numbered, WaitEntry } from '../../../core/workflows/histories/history.js';
import type { Progress } from '../../../core/workflows/histories/progress/progress.js';
import type { Command, TurnRequest } from './contract.js';
import type { RemoteHost } from './host.js';
import { StepNames } from './names.js';
import type { OpenSteps } from './open-steps.js';

interface Waiting {
  /** As the agent has named it. */
  readonly command: Command;
  readonly entry: Numbered<WaitEntry>;
}

/** Turns may overlap, but only one at a time has a cached Progress. */
const cached = new WeakMap<Progress, DormantSteps>();

export class DormantSteps implements DormantWaits {
  readonly followed: FollowedTasks;
  readonly targets = new AwaitedTargets();
  /** Begins a step in the current turn. */
  onWoken: ((step: Command) => void) | undefined;
  readonly #open: OpenSteps;
  readonly #progress: Progress;
  readonly #names: StepNames;
  readonly #completions: Progress['completions'];
  readonly #schedule: WaitSchedule<Waiting>;
  /** The scheduled steps, by name. */
  readonly #waiting = new Map<string, Waiting>();
  /** The steps whose code the agent is running. */
  readonly #running = new Set<string>();
  /** The other open steps, which every turn begins. */
  readonly #active: Set<string>;
  /** The scheduled steps that the current turn has begun. */
  readonly #woken = new Set<Waiting>();
  #seenCompletions: number;
  #revision = 0;

  /** undefined: the turn begins all steps. */
  static of(host: RemoteHost, history: History, open: OpenSteps, request: TurnRequest): DormantSteps | undefined {
    const { progress } = history;
    const { since = 0, mode, end, fit, versions, steps } = request;
    const before = cached.get(progress);
    cached.delete(progress);
    // A handler may wait for all of its targets, and a refused step may have to be withdrawn.
    const isRegular = (mode !== 'suspend' || versions !== undefined) && steps.every(({ kind }) => kind !== 'refused');
    const needsAll = !isRegular || end !== undefined || fit !== undefined || trialOf(host) !== undefined;
    if (needsAll || since === 0 || open.size <= MAX_NAMED) return undefined;
    const dormant = before?.isContinuedBy(open) ? before : new DormantSteps(host, history, open);
    cached.set(progress, dormant);
    return dormant;
  }

  private constructor(host: RemoteHost, { progress, workflow }: History, open: OpenSteps) {
    this.followed = FollowedTasks.of(host, workflow.owner);
    this.#open = open;
    this.#progress = progress;
    this.#names = new StepNames(progress, host.capability);
    this.#completions = progress.completions;
    this.#seenCompletions = progress.completions.length;
    this.#schedule = new WaitSchedule(this.followed, progress);
    this.#active = new Set(open.names);
  }

  get size(): number {
    return this.#waiting.size - this.#woken.size;
  }

  has(kind: StepKind): boolean {
    return this.#schedule.has(kind);
  }

  awaits(task: string): boolean {
    return this.#schedule.waitsFor(task).length > 0;
  }

  first(): Scheduled<Waiting> | undefined {
    this.#schedule.refresh();
    return this.#schedule.queue.find(({ wait }) => !this.#woken.has(wait));
  }

  wake(now: number): void {
    for (const { command } of this.#wakeFirst(now)) this.onWoken!(this.#names.ofStep(command));
  }

  /** Returns the names of the steps with which the turn begins. `now`: by the clock of the task store. */
  startTurn({ steps, closed = [] }: TurnRequest, now: number): string[] {
    // The agent may not have received these ends, if a response was lost.
    const ended = this.#names.givenIn(this.#completions.slice(this.#seenCompletions));
    const changed = new Set([...closed, ...[...steps, ...ended].map(({ name }) => name)]);
    this.#revision = this.#open.revision;
    this.#seenCompletions = this.#completions.length;
    this.#woken.clear();
    for (const name of changed) this.#reset(name);
    for (const name of this.#active) if (!changed.has(name)) this.#trySchedule(name);
    // The activity of the workflow shows these.
    for (const wait of this.#waiting.values()) if (this.#woken.add(wait).size === MAX_NAMED) break;
    this.#wakeFirst(now);
    const running = this.#running.values().take(MAX_NAMED);
    return [...this.#active, ...running, ...[...this.#woken].map(({ command }) => command.name)];
  }

  private isContinuedBy(open: OpenSteps): boolean {
    return (
      open === this.#open && open.revision === this.#revision + 1 && this.#completions === this.#progress.completions
    );
  }

  #reset(name: string): void {
    const wait = this.#waiting.get(name);
    if (wait !== undefined) this.#schedule.delete(wait);
    this.#waiting.delete(name);
    this.#running.delete(name);
    this.targets.delete(this.#names.stored(name));
    if (this.#open.get(name) === undefined) this.#active.delete(name);
    else this.#active.add(name);
  }

  #trySchedule(name: string): void {
    const command = this.#open.get(name)!;
    const stored = this.#names.ofStep(command).name;
    // A new step determines when timers start, and a repeated one holds back later completions.
    if (command.is_new || this.#progress.repeats.places.has(stored)) return;
    const entry = this.#progress.waits.get(stored);
    if (command.kind === 'step' && entry?.ended === undefined) {
      const isRunning = command.ticket !== undefined && command.outcome === undefined && command.deferred !== true;
      if (isRunning && !this.#progress.steps.has(stored) && this.#active.delete(name)) this.#running.add(name);
      return;
    }
    if (entry?.for !== (command.kind === 'unlock' ? 'step' : command.kind)) return;
    const wait = { command, entry };
    const end = this.#schedule.predict(wait);
    if (end === undefined) return;
    this.#schedule.set(wait, end);
    this.#waiting.set(name, wait);
    this.targets.add(entry);
    this.#active.delete(name);
  }

  /** Steps that are recorded together also wake together. */
  #wakeFirst(now: number): Waiting[] {
    const due: Waiting[] = [];
    this.#schedule.refresh();
    for (const { wait, happenedAt } of this.#schedule.queue) {
      if (this.#woken.has(wait)) continue;
      if (happenedAt > now || (due.length > 0 && !isSameGroup(due[0]!, wait))) break;
      due.push(wait);
      this.#woken.add(wait);
    }
    return due;
  }
}

function isSameGroup({ command: a, entry: first }: Waiting, { command: b, entry: second }: Waiting): boolean {
  if (first.ended !== undefined) return first.ended.at === second.ended?.at;
  return a.kind === 'task' && b.kind === 'task' && a.group !== undefined && a.group === b.group;
}
