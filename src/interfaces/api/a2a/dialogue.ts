// The questions that a task has asked its caller, and their answers, as its history records them.
import type { Instance } from '../../../app/instance.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { CallerQuestion, Entry, MessageEntry, WaitEntry } from '../../../core/workflows/histories/history.js';
import { adopt } from '../../../core/workflows/histories/ownership.js';
import { Progress } from '../../../core/workflows/histories/progress/progress.js';

const READ_BATCH = 5000;

export interface Question extends CallerQuestion {
  /** The position in the history. */
  readonly number: number;
  /** The event that answers it. */
  readonly event: string;
  /** Unix ms. */
  readonly at: number;
}

/** An answer from inside the fleet has no `messageId`, and is not part of the dialogue. */
export type Answer = MessageEntry & { readonly messageId: string };

const questionOf = ({ step, at, question }: WaitEntry, number: number): Question[] =>
  question === undefined ? [] : [{ ...question, number, event: step, at }];

export class Dialogue {
  /** Oldest first. */
  readonly turns: (Question | Answer)[] = [];
  readonly #instance: Instance;
  readonly #progress = new Progress();
  /** By the number of a question: how many steps had ended when it was asked. */
  readonly #askedAfter = new Map<number, number>();
  #ends = 0;
  #isSuspended = false;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /** Reads what the history has gained since the last call. */
  async read(task: Task): Promise<this> {
    const { workflows } = this.#instance.ports;
    this.#isSuspended = task.status === 'suspended';
    const history = await workflows.find(task.id);
    if (history === undefined || !(await adopt(this.#instance, history, task))) return this;
    while (this.#progress.length < history.entries) {
      const page = await workflows.log(task.id, this.#progress.length, READ_BATCH);
      if (page.length === 0) break;
      for (const { text, at, number } of page) {
        const entry = JSON.parse(text) as Entry;
        if (this.#progress.add(entry, at) !== undefined) this.#ends += 1;
        if (entry.kind === 'wait' && entry.question !== undefined) this.#askedAfter.set(number, this.#ends);
        if (entry.kind === 'wait') this.turns.push(...questionOf(entry, number));
        if (entry.kind === 'message' && entry.messageId !== undefined) this.turns.push(entry as Answer);
      }
    }
    return this;
  }

  /**
   * The question that a message answers: the first of those that the code has asked together most recently. An earlier
   * one may have lost a race, so it returns only when the task has nothing else to do. Approvals and other events are never among them.
   */
  get open(): Question | undefined {
    const { waits } = this.#progress;
    const { events } = this.#progress.messages;
    const now = this.#instance.ports.clock.now();
    const latest = [...this.#askedAfter.values()].at(-1);
    const isIdle = this.#isSuspended && ![...waits.keys()].some((step) => events.has(step));
    return [...waits.values()]
      .filter(({ step, until = Infinity }) => now < until && !events.has(step))
      .flatMap((wait) => questionOf(wait, wait.number))
      .filter(({ number }) => isIdle || this.#askedAfter.get(number) === latest)
      .sort((a, b) => this.#askedAfter.get(b.number)! - this.#askedAfter.get(a.number)!)[0];
  }

  /**
   * Records that the caller is shown `question`. Resolves to true if it may still believe an earlier question to be
   * open: one has closed or was put aside without its answer, and it has not been shown this one before. A message does not name the
   * question that it answers.
   */
  async reveal(task: Task, question: Question): Promise<boolean> {
    const answered = new Set(this.turns.flatMap((turn) => ('topic' in turn ? [turn.topic] : [])));
    const isMissed = (turn: Question | Answer): boolean =>
      'event' in turn && turn.number < question.number && turn.event !== question.event && !answered.has(turn.event);
    if (!this.turns.some(isMissed)) return false;
    const { outcome } = await this.#instance.ports.workflows.write(task.id, { once: `shown ${question.number}` });
    return outcome === 'written';
  }

  has(messageId: string): boolean {
    return this.turns.some((turn) => 'messageId' in turn && turn.messageId === messageId);
  }
}
