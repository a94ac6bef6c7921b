// Runs a program on a simulated fleet in virtual time, and interrupts the agent that runs it.

import type { Client } from '../../../../src/app/client/client.js';
import type { Ports } from '../../../../src/app/instance.js';
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import type { StoredState } from '../../../../src/core/queue/task/rules/states.js';
import { isFinal } from '../../../../src/core/tasks/contract.js';
import { type Entry, isInternal } from '../../../../src/core/workflows/histories/history.js';
import { Progress } from '../../../../src/core/workflows/histories/progress/progress.js';
import { Fleet, type Self } from '../../../../src/interfaces/testing/simulation/fleet.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { NO_LATENCY } from '../../../../src/interfaces/testing/simulation/wire.js';
import { SimulatedWorld } from '../../../../src/interfaces/testing/simulation/world.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { withMethods } from '../../../support/embedded.js';
import { ownMessage } from './execute.js';
import { answer, type Process, programOffers, Recording, workerOffer } from './offers.js';
import { type Named, operationsOf, type Program } from './program.js';

export interface Fault {
  /**
   * crash: the agent is killed. restart: it is stopped, which hands the task back or suspends it. outage: the call of
   * the store fails, before or after it took effect. cancel: a caller cancels the task.
   */
  readonly kind: 'crash' | 'restart' | 'outage' | 'cancel';
  /** The number of a point (see `Simulated.points`), or a time. */
  readonly when: { readonly point: number } | { readonly at: number };
  /** For how long no agent runs the program afterwards. */
  readonly downMs?: number;
}

export interface Scenario {
  readonly program: Program;
  readonly faults: readonly Fault[];
  /** The task has a time limit, with which the engine suspends it sooner. */
  readonly suspendsEarly?: boolean;
  /**
   * What an operator does once, `afterMs` after the workflow has died. `restores`: the index of a step that has ended.
   */
  readonly operator?: { readonly afterMs: number; readonly restores?: number };
}

export interface Simulated {
  readonly recording: Recording;
  /** 'returns ...', 'throws ...' or 'cancelled'. undefined: the task has not ended. */
  readonly outcome: string | undefined;
  /** When the task was cancelled, or the simulation ended. */
  readonly until: number;
  /** Tasks that have not ended, or have died, other than those that should. */
  readonly leftovers: readonly string[];
  /** With times since the submission. */
  readonly history: readonly Entry[];
  /** Where the agent could be interrupted: before and after each call of a store that writes, and in user code. */
  readonly points: readonly string[];
}

export type Tamper = (ports: Ports) => Ports;

const AGENT = 'agent-1';
const START_MS = 100;
/** A program that has done nothing for this long while its agent was running waits for something that never comes. */
const IDLE_MS = 60_000;
const ASK_AGAIN_MS = 701;
const CHECK_MS = 250;
const WRITES = {
  workflows: ['write'],
  tasks: ['claim', 'submit', 'submitRun', 'observe', 'settle', 'once', 'forget', 'resetFailureCount'],
} as const;

export const simulate = (scenario: Scenario, tamper: Tamper = (ports) => ports): Promise<Simulated> =>
  new Simulation(scenario, tamper).run();

class Simulation {
  readonly #scenario: Scenario;
  readonly #recording = new Recording();
  readonly #world: SimulatedWorld;
  readonly #fleet: Fleet;
  readonly #points: string[] = [];
  readonly #stopping = new Set<object>();
  /** Not `isDead` of the process: the end of the simulation kills all. */
  readonly #struck = new Set<object>();
  readonly #errors: unknown[] = [];
  #id: string | undefined;
  #cancelledAt: number | undefined;
  #activeAt = 0;

  constructor(scenario: Scenario, tamper: Tamper) {
    const chance = new Chance(1);
    const subjects = () => ({ program: scenario.program, recording: this.#recording });
    const options = { concurrency: 100 };
    this.#scenario = scenario;
    this.#world = new SimulatedWorld(() => chance.next());
    this.#fleet = new Fleet({
      world: this.#world,
      seed: 1,
      managers: 1,
      clients: 1,
      latency: NO_LATENCY,
      agents: [
        { id: 'runner', options, offers: (self) => programOffers(subjects, this.#processOf(self)) },
        { id: 'worker', options, offers: (self) => [workerOffer(subjects, this.#processOf(self))] },
      ],
      tamper: (ports, { name, process }) => (name === AGENT ? this.#withPoints(tamper(ports), process) : ports),
    });
  }

  get #now(): number {
    return this.#world.at - START_MS;
  }

  get #client(): Client {
    return this.#fleet.members.get('client-1')!.client!;
  }

  async run(): Promise<Simulated> {
    const { program, faults, suspendsEarly, operator } = this.#scenario;
    const { time, server, data } = this.#world;
    this.#fleet.startAll();
    await this.#pass(START_MS);
    const options = { retry: { max_attempts: 20, base_ms: 100 }, ...(suspendsEarly && { timeoutMs: 3_600_000 }) };
    this.#inBackground(async () => {
      this.#id = (
        await this.#client.submit(program.runsAs, { subject: 0, ...(program.hasStamp && { stamp: {} }) }, options)
      ).id;
    });
    for (const operation of operationsOf(program.body))
      if ('at' in operation) time.after(operation.at!, () => this.#inBackground(() => this.#answer(operation)));
    for (const fault of faults) if ('at' in fault.when) time.after(fault.when.at, () => this.#strike(fault));
    const isOver = (): boolean =>
      !server.hasUnfinishedTask() &&
      this.#recording.work.every(({ endedAt, process }) => endedAt !== undefined || process.isDead);
    const finish = async (isDone: () => boolean): Promise<void> => {
      do await this.#pass(CHECK_MS);
      while (!isDone() && this.#now < this.#activeAt + IDLE_MS);
    };
    const isDead = (): boolean => this.#id !== undefined && data.task(this.#id).state === 'dead';
    await finish(() => isOver() || (operator !== undefined && isDead()));
    if (operator !== undefined && isDead()) {
      await this.#pass(operator.afterMs);
      this.#activeAt = Math.max(this.#activeAt, this.#now);
      this.#inBackground(() => this.#revive(operator.restores));
      await finish(isOver);
    }
    const result = await this.#result();
    this.#fleet.end();
    if (this.#errors.length > 0) throw this.#errors[0];
    return result;
  }

  async #revive(restores: number | undefined): Promise<void> {
    const { workflows, instance } = this.#client;
    const id = this.#id!;
    if (restores === undefined) return void (await (await DeadLetters.of(instance)).replay({ filter: { task: id } }));
    const progress = new Progress();
    for (const { text } of await this.#world.stores.workflows.log(id, 0, Number.POSITIVE_INFINITY))
      progress.add(JSON.parse(text));
    const steps = [...progress.steps.values()].filter(({ name, error }) => !isInternal(name) && error === undefined);
    await workflows.restoreCheckpoint(id, steps[restores % steps.length]?.name ?? 0);
  }

  async #result(): Promise<Simulated> {
    const { stores, data, time } = this.#world;
    const id = this.#id!;
    const until = this.#cancelledAt ?? this.#now;
    const task = (await this.#client.task(id))!;
    const ended = isFinal(task.status) ? await this.#client.outcome(id) : undefined;
    const outcomes: Record<string, string> = {
      completed: `returns ${ended?.output}`,
      dead: `throws ${ownMessage(ended?.error)}`,
      cancelled: 'cancelled',
    };
    const leftovers = [...data.tasks()]
      .filter(([other]) => other !== id && ended !== undefined)
      // A program may end without reading its events.
      .filter(([, { capability }]) => capability !== 'muster-inbox')
      .filter(
        ([, { state, capability }]) => !isFinal(state as StoredState) || (state === 'dead' && capability !== 'work'),
      )
      .map(([other, { state }]) => `${other} is ${state}`);
    const relative = (key: string, value: unknown) =>
      (key === 'at' || key === 'until') && typeof value === 'number' ? value - time.startedAt - START_MS : value;
    const log = await stores.workflows.log(id, 0, Number.POSITIVE_INFINITY);
    return {
      recording: this.#recording,
      outcome: outcomes[task.status],
      until,
      leftovers,
      history: log.map(({ text }) => JSON.parse(text, relative)),
      points: this.#points,
    };
  }

  async #pass(ms: number): Promise<void> {
    const until = this.#world.at + ms;
    // The engine continues through microtasks and ticks, which all run before an immediate.
    do await new Promise(setImmediate);
    while (this.#world.time.step(until));
  }

  #inBackground(action: () => Promise<unknown>): void {
    action().catch((error) => {
      if (error.code !== 'WORKFLOW_ENDED') this.#errors.push(error);
    });
  }

  async #answer(operation: Named): Promise<void> {
    const { name } = operation;
    const at = this.#now;
    if (!(await answer(this.#client, this.#id!, operation)))
      this.#world.time.after(ASK_AGAIN_MS, () => this.#inBackground(() => this.#answer(operation)));
    else if (operation.kind === 'receive') this.#recording.messages.push({ inbox: operation.inbox, name, at });
    else this.#recording.answered.set(name, at);
  }

  #processOf({ process, sleep }: Self): Process {
    const stopping = this.#stopping;
    const struck = this.#struck;
    return {
      get isDead() {
        return struck.has(process);
      },
      get isInterrupted() {
        return struck.has(process) || stopping.has(process);
      },
      now: () => this.#now,
      sleep,
      point: (label) => void (process.isDead || this.#point(label)),
    };
  }

  /** Returns whether the call of the store fails here. */
  #point(label: string): boolean {
    const point = this.#points.push(label) - 1;
    const faults = this.#scenario.faults.filter(({ when }) => 'point' in when && when.point === point);
    for (const fault of faults) this.#strike(fault);
    return faults.some(({ kind }) => kind === 'outage');
  }

  #strike({ kind, downMs = 0 }: Fault): void {
    const { process, stop } = this.#fleet.members.get(AGENT)!;
    const kill = (): void => {
      if (process.isDead) return;
      this.#struck.add(process);
      this.#activeAt = this.#now + downMs;
      this.#fleet.kill(AGENT, downMs);
    };
    if (kind === 'crash') kill();
    if (kind === 'restart' && stop !== undefined && !process.isDead) {
      this.#stopping.add(process);
      this.#inBackground(() => stop().then(kill));
    }
    if (kind === 'cancel')
      this.#inBackground(async () => {
        // The agent may begin before the caller has the id.
        const id = this.#id ?? [...this.#world.data.tasks().keys()][0]!;
        const at = this.#now;
        if ((await this.#client.cancel(id)).cancelled) this.#cancelledAt ??= at;
      });
  }

  #withPoints(ports: Ports, process: Self['process']): Ports {
    const wrap = <Store extends object>(store: Store, methods: readonly string[]): Store => {
      const wrapped = methods.map((method) => {
        const call = (Reflect.get(store, method) as (...args: unknown[]) => Promise<unknown>).bind(store);
        const reach = (label: string): Promise<never> | undefined => {
          const fails = !process.isDead && this.#point(label);
          if (process.isDead) return new Promise(() => undefined);
          return fails ? Promise.reject(StoreUnavailable('the test interrupted the call')) : undefined;
        };
        const withPoints = (...args: unknown[]): Promise<unknown> => {
          // Without a list of approvals it only reads.
          if (method === 'observe' && !Reflect.get(args[0] as object, 'approvals')) return call(...args);
          if (method === 'write') this.#activeAt = Math.max(this.#activeAt, this.#now);
          const label = method === 'write' ? `write(${entriesOf(args[1])})` : method;
          const interrupted = reach(`before ${label}`);
          if (interrupted !== undefined) return interrupted;
          return call(...args).then((result) => reach(`after ${label}`) ?? result);
        };
        return [method, withPoints];
      });
      return withMethods(store, Object.fromEntries(wrapped));
    };
    return { ...ports, workflows: wrap(ports.workflows, WRITES.workflows), tasks: wrap(ports.tasks, WRITES.tasks) };
  }
}

function entriesOf(change: unknown): string {
  const { entries = [] } = change as { entries?: string[] };
  return entries
    .map((text) => JSON.parse(text))
    .map(({ kind, name, step, names, steps }) => `${kind} ${name ?? step ?? names ?? steps}`)
    .join(', ');
}
