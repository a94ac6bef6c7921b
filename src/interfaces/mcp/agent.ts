// The agent that a language model acts as over MCP. It works like an HTTP agent: this process claims and settles its
// tasks.

import type { Client } from '../../app/client/client.js';
import type { HttpTask } from '../../app/manager/on-behalf/claimed-task.js';
import { inBackground, type Loop, repeat } from '../../base/async/service.js';
import { Turns } from '../../base/async/turns.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { newTraceparent } from '../../base/telemetry/tracing.js';
import type { Cancel } from '../../base/time/clock.js';
import { isoTime } from '../../base/time/clock.js';
import type { RunningWork } from '../../core/context/running-work.js';
import type { Handoff } from '../../core/ports/handoffs/contract.js';
import { LeaseLost } from '../../core/queue/task/errors.js';
import type { Origin } from '../../core/queue/task/origin.js';
import {
  isStricter,
  markOfResult,
  readBy,
  strictest,
  type Untrusted,
} from '../../core/queue/task/untrusted/contract.js';
import { waitForAgentQueues } from '../../core/worker/intake/agent-queues.js';
import { type HttpAgents, httpAgentsOf } from '../http-agents/agents.js';

/**
 * A model may forget a task while this process keeps renewing the lease, so a task fails if no call refers to it for
 * this long.
 */
const IDLE_TIMEOUT_MS = 1_800_000;

interface Held {
  readonly task: HttpTask;
  readonly instance: string;
  untrusted: Untrusted | undefined;
  cancel: Cancel;
}

export interface Claimed {
  readonly task: HttpTask;
  /** The results of the task's dependencies, by key. */
  readonly dependencies: Readonly<Record<string, unknown>>;
  /** The handoffs of the task, with the context from earlier agents. */
  readonly handoffs: readonly Handoff[];
  /** The time by which the task must be completed, or it fails. */
  readonly until: string;
}

export class McpAgent implements RunningWork {
  /** The agent's id, from AGENT_ID. */
  readonly id: string;
  readonly isOver = false;
  readonly #client: Client;
  readonly #agents: HttpAgents;
  readonly #beats: Loop;
  readonly #held = new Map<string, Held>();
  readonly #capabilities = new Set<string>();
  readonly #turns = new Turns();
  #instance: string | undefined;

  constructor(client: Client, id: string) {
    this.id = id;
    this.#client = client;
    this.#agents = httpAgentsOf(client.instance);
    const { ports, emitter, config } = client.instance;
    const everyMs = Math.ceil(config.MUSTER_HEARTBEAT_MS / 2);
    this.#beats = repeat('heartbeat', () => this.#beat(), {
      clock: ports.clock,
      emitter,
      everyMs,
      startsWithWait: true,
      reportsOnce: true,
    });
  }

  /** A client that acts as this agent, in a new trace. */
  client(): Client {
    return this.#client.onBehalfOf(this.origin());
  }

  /**
   * The model has all of its tasks in one context, and cannot be relied on to name the right `parent`. Its calls are
   * therefore untrusted while it holds any untrusted task.
   */
  get untrusted(): Untrusted | undefined {
    const marks = [...this.#held].map(([id, { task, untrusted }]) =>
      markOfResult({ id, untrusted: untrusted && readBy(task.capability, untrusted) }),
    );
    return strictest(marks);
  }

  /** With tasks of several tenants, only `parent` can say for whom the model acts. */
  get tenant(): string | undefined {
    const tenants = new Set([...this.#held.values()].map(({ task }) => task.tenant));
    return tenants.size === 1 ? [...tenants][0] : undefined;
  }

  get tasks(): readonly string[] {
    return [...this.#held.keys()];
  }

  origin(): Origin {
    return {
      traceparent: newTraceparent(this.#client.instance.ports.random, true),
      author: this.id,
      isAgent: true,
      untrusted: this.untrusted,
      tenant: this.tenant,
    };
  }

  /** Marks all tasks of the model before it gets untrusted data. Rejects with SUSPENDED if one of them is guarded. */
  async onUntrusted(mark: Untrusted): Promise<void> {
    for (const [id, held] of this.#held) {
      if (!isStricter(mark, held.untrusted)) continue;
      try {
        await this.#agents.markUntrusted(this.#attempt(id, held.task.token), mark);
        held.untrusted = mark;
      } catch (error) {
        if (error instanceof MusterError && ['SUSPENDED', 'LEASE_LOST'].includes(error.code)) this.#forget(id);
        throw error;
      }
    }
  }

  /**
   * Claims a task of one of the capabilities, waiting if necessary. undefined: no task arrived in time. Calls are
   * serialized, since models call tools concurrently and an agent can have only one open claim.
   */
  claim(capabilities: readonly string[], waitMs: number, signal: AbortSignal): Promise<Claimed | undefined> {
    const { clock } = this.#client.instance.ports;
    const until = clock.monotonic() + waitMs;
    return this.#turns.run(['claim'], () =>
      this.#claimNow(capabilities, Math.max(0, until - clock.monotonic()), signal),
    );
  }

  async #claimNow(capabilities: readonly string[], waitMs: number, signal: AbortSignal): Promise<Claimed | undefined> {
    await this.#register(capabilities);
    const claim = () =>
      this.#agents.claim(
        this.id,
        { instance: this.#instance, capabilities, max: 1, waitMs, holding: [...this.#held.keys()] },
        signal,
      );
    const { holder, tasks } = await claim().catch(async (error) => {
      if (!isUnregistered(error)) throw error;
      // The lease has expired, for example while this machine was asleep.
      this.#instance = undefined;
      await this.#register(capabilities);
      return claim();
    });
    const [task] = tasks;
    if (task === undefined) return undefined;
    const held = { task, instance: holder, untrusted: task.untrusted, cancel: () => undefined };
    this.#held.set(task.id, held);
    const until = this.#keep(held);
    try {
      const [dependencies, handoffs] = await Promise.all([
        this.#agents.dependencies(this.#attempt(task.id, task.token)),
        this.#client.handoffs.list(task.id),
      ]);
      // The call may have been cancelled or timed out meanwhile.
      signal.throwIfAborted();
      return { task, dependencies, handoffs, until };
    } catch (error) {
      // The model never learns of this task, so it would stay claimed for half an hour.
      this.#forget(task.id);
      await this.#agents.giveBack(holder, [task]);
      throw error;
    }
  }

  /** Records that the model is still working on the task. Resolves to the new time limit. */
  async progress(id: string, token: number, note: string): Promise<string> {
    await this.#agents.progress(this.#attempt(id, token), 0, note);
    const held = this.#held.get(id);
    if (held === undefined) throw LeaseLost(id);
    const { timeout_seconds: limit } = held.task;
    if (limit !== undefined) await this.#agents.extend(this.#attempt(id, token), limit * 1000);
    return this.#keep(held);
  }

  async complete(id: string, token: number, output: unknown): Promise<void> {
    await this.#agents.complete(this.#attempt(id, token), output);
    this.#forget(id);
  }

  async fail(id: string, token: number, message: string): Promise<void> {
    await this.#agents.fail(this.#attempt(id, token), { code: 'FAILED', message }, { retryable: true });
    this.#forget(id);
  }

  /** Hands back all tasks and leaves the registry. */
  async stop(): Promise<void> {
    await this.#beats.stop();
    const { ports, emitter } = this.#client.instance;
    for (const [id, { task, instance }] of this.#held) {
      this.#forget(id);
      await this.#agents.giveBack(instance, [task]);
    }
    const instance = this.#instance;
    if (instance === undefined || !(await ports.agents.leave(this.id, instance, 'stopped'))) return;
    emitter.emit('agent.left', { agent: this.id, instance, reason: 'stopped' });
  }

  /**
   * Joins the registry, so that other agents can see this agent, and its claimed questions are released when it leaves.
   */
  join(): Promise<void> {
    return this.#register([]);
  }

  /**
   * Adds capabilities to the agent's offer. Calls are serialized, since each registration without an instance id would
   * replace the previous one.
   */
  #register(capabilities: readonly string[]): Promise<void> {
    return this.#turns.run(['register'], async () => {
      if (this.#instance !== undefined && capabilities.every((name) => this.#capabilities.has(name))) return;
      for (const name of capabilities) this.#capabilities.add(name);
      const offered = [...this.#capabilities].map((name) => ({ name }));
      const card = { agent_id: this.id, agent_name: this.id, capabilities: offered, tags: ['mcp'] };
      const { instance } = await this.#agents.register(card, this.#instance);
      this.#instance = instance;
      this.#beats.start();
      await waitForAgentQueues(this.#client.instance, this.id, [...this.#capabilities], 'once');
    });
  }

  async #beat(): Promise<void> {
    const holding = [...this.#held.keys()];
    const lostAfterBeat = async () => {
      const { agent } = await this.#agents.beat(this.id, this.#instance);
      return { lost: (await this.#agents.news(agent, holding)).lost };
    };
    const beat = lostAfterBeat().catch((error) => {
      if (!isUnregistered(error)) throw error;
      // The lease has expired, and the tasks were reassigned. The next claim registers the agent again.
      this.#instance = undefined;
      void this.#beats.stop();
      return { lost: [...this.#held.keys()] };
    });
    for (const id of (await beat).lost) this.#forget(id);
  }

  #attempt(task: string, token: number) {
    return { agent: this.id, instance: this.#instance, task, token };
  }

  #forget(id: string): void {
    this.#held.get(id)?.cancel();
    this.#held.delete(id);
  }

  #keep(held: Held): string {
    const { task } = held;
    const { ports, emitter } = this.#client.instance;
    const { clock } = ports;
    held.cancel();
    held.cancel = clock.after(IDLE_TIMEOUT_MS, () => {
      const why = `The model did not complete the task within ${IDLE_TIMEOUT_MS / 60_000} minutes, or say that it goes on`;
      inBackground(emitter, `give up ${task.id}`, this.fail(task.id, task.token, why));
    });
    const { timeout_seconds: limit, deadline_at: deadline } = task;
    const end = clock.now() + Math.min(IDLE_TIMEOUT_MS, (limit ?? Infinity) * 1000);
    return isoTime(deadline === undefined ? end : Math.min(end, Date.parse(deadline)));
  }
}

const isUnregistered = (error: unknown): boolean => error instanceof MusterError && error.code === 'AGENT_NOT_FOUND';
