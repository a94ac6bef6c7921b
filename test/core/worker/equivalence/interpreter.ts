// The plain interpreter: runs a program once, with ordinary promises on a virtual clock. It imports nothing of Muster.
// An interruption delays the work that begins after it, so the interpreter takes the times of that work as given. It
// computes everything else: when timers and expiries are due, who receives which message, and the order of all
// completions.
import { Declined, dataOf, execute, resultOf } from './execute.js';
import type { Named, Program, Work } from './program.js';

/** What happened outside of the code. undefined: never. */
export interface Timing {
  /** When the code of a step or the handler of a task ended. `now`: when the program began it. */
  workEnded(name: string, work: Work, now: number): number | undefined;
  /** When a wait was registered, for limits that count from then. */
  registered(name: string, now: number): number | undefined;
  /** When the event was sent, or the approval was answered. */
  answered(name: string, now: number): number | undefined;
  /** In the order in which they were posted. */
  readonly messages: readonly { readonly inbox: string; readonly name: string; readonly at: number }[];
  /** Orders completions of the same millisecond, for which any order is right. */
  rank(name: string): number;
  /** Nothing completes after this time. */
  readonly until: number;
}

/** A step or task that the program began. */
export interface Effect {
  readonly work: Work;
  readonly total: number;
  readonly at: number;
  /** How often its code is called. */
  readonly calls: number;
  readonly succeeds: boolean;
  /** The operations that had completed when it began. */
  readonly after: readonly string[];
  /**
   * A branch that had lost a race began it after the program had returned, as JavaScript lets it. Muster ends such a
   * branch if it can tell it from work that was not awaited, so the effect is optional.
   */
  readonly isLate: boolean;
}

export interface Expected {
  /** 'returns ...' or 'throws ...'. undefined: the program still waits. */
  outcome?: string;
  endedAt?: number;
  readonly seen: string[];
  readonly effects: Map<string, Effect>;
  /**
   * There is no single right answer: a message arrived in the millisecond in which its wait expired, or two receives
   * compete for one inbox, which Muster refuses.
   */
  isAmbiguous: boolean;
}

interface Completion {
  readonly at: number;
  /** Earlier than `at` for a message that arrived before its wait began. */
  readonly happenedAt?: number;
  /** Returns the result, or throws. */
  readonly result: () => unknown;
}

interface Pending {
  readonly name: string;
  /** `unread`: the messages that earlier waits leave to this one. It removes the one that it takes. */
  readonly completion: (unread: Timing['messages'][number][]) => Completion;
  readonly settle: (result: () => unknown) => void;
}

const NEVER = Number.POSITIVE_INFINITY;

export const interpret = (program: Program, timing: Timing): Promise<Expected> =>
  new Interpreter(program, timing).run();

class Interpreter {
  readonly #program: Program;
  readonly #timing: Timing;
  readonly #expected: Expected = { seen: [], effects: new Map(), isAmbiguous: false };
  readonly #pending = new Set<Pending>();
  readonly #completed: string[] = [];
  readonly #read = new Set<string>();
  /** The name of the latest receive of each inbox. */
  readonly #receivers = new Map<string, string>();
  #now = 0;
  /** What the code has begun in reaction to the last completion. */
  #reaction = { hasWork: false };

  constructor(program: Program, timing: Timing) {
    this.#program = program;
    this.#timing = timing;
  }

  async run(): Promise<Expected> {
    const expected = this.#expected;
    const perform = (operation: Named, { total }: { total: number }): Promise<unknown> => {
      const result = this.#perform(operation, total);
      // The program may await it later, or never.
      result.catch(() => undefined);
      return result;
    };
    const see = (name: string, text: string): void => {
      if (expected.outcome === undefined) expected.seen.push(`${name} ${text}`);
    };
    execute(this.#program, perform, see).then(
      (total) => Object.assign(expected, { outcome: `returns ${total}`, endedAt: this.#now }),
      (error) => Object.assign(expected, { outcome: `throws ${error.message}`, endedAt: this.#now }),
    );
    for (;;) {
      await new Promise(setImmediate);
      const next = this.#next();
      if (expected.outcome?.startsWith('throws') || next === undefined) return expected;
      this.#now = next.at;
      this.#reaction = { hasWork: false };
      this.#pending.delete(next.pending);
      this.#completed.push(next.pending.name);
      next.pending.settle(next.result);
    }
  }

  #next(): (Completion & { readonly pending: Pending }) | undefined {
    const { messages, rank, until } = this.#timing;
    const unread = messages.filter(({ name }) => !this.#read.has(name));
    const due = [...this.#pending]
      .map((pending) => ({ pending, ...pending.completion(unread) }))
      .filter(({ at }) => at <= until && at !== NEVER)
      .sort((a, b) => a.at - b.at || rank(a.pending.name) - rank(b.pending.name));
    const [first] = due;
    if (first?.happenedAt === undefined) return first;
    // Of events and messages that were there before their waits began, the one that arrived first wins.
    const arrived = due.filter(({ at, happenedAt }) => at === first.at && happenedAt !== undefined);
    return arrived.sort((a, b) => a.happenedAt! - b.happenedAt!)[0];
  }

  #perform(operation: Named, total: number): Promise<unknown> {
    const { name } = operation;
    const now = this.#now;
    switch (operation.kind) {
      case 'step':
        return this.#work(name, operation, total, operation.attempts ?? 1, () => new Declined(name, total));
      case 'flaky':
      case 'task':
        return this.#task(name, operation, total);
      case 'fanOut':
        return this.#fanOut(operation, total);
      case 'sleep': {
        const start = this.#timerStart(name);
        return this.#wait(name, () => ({ at: start() + operation.ms, result: () => undefined }));
      }
      case 'event': {
        const start = this.#timerStart(name);
        const sent = this.#timing.answered(name, now) ?? NEVER;
        return this.#wait(name, () => {
          const until = start() + (operation.expiresMs ?? NEVER);
          return this.#isInTime(sent, until)
            ? { at: Math.max(sent, start()), happenedAt: sent, result: () => dataOf(name) }
            : { at: until, result: () => undefined };
        });
      }
      case 'receive':
        return this.#receive(operation);
      default:
        return this.#approval(operation);
    }
  }

  /**
   * In a workflow, timers count from the completion that the code reacts to, even if no agent ran at that time. If the
   * code begins work together with them, they count from when they really began, as the work does.
   */
  #timerStart(name: string): () => number {
    const [now, reaction] = [this.#now, this.#reaction];
    const isLogical = this.#program.runsAs === 'workflow' && this.#completed.length > 0;
    return () => (isLogical && !reaction.hasWork ? now : Math.max(now, this.#timing.registered(name, now) ?? NEVER));
  }

  #isInTime(at: number, until: number): boolean {
    if (at === until && at !== NEVER) this.#expected.isAmbiguous = true;
    return at < until;
  }

  #wait(name: string, completion: Pending['completion']): Promise<unknown> {
    const settled = new Promise<() => unknown>((settle) => this.#pending.add({ name, completion, settle }));
    return settled.then((result) => result());
  }

  #task(name: string, work: Work, total: number): Promise<unknown> {
    return this.#work(name, work, total, 1, () => new Error('A task failed', { cause: new Declined(name, total) }));
  }

  #work(name: string, work: Work, total: number, attempts: number, errorOf: () => Error): Promise<unknown> {
    const { failures = 0 } = work;
    this.#reaction.hasWork = true;
    const succeeds = failures < attempts;
    const calls = Math.min(failures + 1, attempts);
    const [after, isLate] = [[...this.#completed], this.#expected.outcome !== undefined];
    this.#expected.effects.set(name, { work, total, at: this.#now, calls, succeeds, after, isLate });
    const at = Math.max(this.#now, this.#timing.workEnded(name, work, this.#now) ?? NEVER);
    const result = (): unknown => {
      if (succeeds) return resultOf(name, total);
      throw errorOf();
    };
    return this.#wait(name, () => ({ at, result }));
  }

  async #fanOut({ name, how, tasks, concurrency }: Named & { kind: 'fanOut' }, total: number): Promise<unknown> {
    const queue = [...tasks.entries()];
    const settled: { value?: unknown; error?: unknown }[] = [];
    const worker = async (): Promise<void> => {
      while (queue.length > 0) {
        const [i, work] = queue.shift()!;
        try {
          settled[i] = { value: await this.#task(`${name} ${i + 1}`, work, total) };
        } catch (error) {
          settled[i] = { error };
        }
      }
    };
    await Promise.all(Array.from({ length: concurrency }, worker));
    if (how === 'allSettled') return settled;
    for (const { error } of settled) if (error !== undefined) throw error;
    return settled.map(({ value }) => value);
  }

  #receive({ name, inbox, expiresMs = NEVER }: Named & { kind: 'receive' }): Promise<unknown> {
    const earlier = this.#receivers.get(inbox);
    if (earlier !== undefined && !this.#completed.includes(earlier)) this.#expected.isAmbiguous = true;
    this.#receivers.set(inbox, name);
    const start = this.#timerStart(name);
    return this.#wait(name, (unread) => {
      const until = start() + expiresMs;
      const message = unread.find((each) => each.inbox === inbox);
      if (message === undefined || !this.#isInTime(message.at, until)) return { at: until, result: () => undefined };
      unread.splice(unread.indexOf(message), 1);
      const result = (): unknown => {
        this.#read.add(message.name);
        return dataOf(message.name);
      };
      return { at: Math.max(message.at, start()), happenedAt: message.at, result };
    });
  }

  /** The approver gets the full time, counted from when the approval was actually requested. */
  #approval({ name, kind, isRefused, expiresMs = NEVER }: Named & { kind: 'approval' | 'decision' }): Promise<unknown> {
    this.#reaction.hasWork = true;
    const until = Math.max(this.#now, this.#timing.registered(name, this.#now) ?? NEVER) + expiresMs;
    const answered = this.#timing.answered(name, this.#now) ?? NEVER;
    const isAnswered = this.#isInTime(answered, until);
    const approved = isAnswered && !isRefused;
    const answer = { outcome: approved ? 'approved' : 'refused', by: 'ann', comment: `on ${name}` };
    const decision = { approved, ...(isAnswered ? answer : { outcome: 'expired' }) };
    const at = Math.max(this.#now, Math.min(answered, until));
    const result = () => (kind === 'approval' ? approved : { ...decision, ...(approved && { data: dataOf(name) }) });
    return this.#wait(name, () => ({ at, result }));
  }
}
