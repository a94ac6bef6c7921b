// The versions of A2A that the server speaks. The library translates 0.3 to and from 1.0, which the handler implements.

import { isV1JsonRpcMethod } from '@a2a-js/sdk/compat/v0_3';
import { LegacyJsonRpcTransportHandler } from '@a2a-js/sdk/compat/v0_3/server';
import { JsonRpcTransportError, VersionNotSupportedError } from '@a2a-js/sdk/errors';
import { type A2ARequestHandler, JsonRpcTransportHandler, ServerCallContext } from '@a2a-js/sdk/server';
import { z } from 'zod';
import { isRecord } from '../../../base/is-record.js';
import { validate } from '../../../base/validation/validate.js';
import type { Call } from '../route.js';

/** The preferred one first. */
export const VERSIONS = ['1.0', '0.3'] as const;

/** Major and minor. The protocol ignores a patch number, and takes a missing version for 0.3. */
export function versionOf({ headers, query }: Pick<Call, 'headers' | 'query'>): string {
  const given = headers['a2a-version'] || (query as { readonly 'A2A-Version'?: string })['A2A-Version'] || '0.3';
  return String(given).replace(/^(\d+\.\d+)\.\d+$/, '$1');
}

/** Runs one request. Resolves to its response, or to a stream of responses. */
export type Dialect = (handler: A2ARequestHandler) => Promise<object | AsyncGenerator<unknown>>;

const envelope = z.object({ method: z.string().min(1), id: z.union([z.string(), z.int()]).nullish() });

/** An optional field. The library takes null for a value. */
const maybe = <Schema extends z.ZodType>(schema: Schema) => schema.nullish().transform((value) => value ?? undefined);
const text = maybe(z.string());
const object = z.record(z.string(), z.unknown());
/** Checked before the parts, so that a request cannot cause more problems than this. */
const partsOf = <Schema extends z.ZodType>(part: Schema) => z.array(z.unknown()).max(1000).pipe(z.array(part));

// The library converts values of any other type to text, or fails on them.
const currentParams = z.object({
  message: z
    .object({ parts: partsOf(z.object({ text, raw: text, url: text })) })
    .partial()
    .optional(),
});
const fileName = { name: text, mimeType: text };
const legacyPart = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('text'), text: z.string() }),
  z.object({ kind: z.literal('data'), data: object, metadata: maybe(object) }),
  z.object({
    kind: z.literal('file'),
    file: z.union([z.object({ bytes: z.string(), ...fileName }), z.object({ uri: z.string(), ...fileName })]),
  }),
]);
const legacyParams = z.object({
  id: z.string().default(''),
  historyLength: maybe(z.number()),
  message: maybe(z.object({ messageId: text, taskId: text, contextId: text, role: text, parts: partsOf(legacyPart) })),
  configuration: maybe(
    z.object({
      // The servers of 0.3 block by default, unlike the library.
      blocking: maybe(z.boolean()).transform((blocking) => blocking ?? true),
      historyLength: maybe(z.number()),
      pushNotificationConfig: maybe(z.object({})),
    }),
  ),
  pushNotificationConfig: z.object({}).default({}),
});

/** Throws INVALID_INPUT or an error of the protocol if the request is not one of this version. */
export function dialectOf(version: string, body: Record<string, unknown>): Dialect {
  if (!envelope.safeParse(body).success) {
    const message = 'A request needs a method, and its id must be a string or an integer.';
    throw new JsonRpcTransportError({ jsonrpc: '2.0', id: null, error: { code: -32600, message } });
  }
  if (version === '1.0') {
    validate(currentParams, body.params ?? {}, 'The request');
    const request = { params: {}, ...body };
    return (handler) => new JsonRpcTransportHandler(handler).handle(request, new ServerCallContext());
  }
  if (version !== '0.3' || isV1JsonRpcMethod(body.method))
    throw new VersionNotSupportedError(
      "This agent speaks A2A 1.0 and 0.3. For the methods of 1.0, send the header 'A2A-Version: 1.0'.",
    );
  const request = { ...body, params: validate(legacyParams, body.params ?? {}, 'The request') };
  return async (handler) => {
    const response = await new LegacyJsonRpcTransportHandler(handler).handle(request, new ServerCallContext());
    return Symbol.asyncIterator in response ? markingQuestions(response) : response;
  };
}

/** In 0.3, the last status of a stream is marked `final`. The library does not know that a question ends the stream. */
async function* markingQuestions(events: AsyncIterable<{ readonly result?: unknown }>): AsyncGenerator<unknown> {
  for await (const event of events) {
    const { result } = event;
    const isQuestion =
      isRecord(result) && result.kind === 'status-update' && Object(result.status).state === 'input-required';
    yield isQuestion ? { ...event, result: { ...result, final: true } } : event;
  }
}
