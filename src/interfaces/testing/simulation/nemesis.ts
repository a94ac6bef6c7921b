// Injects the faults of a simulation. A fault with a duration ends when that elapses, or when all faults are healed.
import { type Fault, type FaultKind, faultText, isEverywhere } from './faults.js';
import type { Fleet, Member } from './fleet.js';
import { HEARTBEATS_MISSED_MS } from './fleet.js';
import type { SimulatedWorld } from './world.js';

type End = (() => void) | undefined;
interface Scene {
  readonly world: SimulatedWorld;
  readonly fleet: Fleet;
}

const ms = (fault: Fault): number => fault.ms ?? 0;
const share = (fault: Fault): number => fault.share ?? 1;

/** Begins a fault of each kind. Returns a function that ends it, if it has a duration. */
const injectors: { readonly [K in Exclude<FaultKind, 'rewind'>]: (scene: Scene, member: Member, fault: Fault) => End } =
  {
    kill: ({ fleet }, _, fault) => void fleet.kill(fault.who, ms(fault)),
    vanish: ({ fleet }, _, fault) => void fleet.vanish(fault.who, ms(fault)),
    gone: ({ fleet }, _, fault) => void fleet.vanish(fault.who, Number.POSITIVE_INFINITY),
    restart: ({ fleet }, _, fault) => void fleet.restart(fault.who),
    pause(scene, member, fault) {
      member.process.pause();
      return whileSilent(scene, member, fault, () => member.process.resume());
    },
    cut_broker: ({ fleet }, member) => void fleet.breakConnection(member),
    cut_store: (_, { storeLink }) => void storeLink.cut(),
    part_broker(scene, member, fault) {
      member.busLink.partition(fault.way ?? 'both');
      return whileSilent(scene, member, fault, () => member.busLink.heal());
    },
    part_store(_, { storeLink }, fault) {
      storeLink.partition(fault.way ?? 'both');
      return () => storeLink.heal();
    },
    lose_calls: (_, { storeLink }, fault) => set(storeLink.loss, 'calls', share(fault)),
    lose_answers: (_, { storeLink }, fault) => set(storeLink.loss, 'answers', share(fault)),
    lose_notices: (_, { storeLink }, fault) => set(storeLink.loss, 'notices', share(fault)),
    lose_publishes: (_, { busLink }, fault) => set(busLink.loss, 'publishes', share(fault)),
    lose_confirms: (_, { busLink }, fault) => set(busLink.loss, 'confirms', share(fault)),
    duplicate: (_, { busLink }, fault) => set(busLink.loss, 'copies', share(fault)),
    reorder(_, { busLink }, fault) {
      busLink.unordered = true;
      busLink.slow({ share: 0.5, mostMs: fault.mostMs ?? 100 });
      return () => {
        busLink.unordered = false;
        busLink.slow();
      };
    },
    slow(_, { busLink, storeLink }, fault) {
      for (const link of [busLink, storeLink]) link.slow({ share: 1, mostMs: fault.mostMs ?? 100 });
      return () => {
        for (const link of [busLink, storeLink]) link.slow();
      };
    },
    skew(_, { process }, fault) {
      process.skewMs += fault.byMs ?? 0;
      return undefined;
    },
    store_away({ world }) {
      world.isStoreDown = true;
      return () => {
        world.isStoreDown = false;
      };
    },
    broker_away({ fleet }) {
      fleet.setBrokerDown(true);
      return () => fleet.setBrokerDown(false);
    },
    alarm({ world }) {
      world.memory.broker.block();
      return () => world.memory.broker.unblock();
    },
  };

function set<Name extends string>(losses: Record<Name, number>, name: Name, to: number): End {
  losses[name] = to;
  return () => {
    losses[name] = 0;
  };
}

/** For faults in which a process sends nothing: after a while the broker closes its connection. */
function whileSilent({ world, fleet }: Scene, member: Member, fault: Fault, heal: () => void): End {
  let isOver = false;
  if (ms(fault) > HEARTBEATS_MISSED_MS) {
    world.time.after(HEARTBEATS_MISSED_MS, () => {
      if (!isOver) fleet.disconnect(member);
    });
  }
  return () => {
    isOver = true;
    heal();
    fleet.reconnect(member);
  };
}

export class Nemesis {
  readonly #scene: Scene;
  readonly #lasting = new Set<() => void>();

  constructor(world: SimulatedWorld, fleet: Fleet) {
    this.#scene = { world, fleet };
  }

  plan(faults: readonly Fault[]): void {
    const { time } = this.#scene.world;
    for (const fault of faults) {
      if (fault.do === 'rewind') this.#planRewind(fault);
      else time.after(fault.at, () => this.#inject(fault, fault.do as Exclude<FaultKind, 'rewind'>));
    }
  }

  /** Ends all faults, and starts dead processes. */
  heal(): void {
    const { fleet } = this.#scene;
    for (const end of [...this.#lasting]) end();
    for (const name of fleet.names) if (!fleet.isGone(name)) fleet.start(name);
  }

  /** Saves the state of the store at the time to which it will go back. */
  #planRewind(fault: Fault): void {
    const { world } = this.#scene;
    const byMs = Math.min(ms(fault), fault.at);
    world.time.after(fault.at - byMs, () => world.time.after(byMs, world.server.save()));
  }

  #inject(fault: Fault, kind: Exclude<FaultKind, 'rewind'>): void {
    const { world, fleet } = this.#scene;
    const member = fleet.members.get(isEverywhere(fault) ? fleet.names[0]! : fault.who);
    if (member === undefined || (member.process.isDead && !isEverywhere(fault))) return;
    world.record({ at: world.at, by: '', what: 'fault', text: faultText(fault) });
    const end = injectors[kind](this.#scene, member, fault);
    if (end === undefined) return;
    const once = (): void => {
      if (this.#lasting.delete(once)) end();
    };
    this.#lasting.add(once);
    world.time.after(ms(fault), once);
  }
}
