// What one outside caller may do over one protocol: start exposed capabilities, and read and cancel its own tasks.
import { taskId } from '../../base/names.js';
import type { Principal } from '../access/contract.js';
import type { Instance } from '../instance.js';
import { submitTask, toSpec } from '../tasks/client.js';
import type { Labels, Task } from '../tasks/contract.js';
import { TaskNotFound } from '../tasks/errors.js';
import { CALLER_LABEL, PROTOCOL_LABEL, type Protocol } from './contract.js';
import { findExposed } from './exposed.js';
import { isOwnedBy } from './rules.js';

export interface GuestSubmitOptions {
  /** Scoped to the caller and the protocol. */
  readonly idempotencyKey?: string | undefined;
  /** Further labels, which a repeated submission must repeat. */
  readonly labels?: Labels | undefined;
}

export class Guest {
  /** Such as 'key:a1b2', as in the journal. */
  readonly name: string;
  /** The labels of all of this caller's tasks, and of their descendants; see owns(). */
  readonly labels: Labels;
  readonly #instance: Instance;
  readonly #protocol: Protocol;
  readonly #traceparent: string;

  /** `call`: the HTTP request. */
  constructor(
    instance: Instance,
    protocol: Protocol,
    { principal, traceparent }: { readonly principal: Principal; readonly traceparent: string },
  ) {
    this.#instance = instance;
    this.#protocol = protocol;
    this.#traceparent = traceparent;
    this.name = `${principal.kind}:${principal.id}`;
    this.labels = { [CALLER_LABEL]: this.name, [PROTOCOL_LABEL]: protocol };
  }

  /** Stores a task and resolves to its id. Rejects with NOT_EXPOSED, or with the errors of Client.submit. */
  async submit(capability: string, input: unknown, options: GuestSubmitOptions = {}): Promise<string> {
    const { budget } = await findExposed(this.#instance, this.#protocol, capability);
    const spec = toSpec(capability, input, { budget, labels: { ...options.labels, ...this.labels } });
    const caller = `${this.#protocol}:${this.name}`;
    const origin = { traceparent: this.#traceparent, caller };
    return (await submitTask(this.#instance, spec, origin, { idempotencyKey: options.idempotencyKey })).id;
  }

  owns(task: Task): boolean {
    return isOwnedBy(task, this.name, this.#protocol);
  }

  /** The task with its input and result. Rejects with TASK_NOT_FOUND, also if it belongs to someone else. */
  async task(id: string): Promise<Task> {
    return this.#instance.values.load(await this.#find(id));
  }

  /** Cancels the task and its descendants, unless it has finished. Resolves and rejects like task(). */
  async cancel(id: string): Promise<Task> {
    const { status } = await this.#find(id);
    if (status !== 'completed' && status !== 'dead') await this.#instance.taskCommands.trees.cancelTask(id, this.name);
    return this.task(id);
  }

  async #find(id: string): Promise<Task> {
    const task = taskId.safeParse(id).success ? await this.#instance.ports.tasks.find(id) : undefined;
    if (task === undefined || !this.owns(task)) throw TaskNotFound(id.slice(0, 200));
    return task;
  }
}
