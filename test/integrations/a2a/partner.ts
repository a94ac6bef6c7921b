/** An A2A agent on loopback, built from the official default request handler. Tests drive its tasks. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { AgentCard, Message, Task, TaskArtifactUpdateEvent, TaskStatusUpdateEvent } from '@a2a-js/sdk';
import { LegacyJsonRpcTransportHandler } from '@a2a-js/sdk/compat/v0_3/server';
import {
  AgentEvent,
  DefaultRequestHandler,
  type ExecutionEventBus,
  InMemoryTaskStore,
  JsonRpcTransportHandler,
  type RequestContext,
  ServerCallContext,
} from '@a2a-js/sdk/server';
import { eventually } from '../../support/eventually.js';

/** The handling of one message. */
export class Turn {
  readonly message: Message;
  readonly ended: Promise<void>;
  isCancelled = false;
  readonly #context: RequestContext;
  readonly #bus: ExecutionEventBus;
  #end = (): void => undefined;

  constructor(context: RequestContext, bus: ExecutionEventBus) {
    this.message = context.userMessage;
    this.#context = context;
    this.#bus = bus;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  get #ids() {
    return { taskId: this.#context.taskId, contextId: this.#context.contextId };
  }

  get input(): unknown {
    return this.message.parts[0]?.content?.value;
  }

  get metadata(): unknown {
    return this.#context.request.metadata;
  }

  begin(): this {
    const { taskId: id, contextId } = this.#ids;
    this.#bus.publish(AgentEvent.task(Task.fromJSON({ id, contextId, status: { state: 'TASK_STATE_WORKING' } })));
    return this;
  }

  reply(words: string): void {
    this.#bus.publish(AgentEvent.message(Message.fromJSON(saying(words))));
    this.#end();
  }

  artifact(parts: object[], append = false, artifactId = 'a'): this {
    const event = TaskArtifactUpdateEvent.fromJSON({ ...this.#ids, artifact: { artifactId, parts }, append });
    this.#bus.publish(AgentEvent.artifactUpdate(event));
    return this;
  }

  status(state: string, words?: string | object): this {
    const status = { state: `TASK_STATE_${state}`, message: words && saying(words) };
    this.#bus.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ ...this.#ids, status })));
    return this;
  }

  end(state = 'COMPLETED', words?: string | object): void {
    this.status(state, words);
    this.#end();
  }
}

/** `words`: a text, or a part. */
const saying = (words: string | object) => ({
  messageId: randomUUID(),
  role: 'ROLE_AGENT',
  parts: [typeof words === 'string' ? { text: words } : words],
});

export class Partner {
  readonly turns: Turn[] = [];
  readonly requests: { method: string; authorization: string | undefined; messageId: string | undefined }[] = [];
  onTurn = (turn: Turn): unknown => turn.begin();
  /** Returns a truthy value if it has responded. `method` is 'card' or that of JSON-RPC. */
  intercept: ((method: string, response: ServerResponse, body: string) => unknown) | undefined;
  card: Record<string, unknown> = {};
  url = '';
  readonly #server = createServer((request, response) => void this.#serve(request, response));
  #transport!: JsonRpcTransportHandler | LegacyJsonRpcTransportHandler;

  static async start(streaming = false): Promise<Partner> {
    const partner = new Partner();
    await once(partner.#server.listen(0, '127.0.0.1'), 'listening');
    partner.url = `http://127.0.0.1:${(partner.#server.address() as AddressInfo).port}`;
    partner.card = { name: 'partner', description: 'Translates.', capabilities: { streaming } };
    partner.serveAt(`${partner.url}/rpc`);
    partner.forget();
    return partner;
  }

  serveAt(url: string): void {
    this.card.supportedInterfaces = [{ url, protocolBinding: 'JSONRPC', protocolVersion: '1.0' }];
  }

  /** Serves only version 0.3, with a card of that version. */
  speakLegacy(): void {
    const { supportedInterfaces: _, ...card } = this.card;
    this.card = { ...card, url: `${this.url}/rpc`, protocolVersion: '0.3.0' };
    this.forget();
  }

  /** Loses its tasks, as in a restart. */
  forget(): void {
    const handler = new DefaultRequestHandler(AgentCard.fromJSON(this.card), new InMemoryTaskStore(), {
      execute: (context, bus) => {
        const turn = new Turn(context, bus);
        this.turns.push(turn);
        this.onTurn(turn);
        return turn.ended;
      },
      cancelTask: async (id) => {
        const turn = this.turns.findLast(({ message }) => message.taskId === id)!;
        turn.isCancelled = true;
        turn.end('CANCELED');
      },
    });
    this.#transport = new ('url' in this.card ? LegacyJsonRpcTransportHandler : JsonRpcTransportHandler)(handler);
  }

  /** Waits for a message, counted from 1. */
  async turn(number: number): Promise<Turn> {
    await eventually(
      () => this.turns.length,
      (count) => count >= number,
    );
    return this.turns[number - 1]!;
  }

  count(method: string): number {
    return this.requests.filter((request) => request.method === method).length;
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return;
    const { method = 'card', params } = JSON.parse(body || '{}');
    const { authorization } = request.headers;
    this.requests.push({ method, authorization, messageId: params?.message?.messageId });
    if (await this.intercept?.(method, response, body)) return;
    const context = new ServerCallContext({ requestedVersion: String(request.headers['a2a-version']) });
    const result = method === 'card' ? this.card : await this.#transport.handle(body, context);
    if (!(Symbol.asyncIterator in result)) return void response.end(JSON.stringify(result));
    response.setHeader('content-type', 'text/event-stream');
    try {
      for await (const event of result as AsyncIterable<unknown>) response.write(`data: ${JSON.stringify(event)}\n\n`);
    } catch (error) {
      const failure = { jsonrpc: '2.0', id: 1, error: JsonRpcTransportHandler.mapToJSONRPCError(error) };
      response.write(`data: ${JSON.stringify(failure)}\n\n`);
    }
    response.end();
  }
}
