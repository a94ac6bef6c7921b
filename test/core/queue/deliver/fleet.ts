// One generated fleet. 'ann' is in trouble, 'bob' is healthy, and 'odd' may not run the tasks.

import type { Client } from '../../../../src/app/client/client.js';
import type { Priority } from '../../../../src/base/priority.js';
import { sleep } from '../../../../src/base/time/clock.js';
import type { Combination } from '../../../support/pairwise.js';
import { type Job, type Running, START, stall } from './agents.js';

export const DIMENSIONS = {
  entrance: ['submit', 'exchange', 'run'],
  routing: ['plain', 'assigned', 'least-connections', 'tags', 'release'],
  agent: ['SDK', 'HTTP', 'AMQP'],
  history: ['new', 'retried', 'woken', 'cached', 'dependent'],
  condition: ['full', 'draining', 'stalled', 'failing', 'restarting', 'paused'],
} as const;
export type Case = Combination<typeof DIMENSIONS>;

/** A bus-only agent has no release, only these SDK agents run workflows, and a message cannot join a run. */
export const isPossible = ({ entrance, routing, agent, history }: Case): boolean =>
  !(routing === 'release' && agent === 'AMQP') &&
  !(history === 'cached' && agent !== 'SDK') &&
  !(history === 'dependent' && entrance === 'exchange');

export interface Stage {
  readonly client: Client;
  /** A client for one agent. */
  connect(id: string): Promise<Client>;
  /** Only virtual time is judged: a busy machine can delay anything. */
  readonly isVirtual: boolean;
  run(story: Promise<void>): Promise<void>;
  close(): Promise<unknown>;
}

export interface Start {
  readonly agent: string;
  readonly name: string;
  readonly hasFailed: boolean;
}

const RETRY = { max_attempts: 20, base_ms: 100, cap_ms: 100 };
const MAX_WAIT_MS = 45_000;

export class Fleet {
  readonly stage: Stage;
  readonly given: Case;
  readonly starts: Start[] = [];
  /** Task ids by job name. */
  readonly ids = new Map<string, string>();
  readonly isWorkflow: boolean;
  fails: (agent: string, name: string) => boolean = () => false;
  readonly #running = new Map<string, Running>();
  readonly #held = new Map<string, { ended: Promise<boolean>; end(succeeds: boolean): void }>();

  constructor(stage: Stage, given: Case) {
    this.stage = stage;
    this.given = given;
    this.isWorkflow = given.agent === 'SDK' && (given.history === 'woken' || given.history === 'cached');
  }

  get client(): Client {
    return this.stage.client;
  }

  async start(id: string): Promise<void> {
    const { agent, routing } = this.given;
    const isFit = id !== 'odd';
    const member = {
      id,
      tags: isFit ? ['gpu'] : [],
      release: routing === 'release' ? (isFit ? 'right' : 'wrong') : undefined,
      isWorkflow: this.isWorkflow,
      work: async ({ name }: Job): Promise<boolean> => {
        const hasFailed = this.fails(id, name);
        this.starts.push({ agent: id, name, hasFailed });
        return this.#held.get(name)?.ended ?? (!hasFailed && this.pass(20).then(() => true));
      },
    };
    this.#running.set(id, await START[agent](await this.stage.connect(id), member));
  }

  async stop(id: string): Promise<void> {
    const running = this.#running.get(id);
    this.#running.delete(id);
    await running?.stop();
  }

  async stall(id: string): Promise<void> {
    const record = await this.client.instance.ports.agents.find(id);
    await this.stop(id);
    this.#running.set(id, await stall(await this.stage.connect(id), record!));
  }

  /** The next attempt of the job runs until end() is called. */
  hold(name: string): void {
    let end = (_: boolean): void => undefined;
    const ended = new Promise<boolean>((resolve) => {
      end = resolve;
    });
    this.#held.set(name, { ended, end });
  }

  end(name: string, succeeds = true): void {
    this.#held.get(name)?.end(succeeds);
    this.#held.delete(name);
  }

  /** Occupies the slot of 'ann'. */
  async block(name: string): Promise<void> {
    this.hold(name);
    await this.client.submit('job', { name }, { assignedTo: 'ann', priority: 'P0' });
    await this.started(name);
  }

  /** Sends a job through the entrance, with the routing. `parent`: a job for 'ann' that it depends on. */
  async send(job: Job, more: { priority?: Priority; isGated?: boolean; parent?: string } = {}): Promise<void> {
    const { client } = this;
    const { entrance, routing } = this.given;
    const { priority = 'P2', isGated, parent } = more;
    const assignedTo = routing === 'assigned' ? 'ann' : undefined;
    const shared = {
      priority,
      retry: RETRY,
      route: routing === 'least-connections' ? routing : undefined,
      requires: routing === 'tags' ? ['gpu'] : undefined,
    };
    const task = { ...shared, capability: 'job', parameters: job, constraints: { requires_approval: isGated } };
    if (entrance === 'submit') {
      const after = parent ? [await client.submit('job', { name: parent }, { assignedTo: 'ann' })] : undefined;
      const { id } = await client.submit('job', job, { ...shared, assignedTo, requiresApproval: isGated, after });
      this.ids.set(job.name, id);
    } else if (entrance === 'run') {
      const before = parent
        ? [{ key: 'parent', capability: 'job', parameters: { name: parent }, assigned_to: 'ann' }]
        : [];
      const own = { ...task, key: 'own', assigned_to: assignedTo, after: parent ? ['parent'] : [] };
      const { id } = await client.run({ tasks: [...before, own] });
      this.ids.set(job.name, `${id}.own`);
    } else {
      await client.instance.ports.bus.publish({
        exchange: `${client.instance.config.MUSTER_PREFIX}.${assignedTo ? 'agent' : 'task'}`,
        routingKey: assignedTo ?? `task.job.${priority.toLowerCase()}`,
        messageId: job.name,
        body: Buffer.from(JSON.stringify(task)),
      });
      this.ids.set(job.name, job.name);
    }
  }

  started(name: string): Promise<void> {
    return this.#until(`${name} starts`, async () => this.starts.some((start) => start.name === name));
  }

  reach(name: string, status: string): Promise<void> {
    const isThere = async () => (await this.client.task(this.ids.get(name)!))?.status === status;
    return this.#until(`${name} is ${status}`, isThere);
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadline = this.now + MAX_WAIT_MS;
    while (!(await holds())) {
      if (this.now > deadline) throw new Error(`Expected that ${what}. Starts: ${JSON.stringify(this.starts)}`);
      await this.pass(20);
    }
  }

  get now(): number {
    return this.client.instance.ports.clock.monotonic();
  }

  pass(ms: number): Promise<void> {
    return sleep(this.client.instance.ports.clock, ms);
  }

  async close(): Promise<void> {
    for (const name of this.#held.keys()) this.end(name);
    await Promise.all([...this.#running.keys()].map((id) => this.stop(id)));
  }
}
