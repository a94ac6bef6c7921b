// Elects the one active subscriber of an ordered subscription. The queue cannot do it: a single active consumer is an
// argument of a quorum queue, and those never change.
//
// Invariant: a subscriber starts an event only during its lease, and keeps the lease while the handler runs.
import { type Loop, repeat } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';

/** How often a standby asks for the lease. */
const STANDBY_MS = 1000;
/** Long enough for every standby to ask. */
const STAND_BACK_MS = 3 * STANDBY_MS;

export interface Candidate {
  /** Whether it needs the lease. */
  wants(): boolean;
  /** Called after each request for the lease, with its result. */
  onTurn(isLeader: boolean): Promise<void>;
}

export class Leader {
  readonly #instance: CoreInstance;
  readonly #name: string;
  /** A process may subscribe twice. */
  readonly #id: string;
  readonly #candidate: Candidate;
  readonly #loop: Loop;
  /** Monotonic. */
  #until = Number.NEGATIVE_INFINITY;
  #standsBackUntil = Number.NEGATIVE_INFINITY;

  constructor(instance: CoreInstance, name: string, candidate: Candidate) {
    const { ports, emitter, config, id } = instance;
    this.#instance = instance;
    this.#name = name;
    this.#id = `${id}-${ports.names.name(6)}`;
    this.#candidate = candidate;
    const everyMs = Math.min(STANDBY_MS, config.MUSTER_LEASE_MS / 3);
    const options = { clock: ports.clock, emitter, everyMs, reportsOnce: true, stopWaits: true };
    this.#loop = repeat(`lease of subscription ${name}`, () => this.#turn(), options);
  }

  get isLeader(): boolean {
    return this.#isBefore(this.#until) && !this.#isBefore(this.#standsBackUntil);
  }

  #isBefore(time: number): boolean {
    return this.#instance.ports.clock.monotonic() < time;
  }

  /** Gives the lease up at its next renewal, and lets the standbys ask first. */
  standBack(): void {
    this.#standsBackUntil = this.#instance.ports.clock.monotonic() + STAND_BACK_MS;
  }

  start(): void {
    void this.#loop.start();
  }

  /** Lets a standby take over. Rejects with STORE_UNAVAILABLE, and the lease then expires. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    if (this.#isBefore(this.#until)) await this.#ask(0);
  }

  async #turn(): Promise<void> {
    const wants = this.#candidate.wants() && !this.#isBefore(this.#standsBackUntil);
    await this.#ask(wants ? this.#instance.config.MUSTER_LEASE_MS : 0);
    // Not awaited: a call to the broker can take longer than the lease.
    void this.#candidate.onTurn(this.isLeader);
  }

  async #ask(leaseMs: number): Promise<void> {
    const { subscriptions, clock } = this.#instance.ports;
    const asked = clock.monotonic();
    if (leaseMs === 0) this.#until = Number.NEGATIVE_INFINITY;
    const isGranted = await subscriptions.lead(this.#name, this.#id, leaseMs);
    this.#until = isGranted ? asked + leaseMs : Number.NEGATIVE_INFINITY;
  }
}
