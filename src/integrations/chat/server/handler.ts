// chatHandler(): the one route of a chat, for any server that speaks the Fetch API. See ../protocol.ts.

import { Readable } from 'node:stream';
import { z } from 'zod';
import type { Client } from '../../../app/client/client.js';
import { connectAs } from '../../../app/client/connect.js';
import { chatDepsOf } from '../../../app/integrations.js';
import { reportFailure } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { name as capabilityName } from '../../../base/names.js';
import { SSE_TYPE, sseBody, UNBUFFERED } from '../../../base/net/sse.js';
import { type Duration, plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { Hidden } from '../../ai/web/parts.js';
import { withoutOpenCalls } from '../calls.js';
import type { Turn } from '../conversations/contract.js';
import { readTurns, stopTurns } from '../conversations/turns.js';
import { isForPage, TURN_HEADER } from '../protocol.js';
import { type ChatAccess, type ChatRequest, conversationOf } from './access.js';
import { decide } from './approvals.js';
import { type Command, type Reading, readRequest } from './requests.js';
import { type Sent, send } from './send.js';
import { revisionOf, snapshot, viewerOf, waitForChange } from './snapshot.js';
import { turnEvents } from './turn-events.js';
import type { Visit } from './visit.js';

const DAY_MS = 86_400_000;
const MIB = 1_048_576;
const NOT_CACHED = { 'cache-control': 'no-store, no-transform' };

type Authorization = ChatAccess | Response | undefined | null | false;

export interface ChatHandlerOptions {
  /** Called for every request. Return who is asking, a response to send instead, or nothing to refuse with 403. */
  readonly authorize: (request: Request, asked: ChatRequest) => Authorization | Promise<Authorization>;
  /** Default: one connection for the process, opened by the first request. */
  readonly client?: Client | (() => Client | Promise<Client>);
  /** What the page does not receive. Later turns still do. */
  readonly hide?: readonly Hidden[];
  /** A conversation is deleted this long after its last change. Default: 30 days. */
  readonly retentionMs?: Duration;
  /** The largest request, including the files of its message. Default: 4 MiB. */
  readonly maxBytes?: number;
}

const settings = z.object({
  hide: z.array(z.enum(['reasoning', 'tool-results', 'sub-agents'])).default([]),
  retentionMs: z
    .int()
    .min(1000)
    .max(36_500 * DAY_MS)
    .default(30 * DAY_MS),
  maxBytes: z
    .int()
    .min(1024)
    .max(32 * MIB)
    .default(4 * MIB),
});

/** Returns the route of a chat, which serves GET and POST of one path. `chat` is the result of chat(), or its name. */
export function chatHandler(
  chat: string | { readonly name: string },
  options: ChatHandlerOptions,
): (request: Request) => Promise<Response> {
  checkOptions('chatHandler', options, {
    authorize: true,
    client: true,
    hide: true,
    retentionMs: true,
    maxBytes: true,
  });
  const name = validate(capabilityName, typeof chat === 'string' ? chat : chat?.name, 'The chat');
  const { hide, retentionMs, maxBytes } = validate(settings, plainTimes(options), 'An option of chatHandler()');
  const { authorize, client: given = sharedClient } = options;
  if (typeof authorize !== 'function')
    throw InvalidInput("The option 'authorize'", 'it is missing. Pass a function that returns { user } for a request');

  return async (request) => {
    const asked = await readRequest(request, maxBytes).catch(refusal);
    if (asked instanceof Response) return asked;
    const { id, action } = asked;
    const access = await authorize(request, { id, action, body: action === 'send' ? asked.body : undefined });
    if (!access) return problem(403, 'FORBIDDEN', 'You have no access to this conversation.');
    // Not instanceof: frameworks replace the global class.
    if ('headers' in access && 'ok' in access) return access;
    const conversation = conversationOf(name, id, access);
    let client: Client | undefined;
    try {
      client = typeof given === 'function' ? await given() : given;
      const tab = new URL(request.url).searchParams.get('tab') ?? undefined;
      return await serve(
        { client, deps: chatDepsOf(client), conversation, access, hide, retentionMs, tab },
        asked,
        request,
      );
    } catch (error) {
      if (!(error instanceof MusterError)) throw error;
      if (['CONVERSATION_BUSY', 'APPROVAL_CLOSED', 'FORBIDDEN'].includes(error.code)) return refusal(error);
      if (error.code === 'COMMITS_LOST')
        return problem(
          error.status,
          error.code,
          'The latest messages were lost. Reload the page, and send them again.',
        );
      // Anything else is the application's fault or an outage, and its message is for the operator.
      if (client === undefined || !(error.retryable || error.code === 'CLOSED')) throw error;
      reportFailure(chatDepsOf(client).emitter, `serve chat ${name}`, error);
      return problem(503, error.code, 'The chat is unavailable. Try again in a moment.');
    }
  };
}

async function serve(visit: Visit, asked: Reading | Command, { signal }: Request): Promise<Response> {
  if (asked.action === 'read') return read(visit, asked, signal);
  if (asked.action === 'send') {
    if (asked.author !== undefined && asked.author !== viewerOf(visit))
      return problem(403, 'FORBIDDEN', 'Another user has written this message. It was not sent.');
    const [revision, sent] = [await revisionOf(visit), await send(visit, asked)];
    return sent ? events(visit, sent, revision === asked.revision) : empty();
  }
  if (asked.action === 'stop') await stop(visit);
  else await decide(visit, asked);
  return empty();
}

async function stop({ deps, conversation: { id }, access }: Visit): Promise<void> {
  await stopTurns(deps, id, access.user);
  // The page's results would continue an answer whose task has completed at their calls.
  const last = (await readTurns(deps, id, { limit: 1 })).find(isUnfinished);
  if (last?.state !== 'completed') return;
  const answer = withoutOpenCalls(last.answer);
  await deps.conversations.change(id, last.number, 'completed', { ...last, state: 'stopped', answer });
}

async function read(visit: Visit, { turn: cursor, revision, before }: Reading, signal: AbortSignal): Promise<Response> {
  const { deps, conversation } = visit;
  if (cursor === undefined) {
    if (revision !== undefined && !(await waitForChange(visit, revision, signal))) return empty();
    return Response.json(await snapshot(visit, before), { headers: NOT_CACHED });
  }
  const [task, after] = cursor.split(':') as [string, string?];
  const turn =
    task === 'latest'
      ? (await readTurns(deps, conversation.id, { limit: 1 })).find(isUnfinished)
      : await deps.conversations.turnOf(conversation.id, task);
  return turn ? events(visit, { turn, isFirst: false, after }, true) : empty();
}

const isUnfinished = ({ state, answer }: Turn): boolean =>
  state === 'open' || (state === 'completed' && answer.parts.some(isForPage));

function events(visit: Visit, sent: Sent, isCurrent: boolean): Response {
  const { clock, emitter, ending } = visit.deps;
  async function* source(signal: AbortSignal): AsyncGenerator<string> {
    // Sends the headers while the turn waits.
    yield ':\n\n';
    try {
      for await (const event of turnEvents(visit, sent, isCurrent, signal)) yield `data: ${JSON.stringify(event)}\n\n`;
    } catch (error) {
      // The page connects again.
      if (!signal.aborted) reportFailure(emitter, `serve chat ${visit.conversation.chat}`, error);
    }
  }
  const cursor = sent.after === undefined ? sent.turn.task : `${sent.turn.task}:${sent.after}`;
  const headers = { 'content-type': SSE_TYPE, ...NOT_CACHED, ...UNBUFFERED, [TURN_HEADER]: cursor };
  return new Response(Readable.toWeb(sseBody(clock, source, { signal: ending })), { headers });
}

const empty = (): Response => new Response(null, { status: 204, headers: NOT_CACHED });

const problem = (status: number, code: string, message: string): Response =>
  Response.json({ code, message }, { status, headers: NOT_CACHED });

function refusal(error: unknown): Response {
  if (!(error instanceof MusterError)) throw error;
  return problem(error.status, error.code, error.message);
}

/** Global, so that a development server that reloads this module does not connect again. */
const SHARED = Symbol.for('muster.chat.client');

function sharedClient(): Promise<Client> {
  const shared = globalThis as { [SHARED]?: Promise<Client> };
  // The web server decides when the process ends.
  shared[SHARED] ??= connectAs('chat', { signals: false }).catch((error) => {
    delete shared[SHARED];
    throw error;
  });
  return shared[SHARED];
}
