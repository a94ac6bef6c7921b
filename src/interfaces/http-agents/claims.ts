// The claims of HTTP agents. Each claim is a long poll (poll.ts) in which this process claims tasks for the agent. A
// claim first returns the tasks that the agent holds without knowing it, because the response to an earlier claim was
// lost.

import type { Instance } from '../../app/instance.js';
import { deliverable, type HttpTask } from '../../app/manager/on-behalf/claimed-task.js';
import { type InputCheck, inputCheckOf } from '../../app/manager/on-behalf/input-check.js';
import { deferred } from '../../base/async/deferred.js';
import { reportFailure } from '../../base/async/service.js';
import { InvalidInput, TopologyMissing } from '../../base/errors/errors.js';
import { Forbidden, Overloaded } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { agentOf } from '../../base/instances.js';
import { forbiddenCapability } from '../../core/access/rules.js';
import { neededCapabilities } from '../../core/policies/locks/lock-needs.js';
import { heldTask } from '../../core/queue/attempt/claim.js';
import { handBack } from '../../core/queue/attempt/settle.js';
import { ClaimReplaced } from '../../core/queue/task/errors.js';
import { type AgentRecord, isReplica } from '../../core/registry/contract.js';
import { AgentNotFound, AgentReplaced } from '../../core/registry/errors.js';
import { restoreAgentQueues } from '../../core/worker/intake/agent-queues.js';
import { RoundRobin, sourcesOf } from '../../core/worker/intake/round-robin.js';
import { HttpPoll, type HttpPollDeps, type PollOutcome } from './poll.js';
import { SharedConsumers } from './shared-consumers.js';

export interface ClaimRequest {
  /** The instance id from the agent's registration. Not checked if absent. */
  readonly instance?: string | undefined;
  /**
   * Claim only tasks of these capabilities. Default: all that the agent offers. Tasks addressed to this agent are
   * always included.
   */
  readonly capabilities?: readonly string[] | undefined;
  /** Suspended tasks of the agent. The capabilities that they need are claimed too, besides `capabilities`. */
  readonly neededBy?: readonly string[] | undefined;
  /** The capabilities that the caller's credentials allow. Default: all. */
  readonly bound?: readonly string[] | undefined;
  /** 0: claims nothing, and releases the tasks that the agent holds but does not list in `holding`. */
  readonly max: number;
  /** With `max: 0`: the agent is stopping, and must get no more tasks. */
  readonly stopping?: boolean | undefined;
  /** Whether this process validates inputs. Default: true. */
  readonly validatesInput?: boolean;
  readonly waitMs: number;
  /**
   * The ids of all tasks that the agent is working on. Any other task that it holds was claimed by a call whose
   * response was lost, and is returned again with the same token. An agent can therefore have only one open claim: a
   * second claim ends the first.
   */
  readonly holding: readonly string[];
}

/** The maximum number of agents whose round-robin position over classes and capabilities is cached. */
const MAX_TURNS = 10_000;
/** Each poll needs a channel for its agent's inbox, so this bounds the channels and connections of the process. */
const MAX_POLLS = 1000;

interface OpenClaim {
  readonly replace: () => void;
  readonly ended: Promise<void>;
}

export class HttpClaims {
  readonly #instance: Instance;
  readonly #leaseMs: number;
  readonly #turns = new Map<string, RoundRobin>();
  readonly #consumers: SharedConsumers;
  /** The newest claim of each agent. An agent that opens many claims counts only once towards the limit. */
  readonly #open = new Map<string, OpenClaim>();

  constructor(instance: Instance, leaseMs: number) {
    this.#instance = instance;
    this.#leaseMs = leaseMs;
    this.#consumers = new SharedConsumers({
      queues: instance.taskQueues,
      clock: instance.ports.clock,
      emitter: instance.emitter,
    });
  }

  /**
   * Claims at most `max` tasks. Returns no tasks if the wait times out or the signal aborts. Rejects with
   * INVALID_INPUT, AGENT_NOT_FOUND, CLAIM_REPLACED, TOPOLOGY_MISSING, BROKER_UNAVAILABLE or OVERLOADED.
   */
  async claim(record: AgentRecord, request: ClaimRequest, signal: AbortSignal): Promise<readonly HttpTask[]> {
    const { agent_id: agentId, instance: holder, kind } = record;
    if (kind !== 'http')
      throw InvalidInput('The claim', `'${agentId}' registered over RabbitMQ and must consume its tasks from RabbitMQ`);
    const offered = record.capabilities.map(({ name }) => name);
    const foreign = request.capabilities?.find((name) => !offered.includes(name));
    if (foreign !== undefined) throw InvalidInput('The claim', `agent '${agentId}' does not offer '${foreign}'`);
    // The agent may have registered with different credentials than those of this claim.
    const why = forbiddenCapability(request.bound, request.capabilities ?? offered);
    if (why !== undefined)
      throw Forbidden('The claim', `${why}; list only allowed capabilities in 'capabilities', or register only those`);
    const needed = await neededCapabilities(this.#instance.ports, request.neededBy ?? []);
    const isWanted = (name: string): boolean =>
      request.capabilities?.includes(name) !== false ||
      (needed.has(name) && forbiddenCapability(request.bound, [name]) === undefined);
    const excluded = offered.filter((name) => !isWanted(name));
    const prefix = this.#instance.config.MUSTER_PREFIX;
    const replaced = new AbortController();
    const leave = await this.#enter(agentId, () => replaced.abort());
    try {
      await this.#instance.breakers.start();
      if (request.max === 0) {
        if (request.stopping) await this.#instance.ports.agents.setDraining(agentId, true, holder);
        await this.giveBack(holder, await this.#unknownTasks(holder, request.holding));
        return [];
      }
      const checkInput = request.validatesInput === false ? undefined : inputCheckOf(record.capabilities);
      const unknown = await this.#unknownTasks(holder, request.holding, request.max, checkInput);
      // A replica also takes the tasks that are addressed to its agent.
      const shared = isReplica(record) ? sourcesOf(prefix, agentOf(holder), []) : [];
      const sources = [...shared, ...sourcesOf(prefix, agentId, offered)];
      const deps: HttpPollDeps = {
        agentId,
        holder,
        sources,
        isReplica: isReplica(record),
        offered,
        excluded,
        signal,
        leaseMs: this.#leaseMs,
        replaced: replaced.signal,
        consumers: this.#consumers,
        checkInput,
        release: record.release,
        capabilities: record.capabilities,
        turns: this.#turnsOf(`${holder} ${offered}`, () => new RoundRobin(sources)),
        holding: request.holding,
        max: request.max,
        draining: record.draining,
        waitMs: request.waitMs,
      };
      const { outcome, claimed } =
        unknown.length > 0 && !replaced.signal.aborted
          ? { outcome: 'done' as const, claimed: unknown }
          : await this.#poll(deps);
      // Another process may have registered as this agent during the claim. The caller must not get the tasks then.
      const isLost = claimed.length > 0 && (await this.#instance.ports.agents.beat(holder, this.#leaseMs)) === 'lost';
      const ended = isLost ? 'lost' : outcome;
      if (ended === 'lost') await this.giveBack(holder, claimed);
      // If a newer claim replaced this one, the agent keeps the tasks: the newer claim returns them as unknown tasks.
      if (ended !== 'done') throw await this.#errorOf(agentOf(holder), request, ended);
      if (!signal.aborted) return claimed;
      await this.giveBack(holder, claimed);
      return [];
    } finally {
      leave();
    }
  }

  /**
   * Ends the agent's previous claim and waits for it, since both claims would return the same tasks. Throws OVERLOADED.
   */
  async #enter(agentId: string, replace: () => void): Promise<() => void> {
    const before = this.#open.get(agentId);
    if (before === undefined && this.#open.size >= MAX_POLLS) throw Overloaded('claims', MAX_POLLS);
    const { promise: ended, resolve: leave } = deferred();
    const own = { replace, ended };
    this.#open.set(agentId, own);
    before?.replace();
    await before?.ended;
    return () => {
      if (this.#open.get(agentId) === own) this.#open.delete(agentId);
      leave();
    };
  }

  async #poll(deps: HttpPollDeps): Promise<{ readonly outcome: PollOutcome; readonly claimed: readonly HttpTask[] }> {
    for (let isRestored = false; ; isRestored = true) {
      const poll = new HttpPoll(this.#instance, deps);
      try {
        return { outcome: await poll.run(), claimed: poll.claimed };
      } catch (error) {
        if (!(error instanceof MusterError) || error.code !== 'INVALID_CONFIG') throw error;
        if (isRestored) throw TopologyMissing(`a queue of agent '${deps.agentId}'`, { cause: error });
        // A queue was deleted after the agent registered.
        for (const id of new Set([deps.agentId, agentOf(deps.holder)]))
          await restoreAgentQueues(this.#instance, id, deps.offered);
      }
    }
  }

  async #errorOf(agentId: string, request: ClaimRequest, outcome: 'lost' | 'replaced'): Promise<MusterError> {
    const now = await this.#instance.ports.agents.find(agentId, request.instance);
    // An agent registers again after AGENT_NOT_FOUND, so two processes with the same id would replace each other
    // indefinitely.
    const isOther = request.instance !== undefined && now !== undefined && now.instance !== request.instance;
    if (isOther) return AgentReplaced(agentId);
    return outcome === 'lost' ? AgentNotFound(agentId) : ClaimReplaced(agentId);
  }

  /**
   * Requeues claimed tasks. The attempts do not count. If the store is unavailable, the agent keeps the tasks, and its
   * next claim returns them again.
   */
  async giveBack(holder: string, claimed: readonly HttpTask[]): Promise<void> {
    for (const { id, token } of claimed) {
      try {
        await handBack(this.#instance, { id, token, holder });
      } catch (error) {
        reportFailure(this.#instance.emitter, 'give back', error);
      }
    }
  }

  /** The tasks that the agent holds but did not list in `holding`. */
  async #unknownTasks(
    holder: string,
    holding: readonly string[],
    max?: number,
    check?: InputCheck,
  ): Promise<HttpTask[]> {
    const { tasks } = this.#instance.ports;
    const known = new Set(holding);
    const unknown = (await tasks.held(holder)).filter((id) => !known.has(id)).slice(0, max);
    const found = await Promise.all(unknown.map((id) => heldTask(tasks, id, holder)));
    const delivered = found.map((task) => task && deliverable(this.#instance, holder, task, check));
    return (await Promise.all(delivered)).filter((task) => task !== undefined);
  }

  /** Kept across polls. If every poll started with the highest priority class, the lowest class would starve. */
  #turnsOf(key: string, make: () => RoundRobin): RoundRobin {
    const turns = this.#turns.get(key) ?? make();
    this.#turns.delete(key);
    this.#turns.set(key, turns);
    if (this.#turns.size > MAX_TURNS) this.#turns.delete(this.#turns.keys().next().value!);
    return turns;
  }
}
