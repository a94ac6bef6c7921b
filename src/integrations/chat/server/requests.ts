// Reads and validates the requests of a page. See ../protocol.ts.

import { z } from 'zod';
import { MethodNotAllowed, UnreadableRequest, UnsupportedMediaType } from '../../../base/errors/http-errors.js';
import { readJson } from '../../../base/json/parse.js';
import { validate } from '../../../base/validation/validate.js';
import { chatMessage } from '../conversations/contract.js';
import { MessageTooLarge } from '../conversations/errors.js';

const MAX_PARTS = 100;
const id = z.string().regex(/^[^\p{Cc}\p{Cs}]{1,200}$/u, 'it must have 1 to 200 printable characters');

const userPart = z.union(
  [
    z.object({ type: z.literal('text'), text: z.string() }),
    z.object({
      type: z.literal('file'),
      mediaType: z.string().min(1),
      filename: z.string().optional(),
      url: z.string().regex(/^(data:|https?:\/\/)/),
    }),
    z.object({
      type: z.string().regex(/^data-(?!(approval|agent|ending|omitted)$)/),
      id: id.optional(),
      data: z.unknown(),
    }),
  ],
  { error: 'it must be text, a file with a data: or http(s): URL, or a data part of the application' },
);

const userMessage = chatMessage.extend({
  role: z.literal('user'),
  parts: z
    .array(userPart)
    .max(MAX_PARTS)
    // Providers reject empty text, and would do so in every later turn.
    .transform((parts) => parts.filter((part) => !('text' in part) || part.text.trim() !== ''))
    .refine((parts) => parts.length > 0, 'the message is empty'),
});

const toolResult = z.union([
  z.object({ toolCallId: z.string(), errorText: z.string() }),
  z.object({ toolCallId: z.string(), output: z.unknown().default(null) }),
]);

const sending = {
  id,
  action: z.literal('send'),
  /** The same in every repetition of this request. */
  request: id,
  /** The revision that the page shows. */
  revision: z.int().optional(),
  /** The viewer who has written it, if it is sent again. */
  author: z.string().optional(),
  body: z.unknown().optional(),
  /** For the calls of the latest answer. */
  results: z.array(toolResult).max(1000).default([]),
};

const command = z.discriminatedUnion('action', [
  z.discriminatedUnion('kind', [
    z.object({ ...sending, kind: z.enum(['new', 'edit', 'regenerate']), message: userMessage }),
    z.object({ ...sending, kind: z.literal('results'), answer: id }),
  ]),
  z.object({ id, action: z.literal('stop') }),
  z.object({
    id,
    action: z.literal('decide'),
    task: z.string(),
    key: z.string(),
    approved: z.boolean(),
    reason: z.string().trim().max(1000).optional(),
  }),
]);

const number = z.coerce
  .number()
  .int()
  .min(0)
  .max(2 ** 31 - 1)
  .optional();
const query = z.object({ id, revision: number, before: number, turn: id.optional() });

export type Command = z.infer<typeof command>;
export type Reading = z.infer<typeof query> & { readonly action: 'read' };
export type Sending = Extract<Command, { action: 'send' }>;
export type Deciding = Extract<Command, { action: 'decide' }>;

export async function readRequest(request: Request, maxBytes: number): Promise<Reading | Command> {
  const { pathname, searchParams } = new URL(request.url);
  if (request.method === 'GET')
    return { action: 'read', ...validate(query, Object.fromEntries(searchParams), 'The query') };
  if (request.method !== 'POST') throw MethodNotAllowed(request.method, pathname, 'GET, POST');
  // A form on another site can send the user's cookies, but not this type.
  const type = request.headers.get('content-type') ?? 'without a type';
  if (!/^application\/json\s*(;|$)/i.test(type)) throw UnsupportedMediaType(type, 'application/json');
  return validate(command, await readBody(request, maxBytes), 'The request');
}

async function readBody({ body }: Request, maxBytes: number): Promise<unknown> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of body ?? []) {
    bytes += piece.length;
    if (bytes > maxBytes) throw MessageTooLarge(maxBytes);
    pieces.push(piece);
  }
  const read = readJson(Buffer.concat(pieces));
  if ('problem' in read) throw UnreadableRequest('The body', read.problem);
  return read.value;
}
