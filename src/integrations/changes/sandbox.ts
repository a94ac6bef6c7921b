// A private world in memory, in which the engine runs code on copies of records and tasks.
//
// Invariant: nothing in it reaches a fleet. It has its own stores and queues, and ignores the environment. Without
// `runsSteps` it offers only workflows, whose steps a trial answers (engine/trial.ts).

import { Client } from '../../app/client/client.js';
import { Instance } from '../../app/instance.js';
import { startManager } from '../../app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../app/memory-stores.js';
import { storeReader } from '../../app/stores.js';
import { onAbort } from '../../base/async/on-abort.js';
import { mapValues } from '../../base/objects.js';
import { isolatedConfig } from '../../base/process/config.js';
import type { Context, Offer } from '../../core/adapter/index.js';
import { type Entry, MAX_HISTORY, type Trial, WorkflowFull, type WorkflowRecord } from '../../core/adapter/trials.js';
import type { Emitter } from '../../core/emitter.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { openBudget } from '../../core/policies/budgets/open.js';
import { POLICIES } from '../../core/policies/index.js';
import { oversize, prepareForeign } from '../../core/queue/submit/prepare.js';
import { withInputOffloaded } from '../../core/queue/task/large-input.js';
import type { TaskMessage, TaskOutcome } from '../../core/tasks/contract.js';
import { explain } from '../../modules/views/why/read.js';

/** The root of all tasks, whose budget they share. */
const ROOT = 'sandbox';
/** The capability that runs the functions of Sandbox.pay(). */
const PAID = 'muster-score';
const TRACEPARENT = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-00`;
const MAX_MS = 7 * 86_400_000;
const SETTINGS = {
  MUSTER_LOG_LEVEL: 'silent',
  MUSTER_HEALTH_POLL_MS: '0',
  MUSTER_DRAIN_MS: '5000',
  MUSTER_API_RATE: '0',
};

/** The workflows under trial. */
export interface Code {
  /** By type: its versions, the current one first. */
  readonly versions: ReadonlyMap<string, readonly string[]>;
  /** The names of its other capabilities. Unset if they are unknown. */
  readonly handlers?: readonly string[];
  /** By name: whether a capability accepts an input. Unset if that is unknown. */
  readonly accepts?: ReadonlyMap<string, Offer['accepts']>;
  /** Its agent may have further workflows. */
  readonly isPartial?: boolean | undefined;
  /** Offers them in a sandbox, for this many tasks concurrently. */
  start(sandbox: Sandbox, concurrency: number): Promise<{ stop(): Promise<unknown> }>;
}

export interface Case extends Trial {
  readonly record: WorkflowRecord;
  /** Resolves when the trial has its verdict. */
  readonly ended: Promise<unknown>;
  /** The code has submitted a task outside steps. No agent offers it here. */
  onSubmitted(capability: string): void;
  /** What the code has returned. */
  output?: unknown;
}

/** What a sandbox needs to run a task of a fleet. */
export interface TaskCopy {
  readonly id: string;
  readonly message: TaskMessage;
  /** By key. The tasks that these came from do not exist in the sandbox. */
  readonly dependencies: Readonly<Record<string, TaskOutcome>>;
}

export interface SandboxOptions {
  readonly concurrency: number;
  /** Steps run as in a fleet, so there are no cases. */
  readonly runsSteps?: boolean;
  readonly budget?: Amounts;
}

export class Sandbox {
  readonly client: Client;
  /** By id: those that are running. The task of pay() has no case. */
  readonly cases: Map<string, Case | undefined>;
  /** By id of their tasks. */
  readonly #paid = new Map<string, (context: Context) => Promise<void>>();
  #paidCount = 0;
  /** By id: the dependencies of the copied tasks. */
  readonly #dependencies = new Map<string, TaskCopy['dependencies']>();
  readonly #instance: Instance;
  readonly #budget: Amounts | undefined;

  private constructor(instance: Instance, cases: Sandbox['cases'], budget: Amounts | undefined) {
    this.#instance = instance;
    this.client = new Client(instance, () => instance.close());
    this.cases = cases;
    this.#budget = budget;
    const { tasks } = instance.ports;
    const stored = tasks.dependencies.bind(tasks);
    tasks.dependencies = async (id) => this.#dependencies.get(id) ?? stored(id);
  }

  /** Opens a world for `work`, and discards it afterwards. Resolves to what its tasks have spent. */
  static async use(code: Code, options: SandboxOptions, work: (sandbox: Sandbox) => Promise<void>): Promise<Amounts> {
    const { concurrency, budget } = options;
    const world = new MemoryWorld();
    const config = isolatedConfig(SETTINGS);
    const cases: Sandbox['cases'] = new Map();
    const managerPorts = portsOf(world);
    const manager = await startManager(managerPorts, config, 0, () => managerPorts.close());
    const observe = (emitter: Emitter): void => {
      emitter.on((event) => {
        if (event.event === 'task.submitted') cases.get(event.parent ?? '')?.onSubmitted(event.capability);
      });
    };
    const ports = { ...portsOf(world, observe), ...(!options.runsSteps && { trials: cases }) };
    const instance = await Instance.open(ports, config, 'sandbox');
    const sandbox = new Sandbox(instance, cases, budget);
    try {
      await openBudget(ports.budgets, ROOT, { budget });
      const agent = await code.start(sandbox, concurrency);
      await work(sandbox).finally(() => agent.stop());
      return await sandbox.spent();
    } finally {
      await sandbox.client.close();
      await ports.close();
      await manager.stop();
      world.broker.close();
    }
  }

  async spent(): Promise<Amounts> {
    return (await this.#instance.ports.budgets.find(ROOT))?.spent ?? {};
  }

  /** What the agent must offer for pay(). None without a budget. */
  get offers(): Offer[] {
    if (this.#budget === undefined) return [];
    const record = { name: PAID, description: '', parameters: {}, tags: [], breaker: false as const };
    const invoke: Offer['invoke'] = (_, context) => this.#paid.get(context.id)!(context);
    return [{ name: PAID, record, timeoutMs: MAX_MS, breaker: false, mayDecide: false, invoke }];
  }

  /** Runs `code` as a handler whose calls are charged to the budget. It also starts if the budget is spent. */
  async pay<T>(code: (context: Context) => T | Promise<T>): Promise<T> {
    const id = `${PAID}-${this.#paidCount++}`;
    let result: Promise<T> | undefined;
    this.cases.set(id, undefined);
    this.#paid.set(id, async (context) => {
      result = Promise.try(code, context);
      await result;
    });
    try {
      const message = { capability: PAID, parameters: {}, retry: { max_attempts: 1 } } as TaskMessage;
      await this.submit({ id, message, dependencies: {} }, false);
      await this.client.result(id, { timeoutMs: MAX_MS }).catch(async (error) => {
        // The error of the code says more than that of its task.
        await result;
        throw error;
      });
      return await result!;
    } finally {
      this.#paid.delete(id);
      this.#forget(id);
    }
  }

  why(id: string): ReturnType<typeof explain> {
    return explain(storeReader(this.#instance), id);
  }

  /** Runs the code on a record, from its beginning or behind its whole history, until the trial has ended. */
  async run(trial: Case, from: 'beginning' | 'history', signal?: AbortSignal): Promise<void> {
    const { record } = trial;
    const { client } = this;
    const over = new AbortController();
    const failed = (error: unknown): void => trial.onEnded({ error });
    this.cases.set(record.id, trial);
    try {
      if (from === 'history') await this.#copyHistory(record);
      await this.submit(copyOf(record));
    } catch (error) {
      failed(error);
      this.#forget(record.id);
      return;
    }
    // The task may die before its code runs, such as under a spent budget.
    // An HTTP agent can also fail it without a turn. The trial needs the task's own error, and not TASK_DEAD.
    const died = client
      .outcome(record.id, { signal: over.signal, timeoutMs: MAX_MS })
      .then(({ status, error, reason }) => {
        if (status !== 'completed') failed(error ?? `the task has ended as ${status}: ${reason}`);
      }, failed);
    // AbortSignal.any() would keep the sandbox in memory, through the stack of its reason.
    const off = onAbort(signal, (reason) => over.abort(reason));
    await trial.ended;
    off();
    over.abort();
    await died;
    await client.cancel(record.id);
    this.#forget(record.id);
  }

  #forget(id: string): void {
    this.cases.delete(id);
    this.#dependencies.delete(id);
  }

  /**
   * Stores the calls that the code has made through its client, so that they have their recorded results. A submission
   * is made again, since its task does not exist in the sandbox.
   */
  async restoreCalls(id: string, token: number): Promise<void> {
    const { tasks } = this.#instance.ports;
    for (const [key, value] of Object.entries(this.cases.get(id)?.record.calls ?? {}))
      if (!key.endsWith(':result') || JSON.parse(value).startsWork !== true) await tasks.once(id, token, key, value);
  }

  async #copyHistory({ id, type, first_type, version, state, doing, entries }: WorkflowRecord): Promise<void> {
    const versions =
      first_type === undefined ? { codeVersion: version } : { laterVersions: [[type, version] as never] };
    const { outcome } = await this.#instance.ports.workflows.write(id, {
      creates: { type: first_type ?? type, hasTask: true, ifExists: 'refuse' },
      entries: entries.map(({ entry }) => JSON.stringify(withoutOutsideData(entry))),
      set: { state, doing, isReplayed: true, ...(version !== undefined && versions) },
    });
    if (outcome === 'full') throw WorkflowFull(id, MAX_HISTORY);
  }

  /** Under the id of the original, since the code may have put it into a prompt or the name of a step. */
  async submit({ id, message: copied, dependencies }: TaskCopy, budgeted = this.#budget !== undefined): Promise<void> {
    const { taskCommands, values, config } = this.#instance;
    const message = { ...copied, root: ROOT, parent: ROOT, hops: 1, ...(budgeted && { budgeted }) };
    this.#dependencies.set(id, dependencies);
    const limits = { maxPayload: config.MUSTER_MAX_PAYLOAD };
    let task = prepareForeign(id, message, TRACEPARENT, { maxPayload: Number.POSITIVE_INFINITY }, POLICIES);
    if (oversize(task, limits) !== undefined) task = await withInputOffloaded({ values, limits }, task, ROOT);
    await taskCommands.submissions.resubmit(task, { traceparent: TRACEPARENT, root: ROOT, hops: 1 });
  }
}

/** A record has neither the files of a workspace nor the chunks of a stream. */
function withoutOutsideData(entry: Entry): Entry {
  return 'files' in entry || 'emitted' in entry ? ({ ...entry, files: undefined, emitted: undefined } as never) : entry;
}

function copyOf({
  id,
  type,
  input,
  labels,
  tenant,
  untrusted,
  defaults = '0.2',
  dependencies = {},
}: WorkflowRecord): TaskCopy {
  return {
    id,
    message: { capability: type, parameters: input, labels, tenant, untrusted, defaults } as TaskMessage,
    dependencies: mapValues(dependencies, (output) => ({ status: 'completed', output }) as never),
  };
}
