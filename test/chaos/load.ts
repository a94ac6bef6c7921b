// The load of a chaos run: one client that submits the planned operations and records the responses. Ids derive from
// the plan, so a submission can be identified even if its response is lost.
import type { Client } from '../../src/app/client/client.js';
import { runIdOfKey } from '../../src/core/queue/submit/prepare.js';
import type { RunSpec, TaskSpec } from '../../src/core/tasks/contract.js';
import { type DeadLetter, DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import type { TaskStep } from '../support/fleet-process.js';
import { type PlannedTask, remember } from './history.js';
import type { Operation, Plan } from './plan.js';

/**
 * Dead letters per replay. Few of them may be ones that fail again, or their capability's breaker would open and block
 * the rest.
 */
const REPLAYED = 30;
const HOPELESS = 1;

/** These errors are definite: nothing was stored. */
const REFUSALS: ReadonlySet<unknown> = new Set([
  'BROKER_UNAVAILABLE',
  'THROTTLED',
  'INVALID_INPUT',
  'PAYLOAD_TOO_LARGE',
]);

interface Submission {
  readonly operation: number;
  readonly spec: RunSpec;
  readonly tasks: readonly PlannedTask[];
}

export class Load {
  /** Every task whose submission was attempted. */
  readonly tasks = new Set<string>();
  /** The tasks whose submission was acknowledged. */
  readonly accepted = new Set<string>();
  /** The failing tasks that complete after a redrive. */
  readonly mendable = new Set<string>();
  readonly #client: Client;
  readonly #prefix: string;
  readonly #submissions: Submission[] = [];
  /** Of the register that lock holders use. */
  readonly #port: number;

  constructor(client: Client, prefix: string, port: number) {
    this.#port = port;
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Performs the operations on schedule, and resolves after the last response. */
  async perform({ operations }: Plan, sleepUntil: (at: number) => Promise<void>): Promise<void> {
    const underWay: Promise<void>[] = [];
    for (const [number, operation] of operations.entries()) {
      await sleepUntil(operation.at);
      underWay.push(this.#perform(number, operation));
    }
    await Promise.all(underWay);
  }

  async #perform(number: number, operation: Operation): Promise<void> {
    const earlier = this.#submissions[this.#submissions.length - operation.back];
    if (operation.kind === 'replay') return this.#replay();
    if (operation.kind === 'again') return earlier === undefined ? undefined : this.#submit(earlier);
    if (operation.kind === 'cancel') return earlier === undefined ? undefined : this.#cancel(earlier.tasks.at(-1)!.id);
    const submission = this.#submissionOf(number, operation);
    this.#submissions.push(submission);
    return this.#submit(submission);
  }

  async #replay(): Promise<void> {
    try {
      const desk = await DeadLetters.of(this.#client.instance, 'chaos');
      const letters = await desk.select({ capability: 'work' });
      const canBeMended = ({ task }: DeadLetter): boolean => task !== undefined && this.mendable.has(task);
      const hopeless = letters.filter((letter) => !canBeMended(letter)).slice(0, HOPELESS);
      await this.redrive([...letters.filter(canBeMended).slice(0, REPLAYED), ...hopeless]);
    } catch (error) {
      // The replay did not start, or its progress is unknown, as when an operator's tool is disconnected.
      if ((error as { retryable?: boolean }).retryable !== true) throw error;
    }
  }

  /** Two operators replay the same dead letters concurrently. */
  async redrive(letters: readonly DeadLetter[]): Promise<void> {
    const dead = letters.flatMap(({ id, task }) => (task === undefined ? [] : [{ letter: id, task }]));
    if (dead.length === 0) return;
    remember({ what: 'redrive', at: Date.now(), letters: dead });
    const options = { filter: { ids: dead.map(({ letter }) => letter) } };
    const desks = await Promise.all(['ann', 'bob'].map((actor) => DeadLetters.of(this.#client.instance, actor)));
    await Promise.all(desks.map((desk) => desk.replay(options)));
  }

  /** Replays the dead letters of recoverable tasks. Resolves to those tasks that are dead. */
  async mend(): Promise<string[]> {
    const dead = new Set<string>();
    for (const id of this.mendable) if ((await this.#client.task(id))?.status === 'dead') dead.add(id);
    const desk = await DeadLetters.of(this.#client.instance, 'chaos');
    const letters = await desk.select({ capability: 'work' });
    await this.redrive(letters.filter(({ task }) => task !== undefined && dead.has(task)));
    return [...dead];
  }

  /** The request may be late or fail. Both are fine, since the checker sees only the task's outcome. */
  async #cancel(task: string): Promise<void> {
    await this.#client.cancel(task).catch((error: { code?: string }) => {
      if (error.code !== 'STORE_UNAVAILABLE' && error.code !== 'TASK_NOT_FOUND') throw error;
    });
  }

  #submissionOf(operation: number, { kind, priority, ms, back }: Operation): Submission {
    const maxAttempts = kind === 'poison' || kind === 'mendable' ? 2 : 5;
    const task = (key: string, after: readonly string[] = []): TaskSpec => ({
      key,
      capability: 'work',
      priority,
      parameters: { ms, ...failures(kind, after.length > 0), ...this.#underLock(kind, back) },
      ...(kind === 'locked' ? { locks: locksOf(back) } : {}),
      retry: { max_attempts: maxAttempts, base_ms: 100, cap_ms: 1000 },
      ...(after.length === 0 ? {} : { after: [...after] }),
    });
    const fork = [task('a'), task('b', ['a']), task('c', ['a']), task('d', ['b', 'c'])];
    const specs = kind === 'fork' || kind === 'mendable' ? fork : [task('a')];
    const key = `${this.#prefix}-${operation}`;
    const run = runIdOfKey(key);
    const tasks = specs.map((spec) => ({
      id: `${run}.${spec.key}`,
      after: (spec.after ?? []).map((one) => `${run}.${one}`),
      maxAttempts,
    }));
    if (kind === 'mendable') for (const { id } of tasks) this.mendable.add(id);
    return { operation, spec: { idempotency_key: key, tasks: specs }, tasks };
  }

  /**
   * Handlers that wait for a lock keep their slots, so tasks that acquire locks before dispatch use different locks.
   */
  #underLock(kind: Operation['kind'], number: number): Pick<TaskStep, 'uses'> {
    const port = this.#port;
    if (kind === 'locked') return { uses: { port, lock: locksOf(number)[0]! } };
    if (kind !== 'lock' && kind !== 'share') return {};
    return { uses: { port, lock: `register:${number % 2}`, mode: kind === 'lock' ? 'exclusive' : 'shared' } };
  }

  async #submit({ operation, spec, tasks }: Submission): Promise<void> {
    for (const { id } of tasks) this.tasks.add(id);
    const line = { what: 'client', operation, tasks } as const;
    remember({ ...line, step: 'invoke', at: Date.now() });
    try {
      await this.#client.run(spec);
      for (const { id } of tasks) this.accepted.add(id);
      remember({ ...line, step: 'ok', at: Date.now() });
    } catch (error) {
      const { code = String(error) } = error as { code?: string };
      remember({ ...line, step: REFUSALS.has(code) ? 'fail' : 'info', at: Date.now(), code });
    }
  }
}

const locksOf = (number: number): string[] => (number % 3 === 0 ? ['task:0', 'task:1'] : [`task:${number % 2}`]);

function failures(kind: Operation['kind'], isDependent: boolean): Pick<TaskStep, 'failFirst' | 'fail' | 'failBefore'> {
  if (kind === 'retry') return { failFirst: true };
  if (kind === 'poison') return { fail: true };
  return kind === 'mendable' && !isDependent ? { failBefore: 3 } : {};
}
