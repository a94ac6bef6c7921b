// Posts requests to `<base_url>/agent-request` of HTTP agents, and relays their responses. The API processes share one
// queue of such requests, and consume it once they know of an HTTP agent that serves requests. A request is posted at
// most once. The queue also gets the requests that an agent failed to claim, which are declined here, and
// such broadcasts, which are offered again.
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import { inputCheckOf } from '../../app/manager/on-behalf/input-check.js';
import { onAbort } from '../../base/async/on-abort.js';
import { inBackground } from '../../base/async/service.js';
import { COPY_HEADER } from '../../base/bus/names.js';
import type { IncomingMessage, Subscription } from '../../base/bus/port.js';
import {
  exchangeName,
  instanceOfPushKey,
  pushedRequestsTopology,
  pushQueue,
  requestKey,
  UNCLAIMED_MS,
} from '../../base/bus/topology.js';
import { Closed, TimedOut } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import { agentOf } from '../../base/instances.js';
import { readJson } from '../../base/json/parse.js';
import { type AddressRules, guardedLookup, urlProblem } from '../../base/net/addresses.js';
import { webhookHeaders } from '../../base/net/webhook-signature.js';
import { toClass } from '../../base/priority.js';
import type { Cancel } from '../../base/time/clock.js';
import { errorInText } from '../../base/wire/agent-events.js';
import { type Watch, watch } from '../../core/messaging/events/watch.js';
import { responseEvent } from '../../core/messaging/requests/contract.js';
import { isPushed, requestDelivery } from '../../core/messaging/requests/delivery.js';
import { BAD_RESPONSE, LOST } from '../../core/messaging/requests/reply.js';
import { RequestSlots, type Waiter } from '../../core/messaging/requests/slots.js';
import { termsIn } from '../../core/messaging/requests/terms.js';
import { copyOf } from '../../core/queue/deliver/copy.js';
import type { AgentRecord } from '../../core/registry/contract.js';
import {
  admit,
  busy,
  isBroadcastFor,
  type Outcome,
  type RelayedRequest,
  readRequest,
  requestFor,
  respondOrReport,
} from '../http-agents/request-relay.js';

const MAX_POSTS = 1000;
/** As for an SDK agent, the limit is the agent's capacity if that is greater. */
const MIN_POSTS_PER_AGENT = 16;
/** An unclaimed broadcast is offered for five minutes. */
const MAX_OFFERS = 300_000 / UNCLAIMED_MS;
const OFFERS_HEADER = 'x-muster-offers';
const MAX_TIMEOUT_MS = 3_600_000;
/** With these statuses, the agent has not started the action. */
const NOT_STARTED = new Set([401, 403, 404, 405, 429, 501, 503]);

const servesRequests = (agent: AgentRecord): boolean => agent.kind === 'http' && requestDelivery(agent) !== 'none';

const answer = responseEvent.pick({ status: true, result: true, untrusted: true }).extend({
  error: z.union([responseEvent.shape.error, errorInText]).optional(),
});

export class RequestPusher {
  readonly #instance: Instance;
  readonly #rules: AddressRules;
  readonly #watch: Watch;
  readonly #posts = new Set<Promise<void>>();
  /** By instance, while it has posts in progress. */
  readonly #slots = new Map<string, RequestSlots>();
  readonly #abandon = new AbortController();
  #unsubscribe: Cancel | undefined;
  #consumer: Subscription | undefined;
  #isNeeded: boolean | undefined;
  #isStopped = false;

  constructor(instance: Instance, rules: AddressRules) {
    this.#instance = instance;
    this.#rules = rules;
    this.#watch = watch('push requests', () => this.#consumeIfNeeded(), instance);
  }

  start(): void {
    if (this.#instance.config.MUSTER_TOPOLOGY === 'create') this.#watch.start();
  }

  /** Waits up to `ms` for the posts in progress, and then fails their requests. */
  async stop(ms: number): Promise<void> {
    this.#isStopped = true;
    await this.#detach();
    for (const slots of this.#slots.values()) slots.refuseRequests();
    const cancel = this.#instance.ports.clock.after(ms, () => {
      for (const slots of this.#slots.values()) slots.refuseBroadcasts();
      this.#abandon.abort(Closed('The API'));
    });
    while (this.#posts.size > 0) await Promise.all(this.#posts);
    cancel();
  }

  async #detach(): Promise<void> {
    this.#watch.stop();
    this.#unsubscribe?.();
    await this.#consumer?.cancel();
  }

  async #consumeIfNeeded(): Promise<void> {
    const { ports, config, emitter } = this.#instance;
    if (this.#consumer !== undefined) return;
    const recheck = (isNeeded: true | undefined): void => {
      this.#isNeeded ||= isNeeded;
      this.#watch.checkNow();
    };
    this.#unsubscribe ??= await ports.agents.onChange(
      (change) => {
        if ('agent' in change && servesRequests(change.agent)) recheck(true);
      },
      () => recheck(undefined),
    );
    if (this.#isNeeded === undefined && !this.#isStopped) {
      const found = (await ports.agents.all()).some(servesRequests);
      this.#isNeeded ||= found;
    }
    if (this.#isNeeded && !this.#isStopped) {
      await ports.bus.declare(pushedRequestsTopology(config.MUSTER_PREFIX));
      this.#consumer = await ports.bus.consume(pushQueue(config.MUSTER_PREFIX), { prefetch: 100 }, (delivery) => {
        delivery.ack();
        inBackground(emitter, 'push requests', this.#receive(delivery.message));
      });
    }
    if (this.#isStopped) await this.#detach();
  }

  async #receive(message: IncomingMessage): Promise<void> {
    const relayed = readRequest(this.#instance, message);
    if (relayed === undefined) return;
    const holder = instanceOfPushKey(message.routingKey);
    if (holder === undefined) {
      if (relayed.request.target_agent !== '*') return;
      const offering = (await this.#instance.agents()).byCapability(relayed.request.action);
      for (const agent of offering)
        if (isPushed(agent) && agent.status !== 'offline') this.#push(agent, relayed, message);
      return;
    }
    const id = agentOf(holder);
    const agent = await this.#instance.ports.agents.find(id, holder);
    const decline = (why: string): void => respondOrReport(this.#instance, id, relayed.reply_to, busy(id, why));
    // It is unknown whether an agent that has left would have run a broadcast.
    if (agent?.instance !== holder && message.replyTo === undefined) return;
    if (agent?.instance !== holder) decline('it has left');
    else if (!isPushed(agent) && relayed.request.target_agent === '*') await this.#offerAgain(agent, relayed, message);
    else if (isPushed(agent)) this.#push(agent, relayed, message);
    else decline(`it did not claim the request within ${UNCLAIMED_MS / 1000} s`);
  }

  /** The agent may be reconnecting. */
  async #offerAgain(agent: AgentRecord, { request }: RelayedRequest, message: IncomingMessage): Promise<void> {
    const { ports, config, losses } = this.#instance;
    if (!isBroadcastFor(agent, request)) return;
    const offers = Number(message.headers[OFFERS_HEADER] ?? 1);
    if (agent.status === 'offline' || !(offers < MAX_OFFERS))
      return losses.add({ kind: 'broadcast', name: request.action, reason: 'unclaimed', agent: agent.agent_id });
    const copy = copyOf({ message }, exchangeName(config.MUSTER_PREFIX, 'request'), requestKey(agent.instance));
    // The agent may have got it in a claim that it could not acknowledge.
    await ports.bus.publish({
      ...copy,
      headers: { ...copy.headers, [OFFERS_HEADER]: offers + 1, [COPY_HEADER]: ports.clock.now() },
    });
  }

  #push(agent: AgentRecord, relayed: RelayedRequest, message: IncomingMessage): void {
    const { agent_id: id, instance, capabilities, capacity } = agent;
    if (!admit(this.#instance, agent, relayed, inputCheckOf(capabilities))) return;
    const reply = (outcome: Outcome): void => respondOrReport(this.#instance, id, relayed.reply_to, outcome);
    const url = new URL(agent.base_url!);
    url.pathname = `${url.pathname.replace(/\/+$/, '')}/agent-request`;
    const refusal = this.#refusal(url);
    if (refusal !== undefined) {
      reply(busy(id, refusal));
      return;
    }
    const limit = Math.max(MIN_POSTS_PER_AGENT, capacity);
    const slots = this.#slots.getOrInsertComputed(instance, () => new RequestSlots(this.#instance.ports.clock, limit));
    const waiter: Waiter = {
      priority: toClass(relayed.request.priority),
      start: (release) => {
        const post = this.#post(agent, url, relayed).then((outcome) => {
          this.#posts.delete(post);
          reply(outcome);
          release();
          if (slots.isIdle) this.#slots.delete(instance);
        });
        this.#posts.add(post);
      },
      refuse: (why) =>
        reply(busy(id, why === 'full' ? `it is already handling ${limit} requests` : 'the API is stopping')),
    };
    if (relayed.request.target_agent === '*') slots.broadcast(waiter, message.body.length);
    else slots.request(waiter, termsIn(message.headers));
  }

  #refusal(url: URL): string | undefined {
    const problem = urlProblem(url.href, this.#rules);
    if (problem !== undefined) return `its base_url is not allowed: ${problem}`;
    return this.#posts.size >= MAX_POSTS ? `the API is already posting ${MAX_POSTS} requests` : undefined;
  }

  /** Never rejects. Nothing of a body that is not a response event reaches the caller, since any server may send it. */
  async #post(
    record: AgentRecord,
    url: URL,
    { request, traceparent, trace_extras, chain, tenant, payer }: RelayedRequest,
  ): Promise<Outcome> {
    const { ports, config } = this.#instance;
    const agent = record.agent_id;
    const event = requestFor(record, request);
    const body = Buffer.from(JSON.stringify(event));
    const headers = {
      ...webhookHeaders(config.MUSTER_CALLBACK_SECRET, ports.clock, event.event_id, body),
      traceparent,
      ...trace_extras,
      'muster-chain': chain,
      ...(tenant && { 'muster-tenant': tenant }),
      ...(payer && { 'muster-payer': payer }),
    };
    const timeoutMs = Math.min(request.timeout_seconds * 1000, MAX_TIMEOUT_MS);
    const cleanUps: Cancel[] = [];
    let isConnected = false;
    const failed = (code: string, why: string): Outcome => ({
      status: 'error',
      error: { code, message: `POST /agent-request of agent '${agent}' failed: ${why}` },
    });
    try {
      return await new Promise<Outcome>((resolve, reject) => {
        const send = url.protocol === 'https:' ? requestHttps : requestHttp;
        // A new connection each time: if a reused one breaks, it is unknown whether the agent got the request.
        const sent = send(url, { method: 'POST', headers, agent: false, lookup: guardedLookup(this.#rules) });
        const { code, message } = TimedOut(`Request '${request.action}'`, timeoutMs);
        cleanUps.push(
          () => sent.destroy(),
          onAbort(this.#abandon.signal, reject),
          ports.clock.after(timeoutMs, () => resolve({ status: 'timeout', error: { code, message } })),
        );
        sent.on('error', reject);
        sent.once('socket', (socket) =>
          socket.once(url.protocol === 'https:' ? 'secureConnect' : 'connect', () => {
            isConnected = true;
          }),
        );
        sent.once('response', (response) => {
          const status = response.statusCode ?? 0;
          if (NOT_STARTED.has(status)) return resolve(busy(agent, `POST /agent-request returned ${status}`));
          if (status < 200 || status > 299) return resolve(failed(BAD_RESPONSE, `it returned ${status}`));
          const chunks: Buffer[] = [];
          let bytes = 0;
          response.on('error', reject);
          response.on('data', (chunk: Buffer) => {
            bytes += chunk.length;
            if (bytes <= config.MUSTER_MAX_PAYLOAD) chunks.push(chunk);
            else resolve(failed('PAYLOAD_TOO_LARGE', `the response exceeds ${config.MUSTER_MAX_PAYLOAD} bytes`));
          });
          response.once('end', () => {
            const read = readJson(Buffer.concat(chunks));
            const outcome = answer.safeParse('value' in read ? read.value : undefined).data;
            resolve(outcome ?? failed(BAD_RESPONSE, 'the body is not an agent_response event'));
          });
        });
        sent.end(body);
      });
    } catch (error) {
      return isConnected
        ? failed(LOST, `${errorMessage(error)}. It may have done the work`)
        : busy(agent, `its base_url is unreachable: ${errorMessage(error)}`);
    } finally {
      for (const cleanUp of cleanUps) cleanUp();
    }
  }
}
