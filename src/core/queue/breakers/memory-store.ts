// The BreakerStore in memory: applies rules.ts to a map. Stores that share a MemoryBreakerWorld behave like processes
// that share a Redis. Passes the same conformance tests as the Redis store.

import { notifyLater } from '../../../base/async/notify-later.js';
import { StoreUnavailable } from '../../../base/errors/errors.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { tenantOf } from './contract.js';
import {
  admission,
  capabilityOf,
  closedAsIdle,
  fails,
  fleetBreaker,
  heldOpen,
  inRelease,
  isFleetWide,
  majorityFails,
  opened,
  probed,
  probing,
  releasedBy,
  releaseOfBreaker,
} from './rules.js';
import type { BreakerAnswer, BreakerChange, BreakerReport, BreakerState, BreakerStore, ProbeAnswer } from './store.js';

const SLICES = 6;
const DAY_MS = 86_400_000;

interface Window {
  /** By the start of each slice, in ms. */
  readonly slices: Map<number, { succeeded: number; failed: number }>;
  readonly reporters: Map<string, { at: number; failing: boolean; outcomes: number }>;
}

/** The data that Redis would hold, shared by all stores of one test or simulation. */
export class MemoryBreakerWorld {
  readonly #notify = notifyLater();
  readonly states = new Map<string, BreakerState>();
  readonly windows = new Map<string, Window>();
  readonly listeners = new Set<(change: BreakerChange) => void>();
  readonly clock: Clock;
  /** If set, every call rejects with STORE_UNAVAILABLE and this message. */
  outage: string | undefined;
  #onAgent: (agent: string, capability: string, open: boolean) => void = () => undefined;
  #onFleetWide: () => void = () => undefined;
  /** The ids of the agents that offer a capability. */
  offering: (capability: string, release?: string) => readonly string[] = () => [];

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Listens to changes of agents' breakers, which are part of the agents' records. */
  onAgent(listener: (agent: string, capability: string, open: boolean) => void): void {
    this.#onAgent = listener;
  }

  /** Listens to changes of the breakers that the task store enforces. */
  onFleetWide(listener: () => void): void {
    this.#onFleetWide = listener;
  }

  /** Returns a function that restores the current state, to simulate a Redis rollback. */
  remember(): () => void {
    const states = structuredClone([...this.states]);
    const windows = structuredClone([...this.windows]);
    return () => {
      this.states.clear();
      this.windows.clear();
      for (const [name, state] of states) this.states.set(name, state);
      for (const [name, window] of windows) this.windows.set(name, window);
    };
  }

  isOpen(name: string): boolean {
    const state = this.states.get(name);
    return state !== undefined && state.state !== 'closed';
  }

  /** The capabilities of an agent whose breakers are open. */
  openOf(agent: string): string[] {
    const names = [...this.states.keys()].filter((name) => name.endsWith(`@${agent}`) && this.isOpen(name));
    return names.map((name) => name.slice(0, -agent.length - 1)).sort();
  }

  /** Whether the breaker is open and allows no probe yet. */
  isBlocking(name: string): boolean {
    return admission(this.states.get(name), this.clock.now()) === 'refuse';
  }

  write(name: string, state: BreakerState): void {
    const wasOpen = this.isOpen(name);
    this.states.set(name, state);
    this.windows.delete(name);
    if (isFleetWide(name)) this.#onFleetWide();
    const change = { name, now: this.clock.now(), state };
    for (const listener of this.listeners) this.#notify(() => listener(structuredClone(change)));
    const of = capabilityOf(name);
    if (of?.agent !== undefined && wasOpen !== this.isOpen(name))
      this.#onAgent(of.agent, of.capability, this.isOpen(name));
  }

  /** Adds a report to its window; returns whether that opens the breaker. */
  count({ name, succeeded, failed, rules, reporter, trip }: BreakerReport): boolean {
    const now = this.clock.now();
    const since = now - rules.windowMs;
    const window = this.windows.get(name) ?? { slices: new Map(), reporters: new Map() };
    this.windows.set(name, window);
    const width = Math.max(1, Math.floor(rules.windowMs / SLICES));
    const begin = now - (now % width);
    const slice = window.slices.get(begin) ?? { succeeded: 0, failed: 0 };
    window.slices.set(begin, { succeeded: slice.succeeded + succeeded, failed: slice.failed + failed });
    if (reporter !== undefined) {
      const { id, failing, outcomes } = reporter;
      window.reporters.set(id, { at: now, failing, outcomes });
    }
    for (const at of window.slices.keys()) if (at <= since) window.slices.delete(at);
    for (const [id, { at }] of window.reporters) if (at <= since) window.reporters.delete(id);
    if (!trip && failed === 0) return false;
    const total = { succeeded: 0, failed: 0 };
    for (const counts of window.slices.values()) {
      total.succeeded += counts.succeeded;
      total.failed += counts.failed;
    }
    return (
      (trip || fails(total, rules)) &&
      (reporter === undefined ||
        majorityFails(
          [...window.reporters.values(), ...this.#silentAgents(name, since)],
          since,
          this.offering((capabilityOf(name) ?? tenantOf(name))?.capability ?? '', releaseOfBreaker(name)).length,
          rules.volume,
        ))
    );
  }

  /** For a tenant's breaker: the agents that have reported on the capability, but no failure of the tenant. */
  #silentAgents(name: string, since: number) {
    const capability = tenantOf(name)?.capability;
    if (capability === undefined) return [];
    const ofTenant = this.windows.get(name)?.reporters;
    return [...(this.windows.get(inRelease(fleetBreaker(capability), releaseOfBreaker(name)))?.reporters ?? [])]
      .filter(([agent]) => (ofTenant?.get(agent)?.at ?? since) <= since)
      .map(([, { at }]) => ({ at, failing: false, outcomes: 0 }));
  }
}

export class MemoryBreakerStore implements BreakerStore {
  readonly #world: MemoryBreakerWorld;

  constructor(world: MemoryBreakerWorld) {
    this.#world = world;
  }

  #check(): void {
    if (this.#world.outage !== undefined) throw StoreUnavailable(this.#world.outage);
  }

  #answer(name: string, changed?: BreakerAnswer['changed']): BreakerAnswer {
    const state = this.#world.states.get(name);
    return {
      name,
      now: this.#world.clock.now(),
      ...(state === undefined ? {} : { state: structuredClone(state) }),
      changed,
    };
  }

  async report(reports: readonly BreakerReport[]): Promise<readonly BreakerAnswer[]> {
    this.#check();
    const world = this.#world;
    return reports.map((report) => {
      const { name, unless } = report;
      if (world.isOpen(name)) return this.#answer(name);
      if (!world.count(report) || (unless !== undefined && world.isOpen(unless))) return this.#answer(name);
      world.write(name, structuredClone(opened(world.states.get(name), world.clock.now(), report)));
      return this.#answer(name, 'open');
    });
  }

  async probe(name: string, holder: string, leaseMs: number): Promise<ProbeAnswer> {
    this.#check();
    const { outcome, state, changed } = probing(this.#world.states.get(name), this.#world.clock.now(), holder, leaseMs);
    if (outcome === 'granted') this.#world.write(name, state!);
    return { outcome, ...this.#answer(name, changed) };
  }

  async probed(...[name, holder, result, more]: Parameters<BreakerStore['probed']>): Promise<BreakerAnswer> {
    this.#check();
    const after = probed(this.#world.states.get(name), this.#world.clock.now(), holder, result, more);
    if (after !== undefined) this.#world.write(name, structuredClone(after.state));
    return this.#answer(name, after?.changed);
  }

  async open(...[name, order]: Parameters<BreakerStore['open']>): Promise<BreakerAnswer> {
    this.#check();
    const before = this.#world.states.get(name);
    this.#world.write(name, structuredClone(heldOpen(before, this.#world.clock.now(), order)));
    return this.#answer(name, before?.state === 'open' ? undefined : 'open');
  }

  async close(...[name, order]: Parameters<BreakerStore['close']>): Promise<BreakerAnswer> {
    this.#check();
    const after = releasedBy(this.#world.states.get(name), this.#world.clock.now(), order);
    if (after === undefined) return this.#answer(name);
    this.#world.write(name, after);
    return this.#answer(name, 'closed');
  }

  async list(): Promise<readonly BreakerChange[]> {
    this.#check();
    const now = this.#world.clock.now();
    for (const [name, state] of this.#world.states) {
      const idle = closedAsIdle(name, state, now, this.#world.offering);
      if (idle !== undefined) this.#world.write(name, idle);
      if (state.state === 'closed' && now - state.since >= DAY_MS) this.#world.states.delete(name);
    }
    return [...this.#world.states.keys()].sort().map((name) => this.#answer(name));
  }

  async onChange(listener: (change: BreakerChange) => void): Promise<Cancel> {
    const entry = (change: BreakerChange): void => listener(change);
    this.#world.listeners.add(entry);
    return () => {
      this.#world.listeners.delete(entry);
    };
  }
}
