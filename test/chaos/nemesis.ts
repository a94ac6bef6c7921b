// Injects the planned faults, verifies that they took effect, and measures the time to detection and to recovery.
import { setTimeout as delay } from 'node:timers/promises';
import type { World } from '../support/world.js';
import { type Fleet, type Member, stateOf } from './fleet.js';
import { remember } from './history.js';
import type { Fault } from './plan.js';
import type { Servers } from './servers.js';

export interface Injured {
  readonly kind: Fault['kind'];
  /** false: the fault had no target, and does not count. */
  readonly effective: boolean;
  /** Time until the fault was announced. */
  readonly detectedMs?: number;
  /**
   * From the end of the fault (a server's return, or the moment a member was hit) to the first work that shows
   * recovery.
   */
  readonly recoveredMs?: number;
}

const RECOVERY_MS = 60_000;

export class Nemesis {
  readonly #world: World;
  readonly #fleet: Fleet;
  readonly #servers: Servers;
  /** The current targets of faults. A server that is starting cannot be killed. */
  readonly #busy = new Set<string>();

  constructor(world: World, fleet: Fleet, servers: Servers) {
    this.#world = world;
    this.#fleet = fleet;
    this.#servers = servers;
  }

  async strike(fault: Fault): Promise<Injured> {
    const [subject, deed] = fault.kind.split('-') as [string, string];
    const isMember = subject === 'agent' || subject === 'manager';
    const member = isMember ? this.#fleet.of(subject, fault.target) : undefined;
    const key = member?.name ?? subject;
    if (this.#busy.has(key)) return { kind: fault.kind, effective: false };
    this.#busy.add(key);
    const pid = member?.process.pid;
    const instance = member === undefined ? undefined : this.#instanceOf(member.name);
    const at = Date.now();
    try {
      const { measured, ...injured } =
        member === undefined ? await this.#server(subject, deed, fault.ms) : await this.#member(member, deed, fault.ms);
      remember({
        what: 'fault',
        kind: fault.kind,
        at,
        until: Date.now(),
        ...(pid === undefined ? {} : { pid }),
        ...(instance === undefined ? {} : { instance }),
      });
      this.#busy.delete(key);
      return { kind: fault.kind, ...injured, ...(await measured) };
    } finally {
      this.#busy.delete(key);
    }
  }

  #instanceOf(agent: string): string | undefined {
    return this.#world.seen('agent.joined', { agent }).at(-1)?.instance;
  }

  async #member(member: Member, deed: string, ms: number) {
    const { process: victim, name, role } = member;
    if (stateOf(victim.pid) === undefined) return { effective: false };
    const held = role === 'agent' ? this.#heldBy(name) : [];
    const struck = Date.now();
    const measured = this.#afterMember(member, held, struck, deed);
    if (deed === 'pause') {
      victim.signal('SIGSTOP');
      await delay(20);
      const effective = stateOf(victim.pid) === 'T';
      await delay(ms);
      victim.signal('SIGCONT');
      return { effective, measured };
    }
    member.expected = true;
    if (deed === 'kill') await victim.kill();
    else await victim.stop();
    const effective = stateOf(victim.pid) === undefined;
    await delay(Math.min(ms, 1500));
    await this.#fleet.respawn(member);
    return { effective, measured };
  }

  /** Tasks that this agent has started and whose end has not been announced. */
  #heldBy(agent: string): string[] {
    const held = new Map<string, string>();
    for (const record of this.#world.events) {
      if (record.event === 'task.started') held.set(record.task, record.agent);
      else if (
        'task' in record &&
        record.task !== undefined &&
        /completed|dead|cancelled|retrying|rescued/.test(record.event)
      )
        held.delete(record.task);
    }
    return [...held].filter(([, by]) => by === agent).map(([task]) => task);
  }

  async #afterMember({ name, role }: Member, held: readonly string[], struck: number, deed: string) {
    const since = (at: string): boolean => Date.parse(at) >= struck;
    if (role === 'manager' || deed === 'restart') return this.#nextCompletion(struck);
    const detected = this.#until('agent.stale', ({ agent, at }) => agent === name && since(at), struck);
    // Each task either resumes elsewhere or ends, whichever comes first.
    const moved = held.map((task) =>
      this.#until(
        /^task\.(started|completed|dead|cancelled)$/,
        (record) => record.task === task && since(record.at) && record.agent !== name,
        struck,
      ),
    );
    const times = await Promise.all(moved);
    const known = times.filter((ms) => ms !== undefined);
    const detectedMs = deed === 'kill' ? await detected : undefined;
    return {
      ...(detectedMs === undefined ? {} : { detectedMs }),
      ...(known.length > 0 && known.length === times.length ? { recoveredMs: Math.max(...known) } : {}),
    };
  }

  async #nextCompletion(since: number): Promise<{ recoveredMs?: number }> {
    const recoveredMs = await this.#until('task.completed', ({ at }) => Date.parse(at) > since, since);
    return recoveredMs === undefined ? {} : { recoveredMs };
  }

  /** Time in ms from `since` to the next matching event, or undefined if none arrives. */
  async #until(
    event: string | RegExp,
    fits: (record: { at: string; task?: string; agent?: string }) => boolean,
    since: number,
  ): Promise<number | undefined> {
    const record = await this.#world.hear(
      (one) => (typeof event === 'string' ? one.event === event : event.test(one.event)) && fits(one as { at: string }),
      RECOVERY_MS,
    );
    return record === undefined ? undefined : Math.max(0, Date.parse(record.at) - since);
  }

  async #server(subject: string, deed: string, ms: number) {
    const { services, amqp, redis } = this.#servers;
    const isBroker = subject === 'broker';
    const pid = isBroker ? services.pids.rabbitmq : services.pids.redis;
    if (pid === undefined) return { effective: false };
    let effective = true;
    switch (deed) {
      case 'kill':
        await (isBroker ? services.broker!.kill() : services.redis!.kill());
        effective = stateOf(pid) === undefined;
        await delay(Math.min(ms, 2000));
        await (isBroker ? services.broker!.restart() : services.redis!.restart());
        break;
      case 'pause':
        (isBroker ? services.broker : services.redis)!.pause();
        await delay(20);
        effective = stateOf(pid) === 'T';
        await delay(ms);
        (isBroker ? services.broker : services.redis)!.resume();
        break;
      case 'cut': {
        const proxy = isBroker ? amqp : redis;
        const before = proxy.cuts;
        proxy.cut();
        effective = proxy.cuts > before;
        break;
      }
      case 'alarm':
        effective = await this.#servers.alarm(true);
        await delay(ms);
        await this.#servers.alarm(false);
        break;
      case 'rewind': {
        const rewound = await this.#servers.rewind(ms);
        effective = rewound !== undefined;
        if (rewound !== undefined) remember({ what: 'rewind', from: rewound.from, at: rewound.at });
      }
    }
    return { effective, measured: this.#nextCompletion(Date.now()) };
  }

  /** Resumes all stopped processes. */
  heal(): void {
    for (const { process } of this.#fleet.members) if (stateOf(process.pid) === 'T') process.signal('SIGCONT');
    this.#servers.services.broker!.resume();
    this.#servers.services.redis!.resume();
    this.#servers.amqp.heal();
    this.#servers.redis.heal();
  }
}
