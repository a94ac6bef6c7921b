// Parses request bodies: JSON strictly, and NDJSON and bytes as a stream for the route to read.
import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyRequest, RouteOptions } from 'fastify';
import { UnreadableRequest } from '../base/errors/http-errors.js';
import { charsetOf } from '../base/files/read-text.js';
import { readJson, unsafeKeyIn } from '../base/json/parse.js';
import type { Clock } from '../base/time/clock.js';
import { withIdleTimeout } from './request-timeouts.js';

export const JSON_TYPE = 'application/json';
export const NDJSON_TYPE = 'application/x-ndjson';
export const BYTES_TYPE = 'application/octet-stream';
/** The route reads the body as it was sent, whatever its type. */
export const ANY_TYPE = '*/*';

export function addBodyParsers(app: FastifyInstance, clock: Clock): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(JSON_TYPE, { parseAs: 'buffer' }, async (request: FastifyRequest, body: string | Buffer) =>
    parseJsonBody(Buffer.from(body), charsetOf(request.headers['content-type'])),
  );
  app.addContentTypeParser([NDJSON_TYPE, BYTES_TYPE], async (_request: unknown, stream: IncomingMessage) =>
    withIdleTimeout(stream, clock),
  );
}

/** Adds a route with the body type ANY_TYPE, in a scope without the other parsers. */
export async function addRawRoute(app: FastifyInstance, options: RouteOptions): Promise<void> {
  await app.register(async (scope) => {
    scope.removeAllContentTypeParsers();
    // A reader that stops early must leave the connection open for its response.
    scope.addContentTypeParser('*', async (_request: unknown, stream: IncomingMessage) =>
      stream.iterator({ destroyOnReturn: false }),
    );
    scope.route(options);
  });
}

/** Returns undefined for an empty body, which the route's schema may accept. Throws UNREADABLE_REQUEST. */
function parseJsonBody(body: Buffer, charset: string | undefined): unknown {
  const read = readJson(body, charset);
  if (!('problem' in read)) {
    const problem = unsafeKeyIn(read.value);
    if (problem === undefined) return read.value;
    throw UnreadableRequest('The body', problem);
  }
  if (body.toString().trim() === '') return undefined;
  throw UnreadableRequest('The body', read.problem);
}
