// The services of its process that an integration may use. It gets these instead of the instance.
import type { Config } from '../../base/process/config.js';
import type { Clock, Names } from '../../base/time/clock.js';
import type { Emitter } from '../emitter.js';
import type { CoreInstance } from '../instance.js';
import { underBreaker } from '../policies/breakers/dependency-call.js';
import { spend } from '../policies/budgets/spend.js';
import type { BudgetStore } from '../policies/budgets/store.js';
import { announceStop } from '../policies/budgets/tasks/gate.js';
import type { LimitStore } from '../policies/limits/redis-store.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { EffectStore } from '../tasks/effects/store.js';
import type { TaskListing } from '../tasks/queries/store.js';
import { throughOutages } from '../workflows/engine/outage.js';

/** A function of the core without its first parameter, the instance. */
type Bound<F> = F extends (instance: never, ...args: infer Args) => infer Result ? (...args: Args) => Result : never;

export interface Services {
  readonly clock: Clock;
  readonly names: Names;
  readonly config: Config;
  /** There is one per instance, so it can be the key of state that an integration keeps for each. */
  readonly emitter: Emitter;
  readonly tasks: TaskLookup & TaskListing & EffectStore;
  readonly isInMemory: boolean;
  readonly isClosed: () => boolean;
  /** Repeats a call while one of Muster's servers is unavailable, until `signal` aborts. */
  readonly throughOutages: <T>(signal: AbortSignal, call: () => T | Promise<T>) => Promise<T>;
}

export const servicesOf = ({ instance }: { readonly instance: CoreInstance }): Services => ({
  clock: instance.ports.clock,
  names: instance.ports.names,
  config: instance.config,
  emitter: instance.emitter,
  tasks: instance.ports.tasks,
  isInMemory: instance.ports.redis === undefined,
  isClosed: () => instance.closed,
  throughOutages: (signal, call) => throughOutages(instance, signal, call),
});

/** Limits and charges the calls of paid services. */
export interface Metering {
  readonly budgets: BudgetStore;
  readonly limits: LimitStore;
  readonly spend: Bound<typeof spend>;
  readonly announceStop: Bound<typeof announceStop>;
  readonly underBreaker: <T>(...args: Parameters<Bound<typeof underBreaker<T>>>) => Promise<T>;
}

export const meteringOf = ({ instance }: { readonly instance: CoreInstance }): Metering => ({
  budgets: instance.ports.budgets,
  limits: instance.ports.limits,
  spend: (...args) => spend(instance, ...args),
  announceStop: (budget) => announceStop(instance, budget),
  underBreaker: (...args) => underBreaker(instance, ...args),
});
