// Determines which waits have ended, from one consistent read of the stores. The time of the task store is read first,
// so the later reads include everything that was acknowledged before that time.

import { InvalidInput } from '../../../base/errors/errors.js';
import { answerSchema } from '../../../base/json/published-schema.js';
import { marked } from '../../policies/untrusted/marked.js';
import type { TaskCycle } from '../../queue/submit/rules/cycle.js';
import { TaskNotFound } from '../../queue/task/errors.js';
import { APPROVAL, WAIT_CYCLES } from '../../queue/task/rules/reserved-keys.js';
import { markOfResult } from '../../queue/task/untrusted/contract.js';
import type { TaskOutcome } from '../../tasks/contract.js';
import type { AwaitedTask, RequestedApproval } from '../../tasks/effects/store.js';
import { type MessageEntry, type Numbered, questionOf } from '../histories/history.js';
import type { Agenda, Selection } from './agenda.js';
import {
  answerKeys,
  awaitedIn,
  expiry,
  isInTime,
  type OpenWait,
  ofApproval,
  ofCycle,
  ofEvent,
  ofMessage,
  rejectionOf,
} from './completions.js';
import { failedWith } from './failures.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import type { ApprovalStep, Completion, TaskStep, VoteStep } from './step.js';
import type { TaskView } from './task-view.js';

/** 'missing': the task or vote that the step creates is not stored. 'void': see ofApproval(). */
type Finding = Completion | 'missing' | 'void' | undefined;

export interface Findings {
  /** By the clock of the task store. No completion is later. */
  readonly now: number;
  readonly findings: ReadonlyMap<OpenWait, NonNullable<Finding>>;
  /** Something has happened since `now`. */
  readonly isOutdated: boolean;
  readonly horizon: Selection['horizon'];
}

export class Observer {
  /** The closing time of each awaited vote, by id. */
  readonly closings = new Map<string, number>();
  readonly #host: Host;
  readonly #history: History;
  readonly #view: TaskView;
  /** Ends with a result from the blob store. A wait is found again in every round until its end is recorded. */
  readonly #loaded = new WeakMap<OpenWait, Completion['end']>();
  /** The positions of the approvals that the task store lists. undefined: unknown, or too many. */
  #requested: string | undefined;

  constructor(host: Host, history: History, view: TaskView) {
    this.#host = host;
    this.#history = history;
    this.#view = view;
  }

  /** Whether the task store may list approvals of this task. observe() withdraws those that have ended. */
  get mayListApprovals(): boolean {
    return this.#requested !== '';
  }

  /** The task store may have lost the list of approvals, so observe() sends it again. */
  forgetRequests(): void {
    if (this.#requested !== '') this.#requested = undefined;
  }

  /** `count`: see Agenda.select(). */
  async observe(agenda: Agenda, count: number): Promise<Findings> {
    // The list of approvals would replace the question of a guard.
    if (this.#host.marking !== undefined) await this.#host.marking;
    const { unscheduled, followed } = agenda;
    const { now, values, awaited } = await this.#readAnswers(agenda, unscheduled);
    const cycles = JSON.parse(values.get(WAIT_CYCLES) ?? '[]') as TaskCycle[];
    const { isPaused, firstOwner } = this.#history.workflow;
    // An approval of a recovered workflow may be answered in its history.
    if (isPaused || (firstOwner !== undefined && agenda.has('approval')) || agenda.has('event'))
      await this.#history.refresh();
    if (this.#view.wasWoken && agenda.hasScheduled('approval')) followed.onWoken();
    this.#view.wasWoken = false;
    await this.#view.call(() => agenda.update(unscheduled));
    const { waits: selected, horizon } = agenda.select(unscheduled, now, count);
    const waits = [...new Set([...selected, ...cycles.flatMap((cycle) => [...agenda.waitsFor(awaitedIn(cycle))])])];
    const tasks = waits.filter((wait) => wait.step.kind === 'task' && awaited.get(wait) === undefined);
    const [times] = await Promise.all([
      this.#view.times(tasks.map(({ entry }) => entry.target!)),
      this.#readInto(values, waits.flatMap(answerKeys)),
    ]);
    for (const [i, wait] of tasks.entries()) awaited.set(wait, times[i]);
    const { progress } = this.#history;
    const inboxes = new Map<string, Inbox>();

    const find = (wait: OpenWait): Finding | Promise<Finding> => {
      const { step } = wait;
      switch (step.kind) {
        case 'sleep':
          return undefined;
        case 'approval':
          return ofApproval(wait, progress, values);
        case 'lock':
          return step.check(wait.entry, now);
        case 'vote':
          return this.#ofVote(wait, step, now);
        case 'task':
          return ofCycle(wait, cycles, now) ?? this.#ofTask(wait, step, awaited.get(wait), now);
        case 'event':
          if (step.inbox === undefined) return ofEvent(wait, progress, values);
          if (!inboxes.has(step.inbox)) inboxes.set(step.inbox, new Inbox(progress.messages.unread(step.inbox)));
          return inboxes.get(step.inbox)!.take(wait);
      }
    };
    const findings = new Map<OpenWait, NonNullable<Finding>>();
    let isOutdated = false;
    for (const [i, found] of (await Promise.all(waits.map(find))).entries()) {
      const wait = waits[i]!;
      const isLate = typeof found === 'object' && !isInTime(wait, found.at);
      const isNewer = typeof found === 'object' && !isLate && found.at > now;
      isOutdated ||= isNewer;
      const finding = isNewer ? undefined : ((isLate ? undefined : found) ?? expiry(wait, now));
      if (finding !== undefined) findings.set(wait, finding);
      agenda.verify(wait, typeof finding === 'object' ? finding.at : undefined);
    }
    for (const found of findings.values())
      if (typeof found === 'object' && found.end.untrusted !== undefined)
        await this.#host.readUntrusted(found.end.untrusted);
    return { now, findings, isOutdated, horizon };
  }

  /** Reads the answers and tasks of the waits that will not be scheduled, and updates the list of approvals in the task store. */
  async #readAnswers(agenda: Agenda, unscheduled: readonly OpenWait[]) {
    const { seen } = agenda.followed;
    const unseen = unscheduled.filter(({ entry }) => !seen.has(entry));
    const keys = (agenda.isLarge ? unseen : unscheduled).flatMap(answerKeys);
    if (agenda.has('task')) keys.push(WAIT_CYCLES);
    const isPartial = agenda.hasScheduled('approval');
    const approvals = (isPartial ? unseen : unscheduled).filter(({ step }) => step.kind === 'approval');
    const dropped = agenda.takeDropped().filter((key) => !agenda.targets.has(`${APPROVAL}:${key}`));
    const requested = isPartial ? undefined : approvals.map(({ entry }) => entry.number).join();
    const hasChanged = isPartial ? approvals.length + dropped.length > 0 : requested !== this.#requested;
    const { rejections } = this.#history.progress.messages;
    const listed = hasChanged ? approvals.map((wait) => requestOf(wait, rejections)) : undefined;
    const tasks = agenda.isLarge ? [] : unscheduled.filter(({ step }) => step.kind === 'task');
    const observed = await this.#view.observe(keys, {
      tasks: tasks.map(({ entry }) => entry.target!),
      approvals: listed,
      withdrawn: hasChanged && isPartial ? dropped : undefined,
    });
    this.#requested = requested;
    const values = new Map(keys.map((key, i) => [key, observed.values[i]]));
    for (const wait of unseen) {
      const [key] = answerKeys(wait);
      if (wait.step.kind === 'approval' || (key !== undefined && values.get(key) === undefined)) seen.add(wait.entry);
    }
    return { now: observed.now, values, awaited: new Map(tasks.map((wait, i) => [wait, observed.tasks?.[i]])) };
  }

  async #readInto(values: Map<string, string | undefined>, wanted: readonly string[]): Promise<void> {
    const keys = wanted.filter((key) => !values.has(key));
    if (keys.length === 0) return;
    const observed = await this.#view.observe(keys);
    for (const [i, key] of keys.entries()) values.set(key, observed.values[i]);
  }

  #ofTask(
    wait: OpenWait,
    step: TaskStep<unknown>,
    times: AwaitedTask | undefined,
    now: number,
  ): Finding | Promise<Finding> {
    if (times === undefined && 'create' in step.target) return 'missing';
    if (times !== undefined && times.finishedAt === undefined) return undefined;
    const { id: watcher, ports, values } = this.#host.client.instance;
    const id = wait.entry.target!;
    const at = times?.finishedAt ?? now;
    return this.#view.call(async () => {
      const outcome = times?.outcome ?? (await ports.tasks.watch(id, watcher));
      const isRun = times === undefined && outcome !== 'unknown' && (await ports.tasks.findRun(id)) !== undefined;
      if (isRun)
        return {
          at,
          end: failedWith(InvalidInput(`'${id}'`, 'it is a run of several tasks; wait for it with runOutcome()')),
        };
      if (outcome === 'unknown') return times === undefined ? { at, end: failedWith(TaskNotFound(id)) } : undefined;
      // 'pending': it was replayed meanwhile.
      if (outcome === 'pending' || 'run' in outcome) return undefined;
      const untrusted = markOfResult(outcome);
      const endOf = (loaded: TaskOutcome) => ({ ...step.end(loaded), ...(untrusted && { untrusted }) });
      if (outcome.output_blob === undefined) return { at, end: endOf(outcome) };
      if (!this.#loaded.has(wait))
        this.#loaded.set(wait, endOf(await values.loadThroughOutages(outcome, this.#host.signal)));
      return { at, end: this.#loaded.get(wait)! };
    });
  }

  async #ofVote({ entry }: OpenWait, step: VoteStep<unknown>, now: number): Promise<Finding> {
    const id = entry.target!;
    const { votes } = this.#host.client.instance.modules;
    // Not through the client, which would mark the task before the step has a result.
    const vote = await this.#view.call(() => votes.read(id));
    if (vote === undefined)
      return 'create' in step.target ? 'missing' : { at: now, end: failedWith(votes.notFound(id)) };
    this.closings.set(id, Date.parse(vote.closes_at));
    if (vote.ended_at === undefined) return undefined;
    return { at: Date.parse(vote.ended_at), end: { output: vote, ...marked(vote.untrusted) } };
  }
}

/** Assigns each message to the first wait that had not expired when the message arrived. */
class Inbox {
  readonly #unread: Iterator<Numbered<MessageEntry>>;
  #first: Numbered<MessageEntry> | undefined;

  constructor(unread: Iterator<Numbered<MessageEntry>>) {
    this.#unread = unread;
    this.#first = unread.next().value;
  }

  take(wait: OpenWait): Completion | undefined {
    const message = this.#first;
    if (message === undefined || !isInTime(wait, message.at)) return undefined;
    this.#first = this.#unread.next().value;
    return ofMessage(message);
  }
}

function requestOf({ step, entry }: OpenWait, rejections: ReadonlyMap<string, string>): RequestedApproval {
  const approval = step as ApprovalStep<unknown>;
  const { schema } = approval;
  return {
    key: entry.target!,
    until: entry.until,
    question: questionOf(entry.asked),
    risk: entry.asked?.risk,
    schema: schema && {
      json: answerSchema(schema),
      isOptional: rejectionOf(approval, undefined) === undefined,
      rejected: rejections.get(step.name),
    },
  };
}
