// Parses request bodies: JSON strictly, and NDJSON and bytes as a stream for the route to read.

import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyRequest, RouteOptions } from 'fastify';
import { PayloadTooLarge } from '../../base/errors/errors.js';
import { UnreadableRequest } from '../../base/errors/http-errors.js';
import { defineError } from '../../base/errors/muster-error.js';
import { readText } from '../../base/files/read-text.js';
import { decompress } from '../../base/json/body.js';
import { measureJson, readJson, unsafeKeyIn } from '../../base/json/parse.js';
import { charsetOf } from '../../base/net/media-type.js';
import { COST_OF_BYTE, costOfParsing } from '../../base/process/memory-budget.js';
import type { Clock } from '../../base/time/clock.js';
import { type BodyAccount, costOfUnverified } from './body-memory.js';
import { withIdleTimeout } from './request-timeouts.js';

export const JSON_TYPE = 'application/json';
export const NDJSON_TYPE = 'application/x-ndjson';
export const BYTES_TYPE = 'application/octet-stream';
/** The route reads the body as it was sent, whatever its type. */
export const ANY_TYPE = '*/*';

type AccountOf = (request: FastifyRequest) => BodyAccount;

export function addBodyParsers(app: FastifyInstance, clock: Clock, accountOf: AccountOf): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(JSON_TYPE, async (request: FastifyRequest) => {
    // A request without a route has not been authenticated.
    if (request.is404) return undefined;
    const account = accountOf(request);
    const release = account.hold();
    try {
      const body = plainBody(await receiveBytes(request, account), request, account);
      return parseJsonBody(body, charsetOf(request.headers['content-type']), account);
    } finally {
      release();
    }
  });
  // Their routes keep only a bounded part of the stream in memory.
  app.addContentTypeParser([NDJSON_TYPE, BYTES_TYPE], async (_request: unknown, stream: IncomingMessage) =>
    withIdleTimeout(stream, clock),
  );
}

/** The body of a route with the body type ANY_TYPE. The route charges what it needs beyond the bytes. */
export interface RawBody {
  readonly chunks: AsyncIterable<Buffer>;
  readonly account: BodyAccount;
}

/** Adds a route with the body type ANY_TYPE, in a scope without the other parsers. */
export async function addRawRoute(app: FastifyInstance, options: RouteOptions, accountOf: AccountOf): Promise<void> {
  await app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', async (request: FastifyRequest): Promise<RawBody> => {
      const account = accountOf(request);
      return { chunks: chargedChunks(request.raw, account, costOfUnverified), account };
    });
    scope.route(options);
  });
}

/** Charges bytes as they arrive, so that a slow sender cannot reserve memory by announcing a length. */
async function* chargedChunks(
  stream: IncomingMessage,
  account: BodyAccount,
  costOf: (chunk: Buffer) => number,
): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
      account.charge(costOf(chunk));
      yield chunk;
    }
  } finally {
    // After a refusal, the rest is discarded and the connection stays open for the response.
    stream.resume();
  }
}

/** Rejects with PAYLOAD_TOO_LARGE or OVERLOADED. */
async function receiveBytes(
  { raw, headers, routeOptions: { bodyLimit } }: FastifyRequest,
  account: BodyAccount,
): Promise<Buffer> {
  const announced = Number(headers['content-length'] ?? 0);
  if (announced > bodyLimit) throw PayloadTooLarge('The body', announced, bodyLimit);
  account.requireFit(announced * COST_OF_BYTE);
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chargedChunks(raw, account, ({ length }) => length * COST_OF_BYTE)) {
    bytes += chunk.length;
    if (bytes > bodyLimit) throw PayloadTooLarge('The body', bytes, bodyLimit);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, bytes);
}

const InflatedTooLarge = defineError(
  PayloadTooLarge.code,
  PayloadTooLarge.traits,
  (problem: string) => `The body is too large: ${problem}.`,
);

/** Throws PAYLOAD_TOO_LARGE, UNREADABLE_REQUEST or OVERLOADED. */
function plainBody(body: Buffer, { headers, routeOptions }: FastifyRequest, account: BodyAccount): Buffer {
  if (body.length === 0) return body;
  const plain = decompress(body, { contentEncoding: headers['content-encoding'], maxBytes: routeOptions.bodyLimit });
  if ('problem' in plain)
    throw plain.isTooLarge ? InflatedTooLarge(plain.problem) : UnreadableRequest('The body', plain.problem);
  if (plain.bytes !== body) account.charge(plain.bytes.length * COST_OF_BYTE);
  return plain.bytes;
}

/** Returns undefined for an empty body, which the route's schema may accept. Throws UNREADABLE_REQUEST. */
function parseJsonBody(body: Buffer, charset: string | undefined, account: BodyAccount): unknown {
  const decoded = readText(body, charset);
  if ('problem' in decoded) throw UnreadableRequest('The body', decoded.problem);
  if (decoded.text.trim() === '') return undefined;
  account.charge(costOfParsing(measureJson(decoded.text)));
  const read = readJson(decoded.text);
  if ('problem' in read) throw UnreadableRequest('The body', read.problem);
  const problem = unsafeKeyIn(read.value);
  if (problem !== undefined) throw UnreadableRequest('The body', problem);
  return read.value;
}
