// Runs a simulation: real managers, agents and clients perform the operations of a plan on virtual time, under its
// faults. Then all faults end, submissions stop, and every accepted task must finish. The same plan always produces the
// same history.

import type { Client } from '../../../app/client/client.js';
import type { Ports } from '../../../app/instance.js';
import { nextTurn } from '../../../base/async/event-loop.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { APPROVAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { type Violation, violationsOf } from './check.js';
import { type Fault, isEverywhere } from './faults.js';
import { Fleet, type Member, type SimulatedAgent } from './fleet.js';
import type { History } from './history.js';
import { Nemesis } from './nemesis.js';
import { Chance } from './seeded-random.js';
import { drained } from './virtual-time.js';
import type { Latency } from './wire.js';
import { NO_LATENCY } from './wire.js';
import { SimulatedWorld } from './world.js';

/** An action of a client. */
export interface Operation {
  /** Its id in the history. The tasks that it submits have it as their root. */
  readonly id: string;
  /** ms since the simulation began. */
  readonly at: number;
  /** The number of the client, from 1. */
  readonly client: number;
  /** A description for people. */
  readonly text: string;
  /**
   * Performs the action, and resolves to the ids of the accepted tasks, which the client then waits for. `tasksOf`
   * returns the accepted tasks of an earlier operation.
   */
  readonly perform: (client: Client, tasksOf: (operation: string) => readonly string[]) => Promise<readonly string[]>;
  /** Smaller operations that can replace it, for shrink(). */
  readonly smaller?: () => readonly Operation[];
}

export interface SimulationPlan {
  /** Determines every random choice, so that a plan always has the same history. */
  readonly seed: number;
  /** The agents to start. */
  readonly agents: readonly SimulatedAgent[];
  /** What the clients do. */
  readonly operations: readonly Operation[];
  /** What goes wrong, and when. Default: nothing. */
  readonly faults?: readonly Fault[];
  /** Default 2. */
  readonly managers?: number;
  /** Default 1. */
  readonly clients?: number;
  /** How long messages take without any fault. Default: no time. */
  readonly latency?: Latency;
  /** When all faults end, in ms. Default: a second after the last operation and the beginning of the last fault. */
  readonly loadMs?: number;
  /** How long accepted tasks may then take to end. Default: 60 s. */
  readonly drainMs?: number;
}

/** Plants bugs, to test that the checker finds them. */
export interface Tampering {
  /** Edits the Lua scripts of the stores. `path` is that of a script in src/, without the extension. */
  readonly scripts?: (source: string, path: string) => string;
  /** Alters the ports of a process. */
  readonly ports?: (ports: Ports, member: Member) => Ports;
  /** Gets the servers before any process starts. */
  readonly watch?: (world: SimulatedWorld) => void;
}

export interface SimulationReport {
  /** The seed of the plan. */
  readonly seed: number;
  /** The broken guarantees. Empty if all of them held. */
  readonly violations: readonly Violation[];
  /** Everything that happened. */
  readonly history: History;
  /** The duration in virtual time, ms. */
  readonly tookMs: number;
}

/** How often to check whether everything has ended. */
const POLL_MS = 200;
/** After this many steps, real timers and signals are handled. */
const YIELD_EVERY_STEPS = 20_000;

/** Runs a plan, and reports broken guarantees in `violations`. Rejects only if the plan itself is invalid. */
export async function simulate(plan: SimulationPlan, tampering: Tampering = {}): Promise<SimulationReport> {
  // The rest runs inside a microtask, as drained() requires.
  await undefined;
  const { seed, agents, operations, faults = [], latency = NO_LATENCY } = plan;
  const clients = plan.clients ?? 1;
  const lost = operations.find(({ client }) => !(client >= 1 && client <= clients));
  if (lost !== undefined)
    throw InvalidInput('The plan', `operation '${lost.id}' is for client ${lost.client}, and there are ${clients}`);
  const chance = Chance.of(seed, 'world');
  const world = new SimulatedWorld(() => chance.next(), tampering.scripts);
  const fleet = new Fleet({
    world,
    seed,
    agents,
    latency,
    managers: plan.managers ?? 2,
    clients,
    tamper: tampering.ports,
  });
  const stray = faults.find((fault) => !isEverywhere(fault) && !fleet.names.includes(fault.who));
  if (stray !== undefined)
    throw InvalidInput(
      'The plan',
      `fault '${stray.do}' is for '${stray.who}', and there are ${fleet.names.join(', ')}`,
    );
  const nemesis = new Nemesis(world, fleet);
  const workload = new Workload(world, fleet);
  tampering.watch?.(world);
  fleet.startAll();
  nemesis.plan(faults);
  workload.plan(operations);

  const last = Math.max(0, ...operations.map(({ at }) => at), ...faults.map(({ at }) => at));
  const loadMs = plan.loadMs ?? last + 1000;
  await pass(world, loadMs);
  nemesis.heal();
  const endMs = loadMs + (plan.drainMs ?? 60_000);
  while (world.at < endMs) {
    await pass(world, Math.min(endMs, world.at + POLL_MS));
    workload.approveAll();
    await world.endSchedules();
    if (world.isOver(workload.waiting)) break;
  }
  const history = world.history(workload.waiting);
  fleet.end();
  return { seed, violations: violationsOf(history), history, tookMs: world.at };
}

async function pass(world: SimulatedWorld, until: number): Promise<void> {
  await drained();
  for (let steps = 1; world.time.step(until); steps++) {
    await drained();
    if (steps % YIELD_EVERY_STEPS === 0) await nextTurn();
  }
}

/** Performs the clients' operations, and waits for their tasks to finish. */
class Workload {
  readonly #world: SimulatedWorld;
  readonly #fleet: Fleet;
  readonly #accepted = new Map<string, readonly string[]>();
  readonly #waits = new Set<{ readonly member: Member; readonly id: string }>();
  readonly #approving = new Set<string>();

  constructor(world: SimulatedWorld, fleet: Fleet) {
    this.#world = world;
    this.#fleet = fleet;
  }

  plan(operations: readonly Operation[]): void {
    for (const operation of operations) this.#world.time.after(operation.at, () => this.#ask(operation));
  }

  /** What running clients still wait for. */
  get waiting(): string[] {
    return [...this.#waits]
      .filter(({ member }) => !member.process.isDead)
      .map(({ member, id }) => `${member.name} ${id}`);
  }

  #ask(operation: Operation): void {
    const member = this.#fleet.members.get(`client-${operation.client}`);
    member?.process.run(() => void this.#perform(operation, member));
  }

  async #perform(operation: Operation, member: Member): Promise<void> {
    const { id, text } = operation;
    // The client has not started yet.
    if (member.client === undefined) return;
    const by = String(member.process);
    this.#world.record({ at: this.#world.at, by, what: 'asked', operation: id, text });
    const client = member.client.onBehalfOf({ traceparent: this.#world.server.traceparentOf(id) });
    try {
      const tasks = await operation.perform(client, (other) => this.#accepted.get(other) ?? []);
      this.#world.record({ at: this.#world.at, by, what: 'answered', operation: id, tasks });
      if (tasks.length > 0) this.#accepted.set(id, tasks);
      const runs = new Set(tasks.filter((task) => task.includes('.')).map((task) => splitTaskId(task).run));
      for (const task of tasks) this.#wait(member, { task }, async () => (await client.outcome(task)).status);
      for (const run of runs) this.#wait(member, { run }, async () => (await client.runOutcome(run)).status);
    } catch (error) {
      const code = String((error as { code?: unknown }).code ?? error);
      this.#world.record({ at: this.#world.at, by, what: 'answered', operation: id, code });
    }
  }

  #wait(member: Member, what: { task: string } | { run: string }, outcome: () => Promise<string>): void {
    const wait = { member, id: 'task' in what ? what.task : `run ${what.run}` };
    this.#waits.add(wait);
    const told = (status: string): void => {
      this.#waits.delete(wait);
      this.#world.record({ at: this.#world.at, by: String(member.process), what: 'told', ...what, status });
    };
    outcome().then(told, (error) => told(String((error as { code?: unknown }).code ?? error)));
  }

  /** Approves all tasks that wait for approval, so that they can end. */
  approveAll(): void {
    const client = this.#fleet.members.get('client-1')?.client;
    if (client === undefined) return;
    const { server, data } = this.#world;
    for (const id of server.tasksIn('blocked')) {
      if (!data.members(data.keys.open(id)).includes(APPROVAL) || this.#approving.has(id)) continue;
      this.#approving.add(id);
      const done = () => void this.#approving.delete(id);
      client.approve(id).then(done, done);
    }
  }
}
