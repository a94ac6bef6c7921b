// What one outside caller may do over one protocol: start exposed capabilities, and read and cancel its own tasks.

import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { digestOf } from '../../../base/json/digest.js';
import { checkAgainst } from '../../../base/json/schema.js';
import { taskId } from '../../../base/names.js';
import { storeFull } from '../../../base/redis/memory.js';
import { extrasIn, type TraceExtras } from '../../../base/telemetry/trace-extras.js';
import type { Principal, Scope } from '../../../core/access/contract.js';
import { statedScope, tenantWithin } from '../../../core/access/rules.js';
import { guestProjection, type Projection } from '../../../core/data/output/projections.js';
import { CALLER_LABEL, PROTOCOL_LABEL, type Protocol } from '../../../core/ports/exposure/contract.js';
import { idOfKey } from '../../../core/queue/submit/prepare.js';
import { IdempotencyConflict, TaskNotFound } from '../../../core/queue/task/errors.js';
import { undoneBy } from '../../../core/queue/task/rules/of-workflow.js';
import { untrustedFrom } from '../../../core/queue/task/untrusted/contract.js';
import { submitTask, toSpec } from '../../../core/tasks/client.js';
import type { Labels, Task } from '../../../core/tasks/contract.js';
import { admit, unfinished } from './admission.js';
import { NotExposed } from './errors.js';
import { findExposed, listExposed, lookUpExposed } from './exposed.js';
import type { ExposureHost } from './ports.js';
import { type ExposedCapability, guestKey, isOwnedBy } from './rules.js';

export interface GuestSubmitOptions {
  /** Scoped to the caller and the protocol. */
  readonly idempotencyKey?: string | undefined;
  /** Further labels, which a repeated submission must repeat. */
  readonly labels?: Labels | undefined;
}

/** Of the HTTP request. */
interface GuestRequest {
  readonly principal: Principal;
  readonly traceparent: string;
  readonly headers?: Readonly<Record<string, unknown>>;
}

export class Guest {
  /** Such as 'key:a1b2', as in the journal. */
  readonly name: string;
  /** The labels of all of this caller's tasks, and of their descendants; see owns(). */
  readonly labels: Labels;
  readonly #instance: ExposureHost;
  readonly #protocol: Protocol;
  readonly #traceparent: string;
  readonly #traceExtras: TraceExtras | undefined;
  readonly #scope: Scope | undefined;

  constructor(instance: ExposureHost, protocol: Protocol, { principal, traceparent, headers }: GuestRequest) {
    this.#instance = instance;
    this.#protocol = protocol;
    this.#traceparent = traceparent;
    this.#traceExtras = extrasIn(headers);
    this.#scope = statedScope(principal.scope);
    this.name = `${principal.kind}:${principal.id}`;
    this.labels = { [CALLER_LABEL]: this.name, [PROTOCOL_LABEL]: protocol };
  }

  /** The exposed capabilities that this caller may start, by name. */
  async allExposed(): Promise<ExposedCapability[]> {
    return (await listExposed(this.#instance, this.#protocol)).filter(({ name }) => this.#mayStart(name));
  }

  /** Rejects with NOT_EXPOSED, also if the capability is outside this caller's scope. */
  async exposed(capability: string): Promise<ExposedCapability> {
    if (!this.#mayStart(capability)) throw NotExposed(capability.slice(0, 128), this.#protocol);
    return findExposed(this.#instance, this.#protocol, capability);
  }

  /** Neither protocol lets a caller name a tenant. */
  #tenant(capability: string): string | undefined {
    const what = `Calling '${capability}'`;
    if ((this.#scope?.tenants?.length ?? 0) > 1) throw Forbidden(what, 'it needs credentials for a single tenant');
    return tenantWithin(this.#scope, undefined, what);
  }

  #mayStart(capability: string): boolean {
    return this.#scope?.capabilities?.includes(capability) ?? true;
  }

  /**
   * Stores a task and resolves to its id. Rejects with NOT_EXPOSED, TOO_MANY_TASKS, or the errors of Client.submit. An
   * input that does not match the capability's schema is refused here, so that it leaves no dead letter.
   */
  async submit(capability: string, input: unknown, options: GuestSubmitOptions = {}): Promise<string> {
    const instance = this.#instance;
    const { budget, parameters } = await this.exposed(capability);
    const problems = undoneBy(input) === undefined ? checkAgainst(parameters, input ?? {}) : ['$undo is reserved'];
    if (problems.length > 0) throw InvalidInput(`The input of '${capability}'`, problems.join('; '));
    const limit = guestKey(this.name);
    const tenant = this.#tenant(capability) ?? limit;
    const labels = { ...options.labels, ...this.labels };
    const spec = toSpec(capability, input, { budget, labels, tenant, limits: [limit] });
    const caller = `${this.#protocol}:${this.name}`;
    const key = options.idempotencyKey ?? instance.ports.names.name(20);
    // One subject may hold a token for each of several tenants.
    const id = idOfKey(key, tenant === limit ? caller : `${caller} ${tenant}`);
    const isRepeat = options.idempotencyKey !== undefined && (await instance.ports.tasks.missing([id])).length === 0;
    if (!isRepeat) {
      // Checked first, so that refused calls do not use up the caller's daily limit.
      const full = await instance.watermark.full(0);
      if (full !== undefined) throw storeFull(full);
      await admit(instance, limit, id);
    }
    const origin = {
      traceparent: this.#traceparent,
      traceExtras: this.#traceExtras,
      caller,
      untrusted: untrustedFrom(caller),
    };
    try {
      return (await submitTask(instance, spec, origin, { id })).id;
    } catch (error) {
      throw error instanceof MusterError && error.code === 'IDEMPOTENCY_CONFLICT' ? IdempotencyConflict(key) : error;
    }
  }

  /** The caller's unfinished tasks, oldest first. Large inputs are not loaded. */
  async unfinished(): Promise<Task[]> {
    const ids = await unfinished(this.#instance, guestKey(this.name));
    const tasks = await Promise.all(ids.map((id) => this.#instance.ports.tasks.find(id)));
    return tasks.filter((task): task is Task => task !== undefined && this.owns(task));
  }

  /** The fleet's name for an id that the caller chose. No other caller can choose an id with the same name. */
  scoped(id: string): string {
    return digestOf([this.#protocol, this.name, id, ...(this.#scope?.tenants ?? [])]);
  }

  /** What the caller is shown of a capability's tasks. One that is no longer exposed reveals nothing. */
  async projection(capability: string): Promise<Projection> {
    return guestProjection((await lookUpExposed(this.#instance, this.#protocol, capability))?.reveal);
  }

  owns(task: Task): boolean {
    const isOfTenant = this.#scope?.tenants?.some((tenant) => tenant === task.tenant) ?? true;
    return isOfTenant && isOwnedBy(task, this.name, this.#protocol);
  }

  /** The task with its input and result. Rejects with TASK_NOT_FOUND, also if it belongs to someone else. */
  async task(id: string): Promise<Task> {
    return this.#instance.values.load(await this.#find(id));
  }

  /** Cancels the task and its descendants, unless it has finished. Resolves and rejects like task(). */
  async cancel(id: string): Promise<Task> {
    const { status } = await this.#find(id);
    if (status !== 'completed' && status !== 'dead') await this.#instance.taskCommands.cancel(id, { by: this.name });
    return this.task(id);
  }

  async #find(id: string): Promise<Task> {
    const task = taskId.safeParse(id).success ? await this.#instance.ports.tasks.find(id) : undefined;
    if (task === undefined || !this.owns(task)) throw TaskNotFound(id.slice(0, 200));
    return task;
  }
}
