// The requests that an HTTP agent claims. They wait in a queue of the agent's instance, which any API process can poll.
// A request is delivered at most once: if the response to a claim is lost, its caller times out.

import type { Instance } from '../../app/instance.js';
import { inputCheckOf } from '../../app/manager/on-behalf/input-check.js';
import { claimedRequestsTopology, pushedRequestsTopology, requestQueue } from '../../base/bus/topology.js';
import { InvalidInput, TopologyMissing } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { forbiddenCapability } from '../../core/queue/access/rules.js';
import type { AgentCard, AgentRecord } from '../../core/queue/registry/contract.js';
import { requestDelivery } from '../../core/queue/requests/delivery.js';
import type { PollOptions, QueuePolls } from './queue-polls.js';
import { admit, keepReturnAddress, type RelayedRequest, readRequest, requestFor } from './request-relay.js';

export interface RequestClaim extends PollOptions {
  /** The capabilities that the caller's credentials allow. Default: all. */
  readonly bound?: readonly string[] | undefined;
  readonly validatesInput: boolean;
}

export class HttpRequests {
  readonly #instance: Instance;
  readonly #polls: QueuePolls;

  constructor(instance: Instance, polls: QueuePolls) {
    this.#instance = instance;
    this.#polls = polls;
  }

  /**
   * Declares the queue for the agent's requests, if it takes any. Where MUSTER_TOPOLOGY forbids that, the broker returns
   * them, and their callers try other agents. Rejects with INVALID_INPUT.
   */
  async declare(card: AgentCard, holder: string): Promise<void> {
    const { ports, config } = this.#instance;
    const delivery = requestDelivery(card);
    if (delivery === 'push' && card.base_url === undefined)
      throw InvalidInput('The agent card', "request_delivery: 'push' needs a base_url");
    if (delivery === 'none' || config.MUSTER_TOPOLOGY !== 'create') return;
    const prefix = config.MUSTER_PREFIX;
    await ports.bus.declare(pushedRequestsTopology(prefix), 'once');
    if (delivery === 'claim') await ports.bus.declare(claimedRequestsTopology(prefix, holder), 'once');
  }

  /** Waits for requests. Rejects with INVALID_INPUT, FORBIDDEN, OVERLOADED or TOPOLOGY_MISSING. */
  async claim(agent: AgentRecord, claim: RequestClaim): Promise<RelayedRequest[]> {
    const { agent_id: id, instance: holder, capabilities } = agent;
    const { ports, config } = this.#instance;
    if (agent.kind !== 'http' || requestDelivery(agent) !== 'claim')
      throw InvalidInput('The claim', `register agent '${id}' over HTTP with request_delivery: 'claim' first`);
    const why = forbiddenCapability(
      claim.bound,
      capabilities.map(({ name }) => name),
    );
    if (why !== undefined) throw Forbidden('The claim', `${why}; register only the allowed capabilities`);

    const take = () => this.#polls.take(id, requestQueue(config.MUSTER_PREFIX, holder), claim);
    // The queue expires if the agent makes no claim for a while.
    const batch = (await take()) ?? (await this.declare(agent, holder).then(take));
    if (batch === undefined) throw TopologyMissing(`the request queue of agent '${id}'`);
    for (const delivery of batch.deliveries) delivery.ack();
    batch.release();

    const requests = batch.deliveries.flatMap(({ message }) => readRequest(this.#instance, message) ?? []);
    if (requests.length === 0) return [];
    // The agent may have been drained during the wait. Requests do not depend on the store, so they survive its outage.
    const draining = await ports.agents.find(id, holder).then(
      (now) => now?.draining === true,
      () => agent.draining,
    );
    const check = claim.validatesInput ? inputCheckOf(capabilities) : undefined;
    const admitted = requests
      .filter((relayed) => admit(this.#instance, { ...agent, draining }, relayed, check))
      .map((relayed) => ({ ...relayed, request: requestFor(agent, relayed.request) }));
    await Promise.all(admitted.map((relayed) => keepReturnAddress(this.#instance, id, relayed)));
    return admitted;
  }
}
