// A process's private queue for requests, replies and broadcasts. The queue is transient: messages are not acked, and
// the broker deletes the queue when the connection closes.

import { Memoized } from '../../../base/async/memoized.js';
import { isBrokerDenial } from '../../../base/bus/amqp-errors.js';
import type { Bus, IncomingMessage, Subscription } from '../../../base/bus/port.js';
import {
  BROADCAST_KEY,
  baseTopology,
  exchangeName,
  instanceQueue,
  instanceTopology,
} from '../../../base/bus/topology.js';
import { MailboxRefused } from '../../../base/errors/denials.js';
import { Malformed } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import { agentOf } from '../../../base/instances.js';
import { readMessageBody } from '../../../base/json/body.js';
import { TOO_DEEP } from '../../../base/json/parse.js';
import type { Cancel } from '../../../base/time/clock.js';
import { validateQuickly } from '../../../base/validation/validate.js';
import { errorInText } from '../../../base/wire/agent-events.js';
import { translate } from '../../../base/wire/requests.js';
import { type IdentityRule, isAgentUser, maySendAs, senderProblem } from '../../access/identity.js';
import type { Emitter } from '../../emitter.js';
import {
  isUsualRequest,
  isUsualResponse,
  type RequestEvent,
  type ResponseEvent,
  requestEvent,
  responseEvent,
} from './contract.js';
import { REQUEST_PACK, unpackRequest } from './request-packs.js';
import { RESPONSE_PACK } from './response-packs.js';

const receivedResponse = responseEvent.extend({ error: responseEvent.shape.error.or(errorInText).optional() });

const readBody: typeof validateQuickly = (isUsual, schema, body, what) =>
  validateQuickly(isUsual, schema, isUsual(body) ? body : translate({}, schema, body), what);

export interface MailboxDeps {
  readonly bus: Bus;
  readonly prefix: string;
  /** The size to which a message may decompress. */
  readonly maxPayload: number;
  readonly instance: string;
  readonly emitter: Emitter;
  /** Whether requests and replies must name the user who sent them. */
  readonly identity: IdentityRule;
}

export interface MailHandlers {
  onRequest?(event: RequestEvent, message: IncomingMessage): void;
  onResponse?(event: ResponseEvent, message: IncomingMessage): void;
  onControl?(command: ControlCommand): void;
}

/** Commands that managers, the CLI and subscribers send to every process by `muster.broadcast`. */
export type ControlCommand =
  | { readonly type: 'control'; readonly command: 'events_wanted' }
  | { readonly type: 'control'; readonly command: 'drain' | 'undrain'; readonly agent: string }
  | FlushCommand
  | AckCommand;

/** Makes a manager end its head start, and respond once it has handled the published messages that it holds. */
export interface FlushRequest {
  readonly type: 'control';
  readonly command: 'flush';
  readonly id: string;
  readonly from: string;
  /** held: the head start continues. queues: the response also covers the queued messages, and those of other managers. */
  readonly reach?: 'held' | 'queues' | undefined;
}

type FlushCommand = FlushRequest | { readonly type: 'control'; readonly command: 'flushed'; readonly id: string };

export const ACK_OUTCOMES = ['done', 'failed', 'released', 'working'] as const;

/** Passes an HTTP agent's acknowledgement to the one API process that holds its events. */
export interface AckCommand {
  readonly type: 'control';
  readonly command: 'ack_events';
  readonly agent: string;
  readonly receipts: readonly string[];
  readonly outcome: (typeof ACK_OUTCOMES)[number];
}

/** The header of a reply that an API process sends for an HTTP agent, whose credentials it has checked. */
export const RELAYED = 'x-muster-relayed';

/**
 * Throws FORBIDDEN. Only agent users are checked, since clients and managers send requests under names that belong to
 * no agent.
 */
export function checkSource(rule: IdentityRule, prefix: string, source: string, user: string | undefined): void {
  if (user === undefined || rule === 'off' || !isAgentUser(prefix, user)) return;
  if (!maySendAs(prefix, user, source))
    throw Forbidden(`To ask as '${source}'`, `the message was sent by the user '${user}'`);
}

export class Mailbox {
  readonly #deps: MailboxDeps;
  readonly #handlers = new Set<MailHandlers>();
  readonly #opened = new Memoized(() => this.#open());
  #subscription: Subscription | undefined;

  constructor(deps: MailboxDeps) {
    this.#deps = deps;
  }

  add(handlers: MailHandlers): Cancel {
    this.#handlers.add(handlers);
    return () => void this.#handlers.delete(handlers);
  }

  /** Declares the exchanges and queues that all processes share. */
  declareShared(): Promise<void> {
    return this.#deps.bus.declare(baseTopology(this.#deps.prefix));
  }

  /** Resolves once messages can arrive. Further calls have no effect. */
  open(): Promise<void> {
    return this.#opened.get();
  }

  async #open(): Promise<void> {
    const { bus, prefix, instance } = this.#deps;
    await this.declareShared();
    await bus.declare(instanceTopology(prefix, instance)).catch((cause) => {
      throw isBrokerDenial(cause)
        ? MailboxRefused(agentOf(instance), instanceQueue(prefix, instance), { cause })
        : cause;
    });
    this.#subscription = await bus.consume(instanceQueue(prefix, instance), { prefetch: 0, noAck: true }, (delivery) =>
      this.#receive(delivery.message),
    );
  }

  /** Takes a message of KeptBroadcasts. The mailbox gets it too, and reports it if it is malformed. */
  receiveCopy(message: IncomingMessage): void {
    if (message.type !== 'control') this.#receive(message, true);
  }

  #receive(message: IncomingMessage, isCopy = false): void {
    const { routingKey, exchange } = message;
    // A broadcast from another exchange belongs to another installation on this virtual host: see BROADCAST_KEY.
    const isBroadcast = routingKey === '' || routingKey === BROADCAST_KEY;
    if (isBroadcast && exchange !== exchangeName(this.#deps.prefix, 'broadcast')) return;
    try {
      const body = this.#parse(message);
      // Other programs may name the type only in the body.
      const isResponse = !message.type && Object(body).event_type === 'agent_response';
      switch (isResponse ? 'agent_response' : message.type) {
        case 'agent_response':
          this.#receiveResponse(body, message);
          break;
        case RESPONSE_PACK:
          for (const response of [body].flat()) this.#receiveResponse(response, message);
          break;
        case 'control':
          for (const handlers of this.#handlers) handlers.onControl?.(body as ControlCommand);
          break;
        case REQUEST_PACK:
          if (!isCopy) for (const item of [body].flat()) this.#receivePacked(item, message);
          break;
        default:
          this.#receiveRequest(body, message, isCopy);
      }
    } catch (error) {
      if (!isCopy) this.#reportMalformed(error);
    }
  }

  /** Throws MALFORMED. */
  #parse(message: IncomingMessage): unknown {
    // Only Muster writes packs, and one value must not fail the others in its pack.
    const isPack = message.type === REQUEST_PACK || message.type === RESPONSE_PACK;
    const read = isPack ? undefined : readMessageBody(message, this.#deps.maxPayload);
    if (read !== undefined && 'value' in read) return read.value;
    // The result of a request has no limit of nesting.
    if (read === undefined || read.problem.endsWith(TOO_DEEP)) return JSON.parse(message.body.toString());
    throw Malformed('The message', read.problem);
  }

  #receiveRequest(body: unknown, message: IncomingMessage, isCopy = false): void {
    const request = readBody(isUsualRequest, requestEvent, body, 'The request');
    checkSource(this.#deps.identity, this.#deps.prefix, request.source_agent, message.userId);
    if (isCopy && request.target_agent !== '*') return;
    for (const handlers of this.#handlers) handlers.onRequest?.(request, message);
  }

  /** Never throws, so that an invalid request does not affect the others in its pack. */
  #receivePacked(item: unknown, pack: IncomingMessage): void {
    try {
      this.#receiveRequest(...unpackRequest(item, pack));
    } catch (error) {
      this.#reportMalformed(error);
    }
  }

  /** Never throws, so that an invalid response does not affect the others in its pack. */
  #receiveResponse(body: unknown, message: IncomingMessage): void {
    try {
      const response = readBody(isUsualResponse, receivedResponse, body, 'The response');
      this.#checkReply(response.source_agent, message);
      for (const handlers of this.#handlers) handlers.onResponse?.(response, message);
    } catch (error) {
      this.#reportMalformed(error);
    }
  }

  /** Transient messages have no dead-letter queue. The sender times out, and this event informs the operator. */
  #reportMalformed(error: unknown): void {
    this.#deps.emitter.emit('message.malformed', { queue: 'instance', problem: errorMessage(error) });
  }

  #checkReply(agent: string, { userId: user, headers }: IncomingMessage): void {
    // Besides agents, only managers and operators may send replies, and both may act for any HTTP agent.
    if (headers[RELAYED] === true && user !== undefined && !isAgentUser(this.#deps.prefix, user)) return;
    const why = senderProblem(this.#deps.identity, this.#deps.prefix, agent, user);
    if (why !== undefined) throw Forbidden(`To answer as agent '${agent}'`, why);
  }

  async close(): Promise<void> {
    await this.#subscription?.cancel();
  }
}
