// What the calls of one client share: its process, and on whose behalf it acts.

import { type Calls, directCalls } from '../../base/calls.js';
import { Closed } from '../../base/errors/errors.js';
import type { Participant } from '../../base/participant.js';
import { currentTraceparent, newTraceparent } from '../../base/telemetry/tracing.js';
import type { Await } from '../../base/waiting.js';
import { CallerContext } from '../../core/context/caller-context.js';
import { duringCurrentWork } from '../../core/context/running-work.js';
import type { LockHolder } from '../../core/policies/locks/keeper.js';
import { orSurvivor } from '../../core/queue/task/merged.js';
import type { Origin } from '../../core/queue/task/origin.js';
import type { RunHandle } from '../../core/tasks/client.js';
import type { Instance } from '../instance.js';

export const runIdOf = (run: Pick<RunHandle, 'id'> | string): string =>
  String((run as Partial<RunHandle> | undefined)?.id ?? run);

export const outbox = () =>
  require('../../modules/database/outbox/write.js') as typeof import('../../modules/database/outbox/write.js');

/** The client of a scope, which creates those for listeners. */
interface Owner {
  onBehalfOf(origin: Origin, during: Await, holder: undefined, calls: Calls): Owner;
}

export class Scope {
  readonly instance: Instance;
  readonly origin: Origin | undefined;
  readonly during: Await;
  readonly holder: LockHolder | undefined;
  readonly calls: Calls;
  #caller: CallerContext | undefined;
  readonly #client: Owner;

  constructor(
    client: Owner,
    instance: Instance,
    origin: Origin | undefined,
    during: Await,
    holder: LockHolder | undefined,
    calls: Calls,
  ) {
    this.#client = client;
    this.instance = instance;
    this.origin = origin;
    this.during = during;
    this.holder = holder;
    this.calls = calls;
  }

  get caller(): CallerContext {
    this.#caller ??= new CallerContext(this.instance.ports.tasks, this.origin, (origin) => {
      if (origin === undefined) return this.#client;
      const traceparent = currentTraceparent() ?? newTraceparent(this.instance.ports.random, true);
      return this.#client.onBehalfOf({ ...origin, traceparent }, duringCurrentWork, undefined, directCalls);
    });
    return this.#caller;
  }

  get identity(): string {
    return this.origin?.author ?? this.instance.identity;
  }

  get participant(): Participant {
    const isAgent = this.origin?.isAgent ?? this.instance.agentId !== undefined;
    return { identity: this.identity, isAgent, task: this.origin?.parent };
  }

  /**
   * For a change that may make tasks ready: also waits until their messages have left, since the caller may be frozen
   * or exit next. The process of a handler stays alive, and so does one in memory.
   */
  sent<T>(change: Promise<T>): Promise<T> {
    const { dispatcher, ports } = this.instance;
    if (this.origin !== undefined || ports.bus.hasUnwritten === undefined) return change;
    return change.then((result) => dispatcher.sent().then(() => result));
  }

  /** Like onceStored(), and also finds the task into which the id was merged. */
  withTask<T>(id: string, act: (id: string) => Promise<T>): Promise<T> {
    return this.onceStored(id, () => orSurvivor(this.instance.ports.tasks, id, act));
  }

  /** Changes a task or run, even if it is still in the outbox or was just published. */
  onceStored<T>(id: string, change: () => Promise<T>): Promise<T> {
    return this.instance.pendingTasks.orRelayed(id, change);
  }

  awaitRelay(named: readonly (Pick<RunHandle, 'id'> | string | undefined)[]): Promise<void> {
    return this.instance.pendingTasks.awaitAll(named.filter((one) => one !== undefined).map(runIdOf));
  }

  checkOpen(): void {
    if (this.instance.closed) throw Closed('The client');
  }
}
