// Serves the stream of a task to browsers: for the HTTP API, and for a route of the user's own server.

import { Readable } from 'node:stream';
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { SSE_TYPE, sseBody, UNBUFFERED } from '../../../base/net/sse.js';
import { plainTimes } from '../../../base/time/temporal.js';
import { validate } from '../../../base/validation/validate.js';
import type { Scope } from '../../../core/access/contract.js';
import { issueStreamToken } from '../../../core/access/stream-tokens.js';
import type { StreamEntry } from '../../../core/data/output/contract.js';
import { findSubject } from '../../../core/data/output/ending.js';
import { APPLICATION_USER, isPiece, type Projection, projectEntries } from '../../../core/data/output/projections.js';
import type { OutputSource, ReadOptions } from '../../../core/data/output/reader.js';
import { readStreamPages } from '../../../core/data/output/stream.js';
import {
  type Hidden,
  hidden,
  type StreamFormat,
  type StreamResponseOptions,
  type StreamTokenOptions,
  streamFormat,
  TOKEN_MS,
  tokenMs,
} from './contract.js';
import { END_ID, entryEvents } from './events.js';
import { uiChunks } from './read.js';
import { EVENTS_PER_WRITE, UI_HEADERS, uiEvents } from './ui-events.js';

export interface StreamRequest {
  readonly format: StreamFormat;
  readonly after: string | undefined;
  readonly continues?: string | undefined;
  readonly tree: boolean | 'tools';
  readonly hide?: readonly Hidden[] | undefined;
  readonly projection: Projection;
  readonly onRead?: ReadOptions['onRead'];
}

export interface OpenedStream {
  readonly headers: Readonly<Record<string, string>>;
  events(signal: AbortSignal): AsyncIterable<string>;
}

/**
 * Undefined if the reader has already received the end. Rejects like readOutput(), while the error can still become the
 * status of the response.
 */
export async function openStream(
  instance: OutputSource,
  id: string,
  { format, after, continues, tree: scope, hide = [], projection, onRead }: StreamRequest,
): Promise<OpenedStream | undefined> {
  if (format === 'ai-sdk' && after !== undefined)
    throw InvalidInput('The cursor', "the format 'ai-sdk' always sends the whole message, so omit it");
  const ofMessages = { continues: continues !== undefined, hide: hide.length > 0, 'tree: tools': scope === 'tools' };
  for (const [option, isSet] of Object.entries(ofMessages))
    if (isSet && format !== 'ai-sdk') throw InvalidInput(`The option '${option}'`, "it needs the format 'ai-sdk'");
  const tree = Boolean(scope);
  if (after === END_ID) return undefined;
  for await (const _ of readStreamPages(instance, id, { after, tree, follow: false })) break;
  const isSent = (entry: StreamEntry): boolean => !projection.redacts || !isPiece(entry);
  async function* pages(signal: AbortSignal): AsyncGenerator<readonly StreamEntry[]> {
    for await (const page of readStreamPages(instance, id, { after, tree, signal, onRead }))
      for (let at = 0; at < page.length; at += EVENTS_PER_WRITE)
        yield projectEntries(projection, page.slice(at, at + EVENTS_PER_WRITE)).filter(isSent);
  }
  const chunks = (signal: AbortSignal) =>
    uiChunks(instance, id, { tree: scope, hide, signal, onRead, projection, continues: continues !== undefined });
  return format === 'ai-sdk'
    ? { headers: UI_HEADERS, events: (signal) => uiEvents(continues ?? id, chunks(signal)) }
    : { headers: {}, events: (signal) => entryEvents(pages(signal), signal) };
}

const responseOptions = z.strictObject({
  format: streamFormat,
  after: z.string().nullish(),
  continues: z.string().min(1).optional(),
  tree: z.literal([false, true, 'tools']).default(false),
  hide: hidden.optional(),
  signal: z.custom<AbortSignal>().optional(),
});

export async function streamResponse(
  instance: OutputSource,
  id: string,
  options: StreamResponseOptions,
): Promise<Response> {
  const { after, signal, ...request } = validate(responseOptions, options, 'An option of streamResponse()');
  const opened = await openStream(instance, id, {
    ...request,
    after: after || undefined,
    projection: APPLICATION_USER,
  });
  if (opened === undefined) return new Response(null, { status: 204 });
  const body = sseBody(instance.ports.clock, opened.events, { signal });
  // no-transform: compression middleware would buffer the events.
  const headers = {
    'content-type': SSE_TYPE,
    'cache-control': 'no-store, no-transform',
    ...UNBUFFERED,
    ...opened.headers,
  };
  return new Response(Readable.toWeb(body) as ReadableStream, { headers });
}

const tokenOptions = z.strictObject({
  tree: z.boolean().default(false),
  hide: hidden.default([]),
  expiresMs: tokenMs.default(TOKEN_MS),
});

/** Rejects with TASK_NOT_FOUND, INVALID_INPUT or STORE_UNAVAILABLE. */
export async function streamToken(
  { ports, pendingTasks }: OutputSource & { readonly ports: Parameters<typeof issueStreamToken>[0] },
  id: string,
  options: StreamTokenOptions,
  scope?: Scope,
) {
  const { tree, hide, expiresMs } = validate(tokenOptions, plainTimes(options), 'An option of streamToken()');
  const { since } = await pendingTasks.orRelayed(id, () => findSubject(ports.tasks, id, tree));
  return issueStreamToken(
    ports,
    { task: id, submittedAt: since, tree, scope, ...(hide.length > 0 && { hide }) },
    expiresMs,
  );
}
