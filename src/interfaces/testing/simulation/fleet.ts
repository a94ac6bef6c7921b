// Starts, stops and kills the processes of a simulation: real managers, agents and clients, each with simulated
// connections. A process that died or could not start is started again, as by a supervisor.
import { RunningAgent } from '../../../app/agent/agent.js';
import { Client } from '../../../app/client/client.js';
import { Instance, type Ports } from '../../../app/instance.js';
import { startManager } from '../../../app/manager/manager.js';
import type { Bus } from '../../../base/bus/port.js';
import { type Config, isolatedConfig } from '../../../base/process/config.js';
import { sleep } from '../../../base/time/clock.js';
import type { AgentOptions } from '../../../core/worker/agent-options.js';
import type { Offer } from '../../../core/worker/capability.js';
import { BusLink } from './bus-link.js';
import { SimulatedProcess } from './process.js';
import { Chance } from './seeded-random.js';
import { StoreLink } from './store-link.js';
import type { Latency } from './wire.js';
import type { SimulatedWorld } from './world.js';

/** Passed to `offers` of a simulated agent, for its handlers. */
export interface Self {
  readonly process: SimulatedProcess;
  /** Waits on virtual time. Any other timer would make the simulation slow and nondeterministic. */
  sleep(ms: number): Promise<void>;
  /** Kills the process. Never resolves. */
  crash(): Promise<never>;
}

export interface SimulatedAgent {
  /** The agent's id, by which faults name it. */
  readonly id: string;
  /** Called whenever its process starts. */
  readonly offers: (self: Self) => readonly Offer[];
  /** The options of agent(). */
  readonly options?: AgentOptions;
}

export interface Member {
  readonly name: string;
  readonly kind: 'manager' | 'agent' | 'client';
  process: SimulatedProcess;
  bus: Bus;
  busLink: BusLink;
  storeLink: StoreLink;
  /** Set once it has started. */
  client?: Client;
  stop?: () => Promise<void>;
}

/** When a machine is lost, RabbitMQ closes its connections after it missed heartbeats for this long. */
export const HEARTBEATS_MISSED_MS = 14_000;
const RESTART_MS = 1000;
/** How long a process takes to reconnect. */
const RECONNECT_MS = 300;

export interface FleetDeps {
  readonly world: SimulatedWorld;
  readonly seed: number;
  readonly managers: number;
  readonly agents: readonly SimulatedAgent[];
  readonly clients: number;
  readonly latency: Latency;
  /** Modifies the ports of processes, to test that the checker detects the resulting errors. */
  readonly tamper?: ((ports: Ports, member: Member) => Ports) | undefined;
}

export class Fleet {
  readonly members = new Map<string, Member>();
  readonly #deps: FleetDeps;
  readonly #config: Config;
  readonly #agents: ReadonlyMap<string, SimulatedAgent>;
  readonly #starts = new Map<string, number>();
  readonly #broken = new Set<Member>();
  readonly #gone = new Set<string>();
  #isBrokerDown = false;
  #suffixes = 0;
  #ended = false;

  constructor(deps: FleetDeps) {
    this.#deps = deps;
    this.#config = isolatedConfig({
      MUSTER_LOG_LEVEL: 'silent',
      MUSTER_PREFIX: 'sim',
    });
    this.#agents = new Map(deps.agents.map((agent, i) => [`agent-${i + 1}`, agent]));
  }

  get names(): string[] {
    const numbered = (kind: string, count: number) => Array.from({ length: count }, (_, i) => `${kind}-${i + 1}`);
    return [
      ...numbered('manager', this.#deps.managers),
      ...this.#agents.keys(),
      ...numbered('client', this.#deps.clients),
    ];
  }

  startAll(): void {
    for (const name of this.names) this.start(name);
  }

  /** Starts a process with this name, unless it is running. */
  start(name: string): void {
    if (this.#ended || this.members.get(name)?.process.isDead === false) return;
    const { world, seed, latency } = this.#deps;
    const incarnation = (this.#starts.get(name) ?? 0) + 1;
    this.#starts.set(name, incarnation);
    const chance = Chance.of(seed, `${name}#${incarnation}`);
    const newSuffix = (): string => (++this.#suffixes).toString(36).padStart(6, '0');
    const process = new SimulatedProcess(name, incarnation, world.time, chance, newSuffix);
    const bus = world.memory.broker.connect(String(process));
    const busLink = new BusLink(process, world, latency, bus);
    const storeLink = new StoreLink(process, world, latency);
    const kind = name.split('-')[0] as Member['kind'];
    const member: Member = { name, kind, process, bus, busLink, storeLink };
    this.members.set(name, member);
    busLink.onBroken = () => this.breakConnection(member);
    process.onDeath(() => {
      const close = (): void => {
        // It may have closed its connection before.
        if (bus.state !== 'closed') world.memory.broker.kill(bus);
      };
      if (process.isVanished) world.time.after(HEARTBEATS_MISSED_MS, close);
      else close();
    });
    if (this.#isBrokerDown) world.memory.broker.disconnect(bus);
    this.#begin(member).catch(() => {
      // It could not start because of other faults. Try again later.
      if (!process.isDead) this.kill(name, RESTART_MS);
    });
  }

  async #begin(member: Member): Promise<void> {
    const { process, kind, name } = member;
    const ports = this.#portsOf(member);
    if (kind === 'manager') {
      const manager = await startManager(ports, this.#config, 0, () => ports.close());
      member.stop = () => manager.stop();
    } else if (kind === 'client') {
      const instance = await Instance.open(ports, this.#config, 'client');
      member.client = new Client(instance, () => instance.close());
    } else {
      const agent = this.#agents.get(name)!;
      const instance = await Instance.open(ports, this.#config, agent.id);
      const offers = agent.offers(this.#selfOf(process)).map((offer) => this.#recorded(offer, process));
      const running = await RunningAgent.start(agent.id, offers, agent.options ?? {}, instance, () => ports.close());
      member.stop = () => running.stop();
    }
  }

  #portsOf(member: Member): Ports {
    const { process, busLink, storeLink } = member;
    const ports: Ports = {
      ...storeLink.stores,
      bus: busLink,
      feed: this.#deps.world.feed,
      clock: process.clock,
      random: () => process.chance.next(),
      names: process.names,
      observe: () => undefined,
      close: () => busLink.close(),
    };
    return this.#deps.tamper?.(ports, member) ?? ports;
  }

  #selfOf(process: SimulatedProcess): Self {
    return {
      process,
      sleep: (ms) => sleep(process.clock, ms),
      crash: () => {
        const { world } = this.#deps;
        world.record({ at: world.at, by: String(process), what: 'fault', text: `${process} crashes in a handler` });
        this.#die(process, RESTART_MS);
        return new Promise(() => undefined);
      },
    };
  }

  #recorded(offer: Offer, process: SimulatedProcess): Offer {
    const { world } = this.#deps;
    return {
      ...offer,
      invoke: (input, context) => {
        const { id: task, attempt, token } = context;
        world.record({ at: world.at, by: String(process), what: 'handled', task, attempt, token });
        return offer.invoke(input, context);
      },
    };
  }

  // ------------------------------------------------------------ faults

  kill(name: string, backAfterMs: number): void {
    this.#die(this.members.get(name)!.process, backAfterMs);
  }

  /** Loses the machine of the process, so that its connections are not closed. `backAfterMs` may be infinite. */
  vanish(name: string, backAfterMs: number): void {
    const { process } = this.members.get(name)!;
    process.isVanished = true;
    if (backAfterMs === Number.POSITIVE_INFINITY) this.#gone.add(name);
    this.#die(process, backAfterMs);
  }

  #die(process: SimulatedProcess, backAfterMs: number): void {
    if (process.isDead) return;
    process.die();
    if (this.#gone.has(process.name)) return;
    this.#deps.world.time.after(backAfterMs, () => this.start(process.name));
  }

  /** Whether the process was lost and is never started again. */
  isGone(name: string): boolean {
    return this.#gone.has(name);
  }

  /** Like SIGTERM: stops the process gracefully, then restarts it. */
  async restart(name: string): Promise<void> {
    const { process, stop } = this.members.get(name)!;
    if (stop === undefined || process.isDead) return;
    await stop().catch(() => undefined);
    this.#die(process, RESTART_MS);
  }

  /** The connection to the broker breaks, and comes back a moment later. */
  breakConnection(member: Member): void {
    const { world } = this.#deps;
    if (member.process.isDead || this.#broken.has(member)) return;
    this.#broken.add(member);
    world.time.after(0, () => this.disconnect(member));
    world.time.after(RECONNECT_MS, () => {
      this.#broken.delete(member);
      this.reconnect(member);
    });
  }

  disconnect(member: Member): void {
    if (!member.process.isDead) this.#deps.world.memory.broker.disconnect(member.bus);
  }

  /** Does nothing while the broker is unavailable. */
  reconnect(member: Member): void {
    if (member.process.isDead || member.bus.state === 'closed' || this.#isBrokerDown) return;
    this.#deps.world.memory.broker.reconnect(member.bus);
  }

  setBrokerDown(isDown: boolean): void {
    this.#isBrokerDown = isDown;
    for (const member of this.members.values()) {
      if (member.bus.state === 'closed') continue;
      if (isDown) this.disconnect(member);
      else this.#deps.world.time.after(member.process.chance.from(50, RECONNECT_MS), () => this.reconnect(member));
    }
  }

  /** Ends the simulation: all processes die, and none is started again. */
  end(): void {
    this.#ended = true;
    for (const { process } of this.members.values()) process.die();
    this.#deps.world.memory.broker.close();
  }
}
