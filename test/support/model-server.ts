/**
 * A scripted language model on loopback. It speaks OpenAI Chat Completions, OpenAI Responses and Anthropic Messages, streamed or not.
 *
 *   const server = await modelServer((call) => (call.toolResults.length ? 'Done' : { toolCalls: [{ name: 'search', input: {} }] }));
 *   server.next({ status: 429, headers: { 'retry-after': '1' } });
 *   const model = createOpenAI({ baseURL: server.url, apiKey: 'test' }).chat('gpt-4o');
 */
import { EventEmitter, once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { type Answer, PROTOCOLS, type Protocol, type Usage, type Wire } from './model-protocols.js';

export interface ModelCall {
  /** The position in `calls`. */
  readonly index: number;
  readonly protocol: Protocol;
  readonly model: string;
  readonly stream: boolean;
  /** The results of all tool calls in the conversation, in order, as text. */
  readonly toolResults: readonly string[];
  readonly headers: IncomingMessage['headers'];
  readonly body: Wire;
}

export interface Reply {
  /** A stream sends a string word by word, and an array piece by piece. */
  readonly text?: string | readonly string[];
  readonly reasoning?: string;
  /** The default id is unique on this server. An `input` that is a string is sent unchanged, so it can be invalid JSON. */
  readonly toolCalls?: readonly { readonly name: string; readonly input: unknown; readonly id?: string }[];
  /** The model declines with `text`, or reaches its output limit after `text`. */
  readonly ending?: 'refusal' | 'truncated';
  /** Default: 10 input and 5 output tokens. `null` omits the usage, as some compatible servers do. */
  readonly usage?: Partial<Usage> | null;
  /** Responds with an error, such as 429 or 529. */
  readonly status?: number;
  /** The error's type, such as 'insufficient_quota'. Default: the usual type for `status`. */
  readonly errorType?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Destroys the connection after this many pieces of text. Without streaming, it does so in the middle of the body. */
  readonly cutAfter?: number;
  /** Ends a stream with an error event of `errorType` after this many pieces of text. */
  readonly errorAfter?: number;
  /** Awaited before a stream sends each piece of text. */
  readonly beforePiece?: (index: number) => unknown;
}

/** A string is short for `{ text }`. A function may delay its reply, also for ever. */
export type Script = string | Reply | ((call: ModelCall) => string | Reply | Promise<string | Reply>);

export interface ModelServer {
  /** The base URL for `openai` and all providers of the AI SDK. It ends in /v1. */
  readonly url: string;
  /** The base URL for `@anthropic-ai/sdk`. */
  readonly origin: string;
  readonly calls: readonly ModelCall[];
  /** Answers the next calls with these scripts, one each. */
  next(...scripts: Script[]): void;
  /** Forgets the calls and the scripts of `next`, and answers all further calls with this script. */
  reset(script?: Script): void;
  /** Resolves with the `count`th call when it has arrived. */
  called(count: number): Promise<ModelCall>;
  /** Rejects if a script has thrown. */
  stop(): Promise<void>;
}

const ERROR_TYPES: Readonly<Record<number, string>> = {
  400: 'invalid_request_error',
  401: 'authentication_error',
  429: 'rate_limit_error',
  529: 'overloaded_error',
};
const DEFAULT_USAGE: Usage = { input: 10, output: 5, cacheRead: 0, cacheWrite: 0, reasoning: 0 };

export async function modelServer(initial: Script = 'Hello'): Promise<ModelServer> {
  const calls: ModelCall[] = [];
  const queued: Script[] = [];
  const faults: unknown[] = [];
  const arrivals = new EventEmitter().setMaxListeners(0);
  let standing = initial;
  let serial = 0;

  async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname } = new URL(request.url ?? '/', 'http://127.0.0.1');
    const protocol = (Object.keys(PROTOCOLS) as Protocol[]).find((name) => pathname.endsWith(PROTOCOLS[name].path));
    if (protocol === undefined) return void response.writeHead(404).end();
    const body = (await json(request)) as Wire;
    const call: ModelCall = {
      index: calls.length,
      protocol,
      model: body.model,
      stream: body.stream === true,
      toolResults: PROTOCOLS[protocol].toolResults(body),
      headers: request.headers,
      body,
    };
    calls.push(call);
    arrivals.emit('call');
    const script = queued.shift() ?? standing;
    const reply = typeof script === 'function' ? await script(call) : script;
    await respond(response, call, typeof reply === 'string' ? { text: reply } : reply, ++serial);
  }

  const server = createServer((request, response) => {
    handle(request, response).catch((error: unknown) => {
      // A client that is killed while it sends its request is no fault of the script.
      if (request.complete) faults.push(error);
      response.destroy();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  return {
    url: `${origin}/v1`,
    origin,
    calls,
    next: (...scripts) => void queued.push(...scripts),
    reset(script = initial) {
      calls.length = 0;
      queued.length = 0;
      standing = script;
    },
    async called(count) {
      while (calls.length < count) await once(arrivals, 'call');
      return calls[count - 1]!;
    },
    async stop() {
      server.closeAllConnections();
      await once(server.close(), 'close');
      if (faults.length > 0) throw faults[0];
    },
  };
}

function answerOf(call: ModelCall, reply: Reply, serial: number): Answer {
  const { text = [], toolCalls = [] } = reply;
  return {
    id: String(serial),
    model: call.model,
    pieces: typeof text === 'string' ? (text.match(/\S+\s*|\s+/g) ?? []) : text,
    reasoning: reply.reasoning,
    toolCalls: toolCalls.map(({ name, input, id }, index) => ({
      id: id ?? `call_${serial}_${index}`,
      name,
      json: typeof input === 'string' ? input : JSON.stringify(input),
    })),
    ending: reply.ending ?? (toolCalls.length > 0 ? 'tools' : 'stop'),
    usage: reply.usage === null ? undefined : { ...DEFAULT_USAGE, ...reply.usage },
  };
}

async function respond(response: ServerResponse, call: ModelCall, reply: Reply, serial: number): Promise<void> {
  const protocol = PROTOCOLS[call.protocol];
  const type = reply.errorType ?? ERROR_TYPES[reply.status ?? 529] ?? 'api_error';
  const error = { type, code: type, message: `Scripted ${type}` };
  const head = (status: number, contentType: string) =>
    response.writeHead(status, { 'content-type': contentType, ...reply.headers });
  const write = (text: string) => new Promise((resolve) => response.write(text, resolve));

  if (reply.status !== undefined)
    return void head(reply.status, 'application/json').end(JSON.stringify({ type: 'error', error }));

  const answer = answerOf(call, reply, serial);
  if (!call.stream) {
    const body = JSON.stringify(protocol.whole(answer));
    head(200, 'application/json');
    if (reply.cutAfter === undefined) return void response.end(body);
    await write(body.slice(0, body.length / 2));
    return void response.destroy();
  }

  head(200, 'text/event-stream').flushHeaders();
  const send = (data: Wire) =>
    write(`${data.type ? `event: ${data.type}\n` : ''}data: ${data === '[DONE]' ? data : JSON.stringify(data)}\n\n`);
  let sent = 0;
  for (const { data, isPiece } of protocol.events(answer, call.body)) {
    if (isPiece) await reply.beforePiece?.(sent);
    if (isPiece || sent === answer.pieces.length) {
      if (sent === reply.cutAfter) return void response.destroy();
      if (sent === reply.errorAfter) {
        await send(protocol.errorEvent(error));
        break;
      }
    }
    if (response.destroyed) return;
    await send(data);
    if (isPiece) sent += 1;
  }
  response.end();
}
