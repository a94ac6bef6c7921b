// A simulated process's connection to the store. It may be slow, lose messages, break or be partitioned, so the store
// may execute a call whose response is lost, or whose caller has timed out.

import { StoreUnavailable } from '../../base/errors/errors.js';
import type { BreakerStore } from '../../features/breakers/store.js';
import type { BudgetStore } from '../../features/budgets/store.js';
import type { LimitStore } from '../../features/limits/store.js';
import type { LockStore } from '../../features/locks/store.js';
import type { OutputStore } from '../../features/output/store.js';
import type { AgentStore } from '../../features/registry/store.js';
import type { ScheduleStore } from '../../features/schedules/store.js';
import type { TaskStore } from '../../features/tasks/store.js';
import type { WorkflowStore } from '../../features/workflows/store.js';
import type { SimulatedProcess } from './process.js';
import { type Latency, Wire } from './wire.js';
import type { SimulatedWorld } from './world.js';

/** The same as for the connection to Redis. */
const COMMAND_TIMEOUT_MS = 5000;

interface Call {
  fail(why: string): void;
  /** Starts the timeout. */
  watch(): void;
}

type Methods = Readonly<Record<string, (...args: unknown[]) => Promise<unknown>>>;

/** The methods whose last argument is a listener. */
const SUBSCRIPTIONS = new Set(['onNotice', 'onChange']);

export class StoreLink {
  readonly tasks: TaskStore;
  readonly schedules: ScheduleStore;
  readonly limits: LimitStore;
  readonly agents: AgentStore;
  readonly breakers: BreakerStore;
  readonly locks: LockStore;
  readonly workflows: WorkflowStore;
  readonly budgets: BudgetStore;
  readonly output: OutputStore;
  /** The fractions of calls, responses and notifications that are lost, 0 to 1. */
  readonly loss = { calls: 0, answers: 0, notices: 0 };
  readonly #process: SimulatedProcess;
  readonly #world: SimulatedWorld;
  readonly #to: Wire;
  readonly #from: Wire;
  readonly #notices: Wire;
  readonly #calls = new Set<Call>();
  readonly #latency: Latency;

  constructor(process: SimulatedProcess, world: SimulatedWorld, latency: Latency, stores: StoresOf) {
    this.#process = process;
    this.#world = world;
    this.#latency = latency;
    const wire = () => new Wire(world.time, process.chance, latency);
    this.#to = wire();
    this.#from = wire();
    this.#notices = wire();
    this.tasks = this.#over(stores.tasks);
    this.schedules = this.#over(stores.schedules);
    this.limits = this.#over(stores.limits);
    this.agents = this.#over(stores.agents);
    this.breakers = this.#over(stores.breakers);
    this.locks = this.#over(stores.locks);
    this.workflows = this.#over(stores.workflows);
    this.output = this.#over(stores.output);
    this.budgets = this.#over(stores.budgets);
  }

  /** Holds messages in the given directions until heal(). 'from' covers responses and notifications. */
  partition(way: 'both' | 'to' | 'from'): void {
    if (way !== 'from') this.#to.hold();
    if (way !== 'to') {
      this.#from.hold();
      this.#notices.hold();
    }
    for (const call of this.#calls) call.watch();
  }

  heal(): void {
    for (const wire of [this.#to, this.#from, this.#notices]) wire.release();
  }

  /** Breaks the connection and restores it immediately. In-flight calls fail. */
  cut(): void {
    for (const wire of [this.#to, this.#from, this.#notices]) wire.drop();
    for (const call of [...this.#calls]) call.fail('the connection was cut');
  }

  /** Sets the latency. Without an argument: back to the initial one. */
  slow(latency = this.#latency): void {
    for (const wire of [this.#to, this.#from, this.#notices]) wire.latency = latency;
  }

  #over<Store extends object>(store: Store): Store {
    const over: Record<string, unknown> = {};
    // Wraps methods of the class, and functions in fields.
    for (const name of [...Object.getOwnPropertyNames(Object.getPrototypeOf(store)), ...Object.keys(store)]) {
      const method = (store as unknown as Methods)[name];
      if (typeof method !== 'function' || name === 'constructor') continue;
      const bound = method.bind(store) as Methods[string];
      over[name] = SUBSCRIPTIONS.has(name)
        ? (...args: unknown[]) =>
            this.#call(() => bound(...args.slice(0, -1), this.#wrapListener(args.at(-1) as Listener)))
        : (...args: unknown[]) => this.#call(() => bound(...args));
      if (name === 'beat' || name === 'join') {
        over[name] = (...args: unknown[]) => {
          this.#world.belongs(this.#process, String(args[name === 'beat' ? 0 : 1]));
          return this.#call(() => bound(...args));
        };
      }
    }
    return over as Store;
  }

  #wrapListener(listener: Listener): Listener {
    return (notice) => {
      if (this.#process.isDead || this.#world.isStoreDown || this.#lost(this.loss.notices)) return;
      this.#notices.send(() => this.#process.run(() => listener(notice)));
    };
  }

  #lost(share: number): boolean {
    return share > 0 && this.#process.chance.hit(share);
  }

  #call(perform: () => Promise<unknown>): Promise<unknown> {
    const { clock } = this.#process;
    return new Promise((resolve, reject) => {
      if (this.#process.isDead || this.#world.isEndless()) return;
      let cancel: (() => void) | undefined;
      const end = (how: () => void): void => {
        if (!this.#calls.delete(call)) return;
        cancel?.();
        how();
      };
      const call: Call = {
        fail: (why) => end(() => this.#process.run(() => reject(StoreUnavailable(why)))),
        watch: () => {
          cancel ??= clock.after(COMMAND_TIMEOUT_MS, () => call.fail('the command timed out'));
        },
      };
      this.#calls.add(call);
      if (this.#to.isHeld || this.#from.isHeld) call.watch();
      if (this.#lost(this.loss.calls)) {
        call.watch();
        return;
      }
      const respond = (how: () => void): void => {
        if (this.#lost(this.loss.answers)) call.watch();
        else this.#from.send(() => this.#process.run(() => end(how)));
      };
      this.#to.send(() => {
        if (this.#world.isStoreDown) {
          respond(() => reject(StoreUnavailable('it is down')));
          return;
        }
        this.#world.caller = this.#process;
        perform().then(
          (value) => respond(() => resolve(value)),
          (error) => respond(() => reject(error)),
        );
      });
    });
  }
}

type Listener = (notice: unknown) => void;

/** The stores of a process, without the faults of its connection. */
export interface StoresOf {
  readonly tasks: TaskStore;
  readonly schedules: ScheduleStore;
  readonly limits: LimitStore;
  readonly agents: AgentStore;
  readonly breakers: BreakerStore;
  readonly locks: LockStore;
  readonly workflows: WorkflowStore;
  readonly budgets: BudgetStore;
  readonly output: OutputStore;
}
