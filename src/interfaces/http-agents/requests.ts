// The requests that an HTTP agent claims. They wait in a queue of the agent's instance, which any API process can poll.
// A request is delivered at most once: if the response to a claim is lost, its caller times out. Nobody waits
// for a broadcast, so the agent can ask to get it again unless it acknowledges its receipt.

import type { Instance } from '../../app/instance.js';
import { inputCheckOf } from '../../app/manager/on-behalf/input-check.js';
import { COPY_HEADER } from '../../base/bus/names.js';
import { claimedRequestsTopology, pushedRequestsTopology, requestQueue } from '../../base/bus/topology.js';
import { InvalidInput, TopologyMissing } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { forbiddenCapability } from '../../core/access/rules.js';
import { requestDelivery } from '../../core/messaging/requests/delivery.js';
import type { AgentCard, AgentRecord } from '../../core/registry/contract.js';
import type { HeldDeliveries } from './held-deliveries.js';
import type { PollOptions, QueuePolls } from './queue-polls.js';
import {
  admit,
  isBroadcastFor,
  keepReturnAddress,
  type RelayedRequest,
  readRequest,
  requestFor,
} from './request-relay.js';

const BROADCAST_ACK_MS = 10_000;

export interface RequestClaim extends PollOptions {
  /** The capabilities that the caller's credentials allow. Default: all. */
  readonly bound?: readonly string[] | undefined;
  readonly validatesInput: boolean;
  readonly acksBroadcasts?: boolean;
}

export class HttpRequests {
  readonly #instance: Instance;
  readonly #polls: QueuePolls;
  readonly #held: HeldDeliveries;

  constructor(instance: Instance, polls: QueuePolls, held: HeldDeliveries) {
    this.#held = held;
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
    const arrived = batch.deliveries.map((delivery) => ({
      delivery,
      relayed: readRequest(this.#instance, delivery.message),
    }));
    const isHeld = ({ relayed }: (typeof arrived)[number]): boolean =>
      claim.acksBroadcasts === true && relayed !== undefined && isBroadcastFor(agent, relayed.request);
    let unsettled = arrived.filter(isHeld).length;
    if (unsettled === 0) batch.release();
    const onSettled = (): void => {
      if (--unsettled === 0) batch.release();
    };
    const requests = arrived.flatMap((one): RelayedRequest[] => {
      const { delivery, relayed } = one;
      if (!isHeld(one)) {
        delivery.ack();
        return relayed === undefined ? [] : [relayed];
      }
      const may_repeat = delivery.message.redelivered || COPY_HEADER in delivery.message.headers;
      return [
        {
          ...relayed!,
          may_repeat,
          receipt: this.#held.hold({ agent: id, delivery, ackMs: BROADCAST_ACK_MS, onSettled }),
        },
      ];
    });
    if (requests.length === 0) return [];
    // The agent may have been drained during the wait. Requests do not depend on the store, so they survive its outage.
    const draining = await ports.agents.find(id, holder).then(
      (now) => now?.draining === true,
      () => agent.draining,
    );
    const check = claim.validatesInput ? inputCheckOf(capabilities) : undefined;
    const refused = new Set(
      requests.filter((relayed) => !admit(this.#instance, { ...agent, draining }, relayed, check)),
    );
    const receipts = [...refused].flatMap(({ receipt }) => receipt ?? []);
    await this.#held.acknowledge({ agent: id, receipts, outcome: 'done' });
    const admitted = requests
      .filter((relayed) => !refused.has(relayed))
      .map((relayed) => ({ ...relayed, request: requestFor(agent, relayed.request) }));
    await Promise.all(admitted.map((relayed) => keepReturnAddress(this.#instance, id, relayed)));
    return admitted;
  }
}
