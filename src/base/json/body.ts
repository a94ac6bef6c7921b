// Reads the body of a message or request that another program sent.
//
// Invariant: every entrance reads outside JSON here, so the same bytes give the same value or the same problem everywhere.
// Dead-letter fingerprints hash the problems, so do not reword them.

import { inflateRawSync, unzipSync } from 'node:zlib';
import type { IncomingMessage } from '../bus/port.js';
import { Malformed } from '../errors/errors.js';
import { errorMessage, propertyOf } from '../errors/record.js';
import {
  COST_OF_BYTE,
  COST_OF_READ_BYTE,
  COST_OF_READ_NODE,
  costOfParsing,
  memoryProblem,
  SMALL_BYTES,
} from '../process/memory-budget.js';
import { measureJson, type ReadJson, readJson } from './parse.js';
import { readStoredText } from './release-0.6/stored-text.js';

export interface BodyOptions {
  /** HTTP's Content-Encoding, or AMQP's content_encoding. */
  readonly contentEncoding?: string | undefined;
  /** Decompression stops at this size. The caller limits the size of the bytes that it receives. */
  readonly maxBytes: number;
  /** The value will be validated and copied, which takes several times the memory of parsing it. */
  readonly isValidated?: boolean;
}

export type EncodedMessage = Pick<IncomingMessage, 'body' | 'contentEncoding' | 'headers'>;

export type PlainBody = { readonly bytes: Buffer } | { readonly problem: string; readonly isTooLarge?: true };

/** The limit for a run or a report, and for code that only inspects a message. */
export const MAX_BODY_BYTES = 64 * 1024 * 1024;

const SUPPORTED = new Set(['gzip', 'x-gzip', 'deflate', 'zlib']);
const KOMBU_TYPE = /^application\/(?:x-)?([\w-]{1,32})$/;
const NO_COMPRESSION = /^(identity|none|binary|[78]bit|(us-)?ascii|(utf|ucs|iso|latin|windows|cp)[-_]?\d.*|)$/;

/** The JSON value of a body, or what is wrong with it. */
export function readBody(body: Buffer, options: BodyOptions): ReadJson {
  const plain = decompress(body, options);
  return 'problem' in plain ? { problem: plain.problem } : readPlainBody(plain.bytes, options.isValidated);
}

/** The second half of readBody(), for a body that is not compressed. */
export function readPlainBody(body: Buffer, isValidated = false): ReadJson {
  const read = readStoredText(body);
  return 'problem' in read ? read : (exceedsMemory(read.text, isValidated) ?? readJson(read.text));
}

/** The problem of JSON that this process cannot afford to parse. */
export function exceedsMemory(text: string, isValidated = false): { readonly problem: string } | undefined {
  if (text.length <= SMALL_BYTES) return undefined;
  const size = measureJson(text);
  const problem = memoryProblem(
    isValidated
      ? text.length * COST_OF_BYTE + costOfParsing(size)
      : text.length * COST_OF_READ_BYTE + size.nodes * COST_OF_READ_NODE,
  );
  return problem === undefined ? undefined : { problem };
}

/** Like readBody(), with the compression that an AMQP message declares. */
export function readMessageBody(message: EncodedMessage, maxBytes: number): ReadJson {
  return readBody(message.body, { contentEncoding: compressionOf(message), maxBytes });
}

/** The message with a plain body. It is unchanged if its body cannot be decompressed. */
export function decompressed<Message extends EncodedMessage>(message: Message, maxBytes: number): Message {
  const contentEncoding = compressionOf(message);
  if (contentEncoding === undefined) return message;
  const plain = decompress(message.body, { contentEncoding, maxBytes });
  return 'problem' in plain ? message : withPlainBody(message, plain.bytes);
}

/** The message with another body, which is not compressed. */
export function withPlainBody<Message extends EncodedMessage>(message: Message, body: Buffer): Message {
  const { compression: _, ...others } = message.headers;
  const headers = compressionOf({ headers: message.headers }) === undefined ? message.headers : others;
  return { ...message, body, headers, contentEncoding: undefined };
}

/** The fields of a body, for code that routes or filters messages. Empty unless the body is a JSON object. */
export function fieldsOfBody(message: EncodedMessage, maxBytes = MAX_BODY_BYTES): Readonly<Record<string, unknown>> {
  const read = readMessageBody(message, maxBytes);
  return 'value' in read && typeof read.value === 'object' ? Object(read.value) : {};
}

/** Like readMessageBody(), for a value that will be validated. Throws MALFORMED. `what` begins the error's message. */
export function parseMessageBody(message: EncodedMessage, maxBytes: number, what: string): unknown {
  const read = readBody(message.body, { contentEncoding: compressionOf(message), maxBytes, isValidated: true });
  if ('problem' in read) throw Malformed(what, read.problem);
  return read.value;
}

/**
 * The compression that a message declares, as a content encoding. kombu and Celery declare it in the header
 * `compression`, where 'application/x-gzip' stands for zlib data.
 */
export function compressionOf({ contentEncoding, headers }: Omit<EncodedMessage, 'body'>): string | undefined {
  const declared = headers.compression;
  const ofKombu = typeof declared === 'string' ? KOMBU_TYPE.exec(declared)?.[1] : undefined;
  return compressionIn(contentEncoding) ?? (ofKombu === 'gzip' ? 'deflate' : ofKombu);
}

/** AMQP clients also put the charset here. Spring writes both, as 'gzip, UTF-8' or 'gzip:UTF-8'. */
function compressionIn(contentEncoding: string | undefined): string | undefined {
  if (contentEncoding === undefined) return undefined;
  const names = contentEncoding.split(/[,:]/).map((name) => name.trim().toLowerCase());
  return names.filter((name) => !NO_COMPRESSION.test(name)).join(', ') || undefined;
}

/** The first half of readBody(), for a caller that needs the bytes. */
export function decompress(body: Buffer, { contentEncoding, maxBytes }: BodyOptions): PlainBody {
  const compression = compressionIn(contentEncoding);
  if (compression === undefined)
    return isGzip(body)
      ? { problem: "it is compressed with gzip, but does not declare that; set its content encoding to 'gzip'" }
      : { bytes: body };
  const plain = SUPPORTED.has(compression)
    ? inflate(body, compression, maxBytes)
    : { problem: `its content encoding '${compression.slice(0, 40)}' is not supported; use gzip, deflate or none` };
  // Plain JSON is accepted under any label, because a proxy may decompress a body and leave the label.
  return 'problem' in plain && 'value' in readPlainBody(body) ? { bytes: body } : plain;
}

function inflate(body: Buffer, compression: string, maxBytes: number): PlainBody {
  // Some clients, such as .NET's DeflateStream, omit the zlib header.
  const isRaw = compression === 'deflate' && !isGzip(body) && !isZlib(body);
  try {
    return { bytes: (isRaw ? inflateRawSync : unzipSync)(body, { maxOutputLength: maxBytes }) };
  } catch (error) {
    if (propertyOf(error, 'code') === 'ERR_BUFFER_TOO_LARGE')
      return { problem: `it has more than ${maxBytes} bytes when decompressed; send less`, isTooLarge: true };
    return { problem: `it declares ${compression}, but cannot be decompressed (${errorMessage(error)})` };
  }
}

const isGzip = (body: Buffer): boolean => body[0] === 0x1f && body[1] === 0x8b;

/** The header of RFC 1950: method 8, and a checksum. */
const isZlib = (body: Buffer): boolean => body.length > 1 && body[0]! % 16 === 8 && body.readUInt16BE(0) % 31 === 0;
