// A simulated process. Once it is killed, its actions have no effect. While it is paused, its inputs are queued.
import type { Cancel, Clock, Names } from '../../../base/time/clock.js';
import type { Chance } from './seeded-random.js';
import type { VirtualTime } from './virtual-time.js';

export class SimulatedProcess {
  /** Such as 'agent-1'. */
  readonly name: string;
  /** 1 for the first process of this name, 2 after a restart. */
  readonly incarnation: number;
  readonly clock: Clock;
  readonly names: Names;
  readonly chance: Chance;
  /** Its machine is lost, so its connections were not closed. */
  isVanished = false;
  /** The clock skew, in ms. */
  skewMs = 0;
  #state: 'running' | 'paused' | 'dead' = 'running';
  #backlog: (() => void)[] = [];
  readonly #time: VirtualTime;
  #onDeath: (() => void)[] = [];

  /** `newSuffix`: returns six characters that are unique in the simulation. */
  constructor(name: string, incarnation: number, time: VirtualTime, chance: Chance, newSuffix: () => string) {
    this.name = name;
    this.incarnation = incarnation;
    this.chance = chance;
    this.#time = time;
    this.clock = {
      now: () => time.now() + this.skewMs,
      monotonic: () => time.monotonic(),
      after: (ms, callback) => this.#after(ms, callback),
    };
    let made = 0;
    const label = `${name.replaceAll(/[^a-z0-9]/g, '')}x${incarnation}`;
    this.names = {
      name: (length) => {
        const labeled = `${label}x${made++}`;
        // agentOf() finds the agent of an instance by removing exactly six characters.
        return length === 6 ? newSuffix() : labeled;
      },
      runId: () => `${label}n${made++}`,
    };
  }

  get isDead(): boolean {
    return this.#state === 'dead';
  }

  get isRunning(): boolean {
    return this.#state === 'running';
  }

  toString(): string {
    return this.incarnation === 1 ? this.name : `${this.name}#${this.incarnation}`;
  }

  /** Runs an action in the process: now, after a pause, or never if it is dead. */
  run(action: () => void): void {
    if (this.#state === 'running') action();
    else if (this.#state === 'paused') this.#backlog.push(action);
  }

  onDeath(listener: () => void): void {
    this.#onDeath.push(listener);
  }

  die(): void {
    if (this.#state === 'dead') return;
    this.#state = 'dead';
    this.#backlog = [];
    for (const listener of this.#onDeath.splice(0)) listener();
  }

  /** Like SIGSTOP. */
  pause(): void {
    if (this.#state === 'running') this.#state = 'paused';
  }

  /** Like SIGCONT: runs everything that waited, in order. */
  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'running';
    for (const action of this.#backlog.splice(0)) this.#time.after(0, () => this.run(action));
  }

  #after(ms: number, callback: () => void): Cancel {
    if (this.#state === 'dead') return () => undefined;
    let cancelled = false;
    const cancel = this.#time.after(ms, () =>
      this.run(() => {
        // It may have been cancelled while the process was paused.
        if (!cancelled) callback();
      }),
    );
    return () => {
      cancelled = true;
      cancel();
    };
  }
}
