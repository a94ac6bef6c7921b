// Replays the dead letters that match a filter: oldest first, at a given rate, after a canary. Each replay is one
// atomic store operation that also invalidates the dead letter, so a replay can be interrupted and restarted at any
// time. The restarted replay leaves out the tasks that have died again since the first began.

import type { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { splitTaskId } from '../../base/names.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { deadLetterIdOf } from '../../core/queue/dead-letters/message.js';
import { keyOf } from '../../core/queue/dead-letters/store.js';
import { retiredText } from '../../core/queue/task/rules/of-workflow.js';
import { offers } from '../../core/registry/contract.js';
import { Ancestry, type AncestryStores } from '../../core/tasks/replay/ancestry.js';
import { namesTasks, type Selection, type SelectionOptions, selectByTree } from './by-tree.js';
import { type CanaryEnd, type EventEnds, judgeCanary, type ReplayedLetter } from './canary.js';
import type { replayed } from './contract.js';
import {
  addToJournal,
  journalSubject,
  type LetterDeps,
  labelDigestsOf,
  type MessageKey,
  messageKeyOf,
  pagesOf,
  removeMessages,
} from './find.js';
import { createPlanner, type Destination, type PlannedLetter, type PlanOptions } from './plan.js';
import { readingProblem, replayOne } from './replay-one.js';
import type { LetterFilter } from './rules/filter.js';
import { planSuperseded, refuse } from './rules/plan.js';
import { StartedWork } from './started-work.js';
import { callerOf, type Judged, withSuperseded } from './superseded.js';

export interface ReplayOptions extends SelectionOptions {
  /** For the journal: the filter that has selected the ids in `filter`. */
  readonly selectedBy?: LetterFilter;
  /** Dead letters per second. Default: no limit. */
  readonly rate?: number;
  /** Replay this many of each fingerprint first, and continue only if all of them complete. */
  readonly canary?: number;
  readonly canaryTimeoutMs?: number;
  readonly to?: Destination;
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: ReplayProgress) => void;
  readonly onReplayed?: (letter: DeadLetter, task: string) => void;
}

export interface ReplayProgress {
  /** arriving: waiting for recently dead tasks to be indexed; `done` counts those indexed so far. */
  readonly step: 'arriving' | 'canary' | 'waiting' | 'replay' | 'clearing';
  readonly done: number;
  readonly refused: number;
  readonly of: number;
}

/** `left` lacks tasks that are not indexed yet. A superseded dead letter that the filter names is in `refused`. */
export type ReplayReport = Omit<z.infer<typeof replayed>, 'coming'>;

/** Dead letters replayed concurrently. */
const MAX_CONCURRENT_REPLAYS = 64;
/** Dead letters per planning batch. */
const PLAN_BATCH_SIZE = 256;
const CANARY_MS = 60_000;
const DIED_AGAIN = 'it has died since the interrupted replay began; repeat the replay once more to include it';

export class Replay {
  readonly #deps: LetterDeps;
  readonly #options: ReplayOptions;
  readonly #refused: ReplayReport['refused'] = [];
  readonly #settled: MessageKey[] = [];
  readonly #ancestry: Ancestry;
  #skipped = 0;
  #awaitingApproval = 0;
  #done = 0;
  #of = 0;
  #nextAt = 0;
  readonly #sleepers = new Set<() => void>();
  #step: ReplayProgress['step'] = 'replay';

  private constructor(deps: LetterDeps, options: ReplayOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#ancestry = new Ancestry(deps);
  }

  /** What a replay would currently do with each dead letter. Changes nothing. */
  static async plan(deps: LetterDeps, options: ReplayOptions): Promise<PlannedLetter[]> {
    const { letters: chosen, held } = await selectByTree(deps, options);
    const plan = createPlanner(deps, await deps.agents.all(), { ...planning(options), isDryRun: true });
    const planned: PlannedLetter[] = [];
    for (let from = 0; from < chosen.length; from += PLAN_BATCH_SIZE)
      // Drop the bodies, which together may not fit in memory.
      for (const one of await plan(chosen.slice(from, from + PLAN_BATCH_SIZE))) {
        const { superseded } = one.letter as Judged<DeadLetter>;
        const why = held.get(one.letter.id);
        const skip = superseded
          ? planSuperseded(one, superseded, false)
          : why === undefined
            ? undefined
            : refuse('unobserved', why);
        // An event is delivered in any case, since its subscriber decides what it can read.
        const problem = one.letter.source === 'subscription' ? undefined : readingProblem(deps, one, options.to);
        const unreadable = problem === undefined ? undefined : refuse('unreadable', problem);
        planned.push({ ...one, ...unreadable, ...skip, body: undefined, message: undefined });
      }
    return planned;
  }

  static async run(deps: LetterDeps, options: ReplayOptions): Promise<ReplayReport> {
    const replay = new Replay(deps, options);
    const wake = (): void => replay.#wake();
    options.signal?.addEventListener('abort', wake);
    try {
      return await (namesTasks(options) ? replay.#run() : replay.#runOrResume());
    } finally {
      options.signal?.removeEventListener('abort', wake);
    }
  }

  async #runOrResume(): Promise<ReplayReport> {
    const { letters, schedules } = this.#deps;
    // The times of a filter are often relative, and then differ in the repeated command.
    const { since: _, until: __, ...filter } = this.#options.filter;
    const selection = digestOf([filter, this.#options.to ?? {}]);
    const report = await this.#run(await letters.beginReplay(selection, await schedules.now()));
    if (report.stopped === undefined || report.stopped === 'canary') await letters.finishReplay(selection);
    return report;
  }

  /** `interruptedAt`: when the replay that this one resumes began, in ms since 1970. */
  async #run(interruptedAt = Number.POSITIVE_INFINITY): Promise<ReplayReport> {
    const { canary = 0, force, to } = this.#options;
    if (force?.trim() === '')
      throw InvalidInput('--force', 'it is empty; give a reason for replaying payloads that do not match their schema');
    const began = this.#deps.clock.monotonic();
    const { letters: matching, held, awaited } = await selectByTree(this.#deps, this.#options);
    const wanted = matching.filter(({ superseded }) => superseded === undefined);
    const unheld = wanted.filter(({ id }) => !held.has(id));
    const { again = [], free = [] } = Object.groupBy(unheld, ({ died_at, death }) =>
      death !== 1 && Date.parse(died_at) >= interruptedAt ? 'again' : 'free',
    );
    for (const { id } of again) this.#refused.push({ letter: id, code: 'DIED_AGAIN', why: DIED_AGAIN });
    const chosen = force === undefined ? free : callersLast(free);
    this.#skipped = matching.length - wanted.length;
    for (const [letter, why] of held) this.#refused.push({ letter, code: 'UNOBSERVED', why });
    this.#refused.push(...(await retiredAmong(this.#deps, this.#options.filter, chosen)));
    this.#of = chosen.length + this.#refused.length;
    if (chosen.length === 0) return this.#report(this.#of, began);
    const ids = chosen.map(({ id }) => id);
    const filter = this.#options.selectedBy ?? this.#options.filter;
    const label_digests = await labelDigestsOf(this.#deps, chosen);
    const about = { ...journalSubject(ids, { filter, to, label_digests }), reason: force };
    // Written first, so that the journal records the actor even if this process is killed.
    await addToJournal(this.#deps, { action: 'letter.replay', ...about, outcome: 'begun' });
    const outcome = await this.#replay(chosen, awaited, Math.min(canary, chosen.length));
    const report = { ...this.#report(this.#of, began), ...outcome };
    const { redriven, refused, left, stopped } = report;
    const words = `${redriven} redriven, ${refused.length} refused, ${left} left${stopped === undefined ? '' : `, stopped: ${stopped}`}`;
    await addToJournal(this.#deps, { action: 'letter.replay', ...about, outcome: words });
    return report;
  }

  #report(selected: number, began: number): ReplayReport {
    return {
      selected,
      ...(this.#skipped > 0 && { superseded: this.#skipped }),
      ...(this.#awaitingApproval > 0 && { awaiting_approval: this.#awaitingApproval }),
      redriven: this.#done,
      refused: this.#refused,
      left: selected - this.#done - this.#refused.length,
      duration_ms: Math.round(this.#deps.clock.monotonic() - began),
    };
  }

  async #replay(
    chosen: readonly DeadLetter[],
    awaited: Selection['awaited'],
    canary: number,
  ): Promise<Partial<ReplayReport>> {
    const plan = createPlanner(this.#deps, await this.#deps.agents.all(), planning(this.#options));
    let outcome: Partial<ReplayReport> = {};
    try {
      let rest = chosen;
      if (canary > 0) {
        this.#step = 'canary';
        const hasEvents = chosen.some(({ source }) => source === 'subscription');
        const events = hasEvents ? await this.#deps.watchEventEnds() : undefined;
        const first = await this.#replayCanary(plan, chosen, awaited, canary, events).finally(() => events?.stop());
        outcome = first.verdict;
        rest = first.verdict.stopped === undefined ? chosen.filter((letter) => !first.taken.has(letter)) : [];
      }
      this.#step = 'replay';
      for (let from = 0; from < rest.length && !this.#aborted; from += PLAN_BATCH_SIZE) {
        const batch = await plan(rest.slice(from, from + PLAN_BATCH_SIZE));
        for (const generation of descendantsFirst(batch, await this.#tasksAbove(batch)))
          await this.#replayAll(generation);
      }
      if (this.#aborted) outcome = { ...outcome, stopped: 'aborted' };
    } catch (error) {
      // Return a report instead of the error, so that the caller learns the progress. Another replay can resume from
      // here.
      outcome = { ...outcome, stopped: 'unreachable', why: errorMessage(error) };
    }
    this.#step = 'clearing';
    this.#reportProgress();
    // An aborted replay skips the cleanup, which managers also perform.
    if (outcome.stopped === undefined || outcome.stopped === 'canary')
      await removeMessages(this.#deps, this.#settled).catch(() => undefined);
    return outcome;
  }

  /** The tasks that may wait for each: its callers, and its dependents if the batch has any of its run. */
  async #tasksAbove(batch: readonly PlannedLetter[]): Promise<TasksAbove> {
    const runsWithDependents = new Set(
      batch.flatMap(({ task }) => (task?.after.length ? splitTaskId(task.id).run : [])),
    );
    const dependentsOf = async (task: string): Promise<string[]> => {
      if (!runsWithDependents.has(splitTaskId(task).run)) return [];
      const { fallen, continuing } = await this.#ancestry.dependents(task);
      return [...fallen, ...continuing];
    };
    const above = batch.map(async (one) => {
      const { task, position: { ancestors = [] } = {} } = one.letter;
      const top = ancestors[0] ?? task;
      const callers = top === undefined ? [] : [...ancestors, ...(await this.#ancestry.adopters(top))];
      return [one, task === undefined ? callers : [...callers, ...(await dependentsOf(task))]] as const;
    });
    return new Map(await Promise.all(above));
  }

  get #aborted(): boolean {
    return this.#options.signal?.aborted === true;
  }

  #reportProgress(): void {
    const progress = { step: this.#step, done: this.#done, refused: this.#refused.length, of: this.#of };
    this.#options.onProgress?.(progress);
  }

  /**
   * Replays the first dead letters of each cause and then their callers, and waits for their work. A success says nothing
   * about another cause. `taken`: those attempted, including refusals.
   */
  async #replayCanary(
    plan: (letters: readonly DeadLetter[]) => Promise<PlannedLetter[]>,
    chosen: readonly DeadLetter[],
    awaited: Selection['awaited'],
    canary: number,
    events: EventEnds | undefined,
  ): Promise<{ readonly verdict: Partial<ReplayReport>; readonly taken: ReadonlySet<DeadLetter> }> {
    const replayed: ReplayedLetter[] = [];
    const taken = new Set<DeadLetter>();
    const isChosen = new Set(chosen);
    const tasksOf = ({ id }: DeadLetter) => awaited.get(id)?.filter((letter) => isChosen.has(letter)) ?? [];
    const causes = chosen.filter((letter) => tasksOf(letter).length === 0);
    for (const ofCause of Map.groupBy(causes, ({ fingerprint }) => fingerprint).values()) {
      // A refusal does not count, because it predicts nothing about the rest.
      const enough = replayed.length + canary;
      const isOpen = (): boolean => replayed.length < enough && !this.#aborted;
      for (let from = 0; from < ofCause.length && isOpen(); from += PLAN_BATCH_SIZE) {
        const planned = await plan(ofCause.slice(from, from + PLAN_BATCH_SIZE));
        while (planned.length > 0 && isOpen()) {
          const some = planned.splice(0, enough - replayed.length);
          replayed.push(...(await this.#replayAll(some)));
          for (const { letter } of some) taken.add(letter);
        }
      }
    }
    const isDue = (caller: DeadLetter): boolean =>
      !taken.has(caller) && tasksOf(caller).length > 0 && tasksOf(caller).every((letter) => taken.has(letter));
    for (let callers = chosen.filter(isDue); callers.length > 0; callers = chosen.filter(isDue)) {
      replayed.push(...(await this.#replayAll(await plan(callers))));
      for (const caller of callers) taken.add(caller);
    }
    if (replayed.length === 0 && !this.#aborted)
      return { verdict: { stopped: 'canary', why: 'every dead letter was refused, so there is no canary' }, taken };
    return { verdict: await this.#awaitCanary(replayed, events), taken };
  }

  async #awaitCanary(
    replayed: readonly ReplayedLetter[],
    events: EventEnds | undefined,
  ): Promise<Partial<ReplayReport>> {
    this.#step = 'waiting';
    this.#reportProgress();
    const timeoutMs = this.#options.canaryTimeoutMs ?? CANARY_MS;
    const late = this.#sleep(timeoutMs).then(() => 'late' as const);
    const ends = await Promise.all(
      replayed.map(async ({ letter, task, isEvent }): Promise<CanaryEnd> => {
        if (isEvent) return { letter, how: await Promise.race([events!.of(letter), late]) };
        if (task === undefined) return { letter, how: 'completed' as const };
        const work = new StartedWork(this.#deps, letter, task);
        const how = (await Promise.race([work.failure(), late])) ?? 'completed';
        if (how !== 'late') return { letter, how };
        const capability = this.#options.to?.capability ?? letter.capability;
        const agents = await this.#deps.agents.all();
        const isOffered = agents.some((agent) => agent.status !== 'offline' && offers(agent, capability));
        const unoffered = isOffered ? undefined : capability;
        return { letter, how, awaitingApproval: await work.awaitingApproval(), unoffered };
      }),
    );
    this.#wake();
    return this.#aborted ? { canary: judgeCanary(ends, timeoutMs).canary } : judgeCanary(ends, timeoutMs);
  }

  /** Replays a planned batch concurrently, and removes it from the index before the next batch is planned. */
  async #replayAll(planned: readonly PlannedLetter[]): Promise<ReplayedLetter[]> {
    const { letters, emitter } = this.#deps;
    const replayed: ReplayedLetter[] = [];
    const over: DeadLetter[] = [];
    const queue = [...planned];
    const next = async (): Promise<void> => {
      for (let one = queue.shift(); one !== undefined; one = queue.shift()) {
        await this.#pace();
        if (this.#aborted) return;
        const { letter } = one;
        const about = { reason: this.#options.force, among: this.#of > 1 ? this.#of : undefined };
        const answer = await replayOne(this.#deps, this.#ancestry, one, planning(this.#options), about);
        if (answer.outcome === 'done') {
          this.#done += 1;
          if (one.needsApproval) this.#awaitingApproval += 1;
          replayed.push({ letter, task: answer.task, isEvent: answer.isEvent });
          if (answer.task !== undefined) this.#options.onReplayed?.(letter, answer.task);
          over.push(letter);
          emitter.emit('letter.redriven', { letter: letter.id, capability: letter.capability });
        } else {
          this.#refused.push({ letter: letter.id, code: answer.code, why: answer.why });
          if (answer.isObsolete) over.push(letter);
        }
        this.#reportProgress();
      }
    };
    const ends = await Promise.allSettled(
      Array.from({ length: Math.min(MAX_CONCURRENT_REPLAYS, planned.length) }, next),
    );
    await letters.settle(over.map(keyOf), 'redriven');
    this.#settled.push(...over.filter(({ task }) => task !== undefined).map(messageKeyOf));
    // Dead letters without a task are read from their queue. Remove their messages now, or every later batch would scan
    // them again.
    const read = over.filter(({ task }) => task === undefined);
    if (!this.#aborted) await removeMessages(this.#deps, read, this.#options.signal).catch(() => undefined);
    const failed = ends.find((end) => end.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
    return replayed;
  }

  /** Waits until the rate limit allows the next replay. */
  async #pace(): Promise<void> {
    const { rate } = this.#options;
    if (rate === undefined) return;
    const now = this.#deps.clock.monotonic();
    const at = Math.max(now, this.#nextAt);
    this.#nextAt = at + 1000 / rate;
    if (at > now) await this.#sleep(at - now);
  }

  /** Resolves early if the replay is aborted. */
  #sleep(ms: number): Promise<void> {
    if (this.#aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#sleepers.delete(wake);
        resolve();
      };
      const cancel = this.#deps.clock.after(ms, wake);
      this.#sleepers.add(wake);
    });
  }

  #wake(): void {
    for (const wake of this.#sleepers) wake();
  }
}

type TasksAbove = ReadonlyMap<PlannedLetter, readonly string[]>;

/** Divides a batch so that a replayed task finds its children and dependencies running, instead of their failures. */
function* descendantsFirst(batch: readonly PlannedLetter[], tasks: TasksAbove): Iterable<readonly PlannedLetter[]> {
  const above = new Set(batch.flatMap((one) => tasks.get(one)!));
  const isAbove = ({ letter }: PlannedLetter): boolean => above.has(letter.task ?? '');
  const [first, later] = [batch.filter((one) => !isAbove(one)), batch.filter(isAbove)];
  // Any client can write a dead letter, so ancestors may form a cycle.
  yield first.length > 0 ? first : later;
  if (first.length > 0 && later.length > 0) yield* descendantsFirst(later, tasks);
}

/** Forced tasks may have died after their caller, and may fill several batches. */
function callersLast(letters: readonly DeadLetter[]): DeadLetter[] {
  const above = new Set(letters.flatMap(({ position }) => position?.ancestors ?? []));
  const rank = ({ task = '' }: DeadLetter): number => Number(above.has(task));
  return letters.toSorted((a, b) => rank(a) - rank(b));
}

/** A filter that names the selected dead letters, and the superseded ones that their tasks would wait for again. */
export async function withAwaited(stores: AncestryStores, options: ReplayOptions): Promise<LetterFilter> {
  const { tenant } = options.filter;
  const { letters, held } = await selectByTree(stores, options);
  const callers = letters.filter(({ id, superseded }) => superseded === undefined && !held.has(id));
  const tasks = new Set(callers.flatMap(({ task }) => task ?? []));
  const ids = callers.map(({ id }) => id);
  for await (const page of pagesOf(stores, { tenant }))
    for (const letter of await withSuperseded(stores, page)) if (tasks.has(callerOf(letter) ?? '')) ids.push(letter.id);
  return { ids, ...(tenant !== undefined && { tenant }) };
}

function planning(options: ReplayOptions): PlanOptions {
  const force = options.force !== undefined;
  return {
    to: options.to,
    force,
    isForcedByName: force && namesTasks(options),
    isOfTenant: options.filter.tenant !== undefined,
  };
}

/**
 * A refusal for each retired task that the filter names. Such a task has no dead letter, but the caller needs the
 * reason.
 */
async function retiredAmong(
  { tasks }: LetterDeps,
  { ids = [], task, tenant }: LetterFilter,
  chosen: readonly DeadLetter[],
): Promise<ReplayReport['refused']> {
  const named = new Set([...ids.map((id) => id.split(':', 1)[0]!), ...(task === undefined ? [] : [task])]);
  for (const letter of chosen) named.delete(letter.task ?? letter.id);
  const refused = [];
  for (const id of named) {
    const { retired_by: workflow, deaths = 1, tenant: own } = (await tasks.find(id)) ?? {};
    if (workflow !== undefined && (tenant === undefined || own === tenant))
      refused.push({ letter: deadLetterIdOf(id, deaths), code: 'RETIRED', why: retiredText(id, workflow) });
  }
  return refused;
}
