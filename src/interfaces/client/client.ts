// The methods of `muster/client`. They have the names, results and errors of the SDK's Client.

// A project whose `lib` lacks `await using` can still compile against these declarations.
/// <reference lib="esnext.disposable" preserve="true" />

import { InvalidInput, NotSupported } from '../../base/errors/call-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import type { Priority, PriorityInput } from '../../base/priority.js';
import { readList } from '../../base/read-list.js';
import { plainTimes } from '../../base/time/temporal.js';
import { checkFilter, checkOptions, refuseTransaction } from '../../base/validation/options.js';
import { refusePromise } from '../../base/validation/promises.js';
import type { WaitOptions } from '../../base/waiting.js';
import { RANDOM_KEY_PREFIX } from '../../base/wire/random-key.js';
import type { StreamEntry, StreamOptions } from '../../core/data/output/contract.js';
import type { Topic } from '../../core/messaging/subscriptions/topic.js';
import { type CancelOptions, checkCancelOptions } from '../../core/queue/graph/cancellation/options.js';
import type { Cancelled } from '../../core/queue/graph/cancellation/sweep.js';
import { WaitTimeout } from '../../core/queue/waits/errors.js';
import type { RunOutcome } from '../../core/queue/waits/store.js';
import type { CapabilityContract } from '../../core/tasks/capability-contract.js';
import type {
  ApproveOptions,
  RefuseOptions,
  ResolveOptions,
  RunHandle,
  RunOptions,
  SubmitOptions,
} from '../../core/tasks/client.js';
import type { Run, Task, TaskOutcome } from '../../core/tasks/contract.js';
import { TaskHandle } from '../../core/tasks/handle.js';
import { runFields, toFields } from '../../core/tasks/option-fields.js';
import { failureOfOutcome, outcomeOf, withOutputTypes } from '../../core/tasks/read-result.js';
import type { StreamTokenOptions } from '../../integrations/ai/web/contract.js';
import type { WaitingApproval } from '../../modules/views/tasks/contract.js';
import { readStream } from './stream.js';
import { type HttpClientOptions, limited, Transport } from './transport.js';

/** The options of the SDK's submit(), except `dependencies` and `transaction`. */
export type HttpSubmitOptions = Omit<SubmitOptions, 'dependencies'>;
const SDK_ONLY = ['dependencies', 'transaction'];

/** A task, run or workflow, or its id. */
type Ref = string | { readonly id: string };

/** Below the time for which platforms and proxies let a request wait. */
const POLL_SECONDS = 20;
const STATE_TIMEOUT_MS = 1000;

const idOf = (ref: Ref): string => (typeof ref === 'string' ? ref : ref?.id);

/** Throws INVALID_INPUT for a value that would leave its segment of the path. */
function pathOf(kind: 'tasks' | 'runs' | 'workflows' | 'topics', ref: Ref, rest = ''): string {
  refusePromise('The id', ref);
  const id = idOf(ref);
  if (typeof id !== 'string' || /^\.*$/.test(id)) throw InvalidInput('The id', `'${id}' is not an id`);
  return `/${kind}/${encodeURIComponent(id)}${rest}`;
}

/** For the methods that do not check their own options, with their numbers of parameters. */
function checkArguments<T extends object>(target: T, arities: { readonly [Name in keyof T]?: number }): void {
  for (const name in arities) {
    const method = target[name] as (...args: unknown[]) => unknown;
    target[name] = (async (...args: object[]) => {
      for (const argument of args) refuseTransaction(name, argument);
      const surplus = args[arities[name]!];
      // Array methods pass an index and the array here.
      if (surplus?.constructor?.name === 'Object') checkOptions<object>(name, surplus, {});
      return method.apply(target, args);
    }) as never;
  }
}

/** Creates a client of the HTTP API. It opens no connection, and needs no closing. Throws INVALID_CONFIG. */
export function createClient(options: HttpClientOptions): HttpClient {
  return new HttpClient(options);
}

/**
 * Submits and follows work through the HTTP API. Every call can also reject with API_UNAVAILABLE or FORBIDDEN. With
 * `await using`, its waits and streams reject with CLOSED at the end of the block.
 */
export class HttpClient implements AsyncDisposable {
  readonly #api: Transport;

  /** Use createClient(). */
  constructor(options: HttpClientOptions) {
    this.#api = new Transport(options);
    checkArguments(this, {
      run: 1,
      task: 1,
      runState: 1,
      cancelRun: 1,
      setPriority: 2,
      publish: 2,
      streamToken: 2,
      approve: 2,
      refuse: 2,
      skip: 2,
      complete: 3,
      approvals: 1,
    });
    checkArguments(this.workflows, { send: 3 });
  }

  /**
   * Submits a task. Once this resolves, the task is stored. Retries store it once, because a call without an
   * `idempotencyKey` gets a random one. A task with `after` cannot have a key, and is not retried.
   */
  submit<In, Out, H, R, Chunk = unknown>(
    capability: CapabilityContract<In, Out, H, R, Chunk>,
    input: NoInfer<In>,
    options?: HttpSubmitOptions,
  ): Promise<TaskHandle<Out, Chunk>>;
  submit(capability: string, input?: unknown, options?: HttpSubmitOptions): Promise<TaskHandle>;
  async submit(
    capability: string | { name: string },
    input?: unknown,
    options: HttpSubmitOptions = {},
  ): Promise<TaskHandle> {
    const named = typeof capability === 'string' ? { name: capability } : capability;
    const fields = toFields(named.name, input, options);
    const refused = SDK_ONLY.find((name) => Object(options)[name] !== undefined);
    if (refused !== undefined)
      throw NotSupported(`The HTTP API has no option '${refused}'`, 'Use connect() of the SDK');
    const after = options.after?.length ? options.after.map(String) : undefined;
    const { id, deduplicated } = await this.#api.call<TaskHandle>({
      path: '/tasks',
      body: { ...fields, key: after && options.key, after, parent: options.parent },
      idempotencyKey: options.idempotencyKey ?? (after ? undefined : RANDOM_KEY_PREFIX + crypto.randomUUID()),
    });
    // Only an earlier try of this call can have used a random key.
    const mayExist = (options.idempotencyKey ?? options.unique) !== undefined;
    return withOutputTypes(new TaskHandle(id, deduplicated && mayExist), named);
  }

  /** Submits a run atomically. */
  async run(options: RunOptions): Promise<RunHandle> {
    const spec = runFields(options);
    const hasName = (spec.id ?? spec.idempotency_key) !== undefined;
    const idempotencyKey = hasName ? undefined : crypto.randomUUID();
    return this.#api.call({ path: '/runs', body: spec, idempotencyKey, isRepeatable: true });
  }

  /** Waits for a task, and resolves to its handler's return value. Rejects with TASK_DEAD or TASK_CANCELLED. */
  async result<Out = unknown>(task: TaskHandle<Out> | string, options?: WaitOptions | AbortSignal): Promise<Out> {
    const outcome = await this.outcome(task, options);
    if (outcome.status === 'completed') return outcome.output as Out;
    throw failureOfOutcome(outcome);
  }

  /**
   * Waits for a task and resolves to its outcome, even if it failed. Rejects with WAIT_TIMEOUT after `timeoutMs`, or
   * with the signal's reason. Neither stops the task.
   */
  async outcome(task: TaskHandle | string, options?: WaitOptions | AbortSignal): Promise<TaskOutcome> {
    return outcomeOf(task, await this.#wait('tasks', task, ['completed', 'dead', 'cancelled'], options));
  }

  /** Waits for all tasks of a run. Rejects like outcome(). */
  runOutcome(run: RunHandle | string, options?: WaitOptions | AbortSignal): Promise<RunOutcome> {
    return this.#wait('runs', run, ['completed', 'failed'], options);
  }

  async #wait<T extends { readonly status: string }>(
    kind: 'tasks' | 'runs',
    ref: Ref,
    final: readonly string[],
    given: WaitOptions | AbortSignal = {},
  ): Promise<T> {
    const options: WaitOptions = 'aborted' in Object(given) ? { signal: given as AbortSignal } : (given as WaitOptions);
    checkOptions('the wait', options, { timeoutMs: true, signal: true });
    const { timeoutMs, signal } = plainTimes(options);
    if (timeoutMs !== undefined && !(typeof timeoutMs === 'number' && timeoutMs >= 0))
      throw InvalidInput('An option of the wait', 'timeoutMs must be a number of milliseconds, such as 5000');
    const path = pathOf(kind, ref, '/result');
    const limit = limited(timeoutMs, signal);
    try {
      for (;;) {
        const found = await this.#api.call<T>({
          path,
          query: { wait: POLL_SECONDS },
          waits: true,
          signal: limit.signal,
        });
        if (final.includes(found.status)) return found;
      }
    } catch (error) {
      if (!limit.signal.aborted || signal?.aborted) throw error;
      const [last, why] = await Promise.allSettled([
        this.#readBriefly<T>(path),
        this.#readBriefly<{ sentence: string }>(pathOf('tasks', ref, '/why')),
      ]);
      // The timeout may be shorter than a request.
      if (last.status === 'fulfilled' && final.includes(last.value.status)) return last.value;
      const state =
        why.status === 'fulfilled' ? why.value.sentence : `Its state could not be read: ${why.reason.message}`;
      throw WaitTimeout(idOf(ref), timeoutMs!, state, { details: { task: idOf(ref) } });
    } finally {
      limit.end();
    }
  }

  /** With a short timeout, since the caller's has passed. */
  #readBriefly<T>(path: string): Promise<T> {
    const { signal, end } = limited(STATE_TIMEOUT_MS, undefined);
    return this.#api.call<T>({ path, signal }).finally(end);
  }

  /** The stored record of a task, or undefined if it does not exist or has expired. */
  task(task: TaskHandle | string): Promise<Task | undefined> {
    return this.#find('tasks', task);
  }

  /** The progress of a run, or undefined if it does not exist or has expired. */
  runState(run: RunHandle | string): Promise<Run | undefined> {
    return this.#find('runs', run);
  }

  async #find<T>(kind: 'tasks' | 'runs', ref: Ref): Promise<T | undefined> {
    return this.#api.call<T>({ path: pathOf(kind, ref) }).catch((error) => {
      if (error instanceof MusterError && ['TASK_NOT_FOUND', 'INVALID_INPUT'].includes(error.code)) return undefined;
      throw error;
    });
  }

  /** Reads the chunks that a task emits until it has ended, and resumes after a lost connection. */
  stream<Chunk = unknown>(
    task: TaskHandle<unknown, Chunk> | string,
    options?: StreamOptions & { readonly tree?: false },
  ): AsyncGenerator<StreamEntry<Chunk>, void>;
  stream(task: TaskHandle | RunHandle | string, options?: StreamOptions): AsyncGenerator<StreamEntry, void>;
  stream(task: Ref, options: StreamOptions = {}): AsyncGenerator<StreamEntry, void> {
    checkOptions('stream', options, { after: true, tree: true, signal: true });
    return readStream(this.#api, pathOf('tasks', task, '/stream'), options);
  }

  /** Resolves to a token with which a browser can read the stream of this task, and do nothing else. */
  async streamToken(task: TaskHandle | RunHandle | string, options: StreamTokenOptions = {}): Promise<string> {
    const { expiresMs, ...rest } = plainTimes(options);
    const path = pathOf('tasks', task, '/stream-token');
    const body = { ...rest, expires_ms: expiresMs };
    return (await this.#api.call<{ token: string }>({ path, body, isRepeatable: true })).token;
  }

  /** Cancels a task, unless it has finished, and its descendants, except detached tasks and compensation. */
  async cancel(task: TaskHandle | string, options: CancelOptions = {}): Promise<Cancelled> {
    checkCancelOptions(options);
    const path = pathOf('tasks', task, '/cancel');
    const { cancelled, state, descendants } = await this.#api.call<Cancelled>({ path, body: {} });
    return { cancelled, state, descendants };
  }

  /** Cancels the unfinished tasks of a run and their descendants. Resolves to the number of the run's own. */
  cancelRun(run: RunHandle | string): Promise<number> {
    return this.#change('runs', run, '/cancel', {}, 'cancelled');
  }

  /** Changes the priority of a task that has not started or is between attempts, or of a run. Resolves to the previous one. */
  setPriority(task: TaskHandle | RunHandle | string, priority: PriorityInput): Promise<Priority> {
    return this.#change('tasks', task, '/priority', { priority }, 'previous');
  }

  /** Approves a task in the name of the API key. Resolves to false if the task was not waiting for it. */
  approve(task: TaskHandle | string, options: Omit<ApproveOptions, 'by' | 'byLabel'> = {}): Promise<boolean> {
    return this.#change('tasks', task, '/approve', options, 'approved');
  }

  /** Refuses the approval that a task is waiting for. Resolves to false if it was not waiting. */
  refuse(task: TaskHandle | string, options: Omit<RefuseOptions, 'by' | 'byLabel'>): Promise<boolean> {
    return this.#change('tasks', task, '/refuse', { ...options }, 'refused');
  }

  /** Skips an unfinished or dead task, and lets its dependents run. Resolves to false if it was skipped before. */
  skip(task: TaskHandle | string, options: Pick<ResolveOptions, 'reason'>): Promise<boolean> {
    return this.#change('tasks', task, '/skip', { ...options }, 'changed');
  }

  /** Like skip(), but the task completes with `result`. */
  complete<Out>(
    task: TaskHandle<Out> | string,
    result: NoInfer<Out>,
    options: Pick<ResolveOptions, 'reason'>,
  ): Promise<boolean> {
    return this.#change('tasks', task, '/complete', { ...options, result: result ?? null }, 'changed');
  }

  /** Lists the tasks that await approval, longest waiting first. Without `limit`, the list is complete. */
  async approvals(
    options: { readonly tenant?: string; readonly limit?: number } = {},
  ): Promise<readonly WaitingApproval[]> {
    checkOptions('approvals', options, { tenant: true, limit: true });
    checkFilter('approvals', options);
    return readList(options.limit, (limit, cursor?: string) =>
      this.#api.call<{ items: WaitingApproval[]; next?: string }>({
        path: '/approvals',
        query: { tenant: options.tenant, limit, cursor },
      }),
    );
  }

  /** Publishes an event. Resolves once RabbitMQ has confirmed it. */
  publish<In>(topic: Topic<In, unknown>, data: NoInfer<In>): Promise<void>;
  publish(topic: string, data: unknown): Promise<void>;
  async publish(topic: string | Topic, data: unknown): Promise<void> {
    const invalid = typeof topic === 'object' && topic.data?.safeParse(data).error;
    if (invalid) throw InvalidInput('The event', invalid.message);
    const path = pathOf('topics', typeof topic === 'object' ? topic.name : topic, '/events');
    await this.#api.call({ path, body: { data } });
  }

  /** Events and messages for running workflows. */
  readonly workflows = {
    /** Sends an event that flow.event() receives. Resolves to false if the workflow already has one with this name. */
    send: (workflow: Ref, event: string, data: unknown = null): Promise<boolean> =>
      this.#change('workflows', workflow, '/events', { event, data }, 'sent'),

    /** Appends a message to an inbox. Resolves to false if one with this `idempotencyKey` was already posted. */
    post: async (
      workflow: Ref,
      inbox: string,
      data: unknown = null,
      options: { readonly idempotencyKey?: string } = {},
    ): Promise<boolean> => {
      checkOptions('workflows.post', options, { idempotencyKey: true });
      const { posted } = await this.#api.call<{ posted: boolean }>({
        path: pathOf('workflows', workflow, '/messages'),
        body: { inbox, data },
        idempotencyKey: options.idempotencyKey ?? crypto.randomUUID(),
      });
      // Only an earlier try of this call can have used a random key.
      return posted || options.idempotencyKey === undefined;
    },
  };

  async [Symbol.asyncDispose](): Promise<void> {
    this.#api.endWaits();
  }

  /** Sends a change once, and resolves to one field of the response. */
  async #change<T>(
    kind: 'tasks' | 'runs' | 'workflows',
    ref: Ref,
    verb: string,
    body: object,
    field: string,
  ): Promise<T> {
    return (await this.#api.call<Record<string, T>>({ path: pathOf(kind, ref, verb), body }))[field]!;
  }
}
