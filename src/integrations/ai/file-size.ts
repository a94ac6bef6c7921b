// Estimates the tokens of a file in a prompt. The rates are typical ones, which estimate.ts corrects by reported usage.
import { types as is } from 'node:util';
import { inflateSync } from 'node:zlib';
import { propertyOf } from '../../base/errors/record.js';
import type { Part } from './protocol.js';

/** In tokens. `most` is infinite if the request does not show the size, as with a URL. */
export interface Size {
  readonly likely: number;
  readonly most: number;
}

const UNKNOWN: Size = { likely: 2000, most: Number.POSITIVE_INFINITY };
/** Providers scale images down, so their bytes say nothing. */
const IMAGE: Size = { likely: 1200, most: 6000 };
/** gpt-4o-mini counts many more tokens for an image than other models do. */
const MINI_IMAGE: Size = { likely: 8500, most: 50_000 };
/** The text of a page and its image. Gemini counts only the image. */
const PAGE: Size = { likely: 1500, most: 6000 };
const GEMINI_PAGE: Size = { likely: 300, most: 1500 };
const AUDIO_SECOND: Size = { likely: 10, most: 40 };
const GEMINI_AUDIO_SECOND: Size = { likely: 32, most: 40 };
/** Bytes per second: music at 128 kbit/s, and speech at 8 kbit/s. */
const [USUAL_AUDIO_RATE, MIN_AUDIO_RATE] = [16_000, 1000];
/** Limits the work that one PDF can cause. */
const MAX_INFLATED_BYTES = 32 * 2 ** 20;

/** Such as 'image' or 'application'. */
export const kindOf = ({ type, mediaType }: Part): string => String(mediaType ?? type).split(/[/-]/)[0]!;

/** `file`: a part of a message or of a tool's result. Returns the content of a text file. */
export function sizeOfFile(file: Part, modelId: string): Size | string {
  const kind = kindOf(file);
  if (kind === 'image') return /gpt-4o-mini/.test(modelId) ? MINI_IMAGE : IMAGE;
  const bytes = bytesOf(file.data);
  if (bytes === undefined) return UNKNOWN;
  if (kind === 'text' || /json|xml$/.test(String(file.mediaType))) return bytes.toString();
  const isGemini = modelId.includes('gemini');
  if (kind === 'audio') {
    const rate = bytes.length > 44 && bytes.toString('latin1', 8, 16) === 'WAVEfmt ' ? bytes.readUInt32LE(28) : 0;
    const { likely, most } = isGemini ? GEMINI_AUDIO_SECOND : AUDIO_SECOND;
    return {
      likely: (likely * bytes.length) / (rate || USUAL_AUDIO_RATE),
      most: (most * bytes.length) / (rate || MIN_AUDIO_RATE),
    };
  }
  const pages = bytes.subarray(0, 1024).includes('%PDF-') ? pagesOf(bytes) : 0;
  const { likely, most } = isGemini ? GEMINI_PAGE : PAGE;
  return pages === 0 ? UNKNOWN : { likely: likely * pages, most: most * pages };
}

/** Version 7 of the SDK wraps the data in an object. */
function bytesOf(data: unknown): Buffer | undefined {
  if (is.isUint8Array(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data === 'string') return Buffer.from(data, 'base64');
  const type = propertyOf(data, 'type');
  if (type === 'text') return Buffer.from(String(propertyOf(data, 'text')));
  return type === 'data' ? bytesOf(propertyOf(data, 'data')) : undefined;
}

/** Counts page objects, also in compressed object streams. 0: they cannot be counted, as in an encrypted file. */
function pagesOf(pdf: Buffer): number {
  const count = (text: string): number => text.match(/\/Type\s*\/Page(?![A-Za-z])/g)?.length ?? 0;
  const text = pdf.toString('latin1');
  let [pages, room] = [count(text), MAX_INFLATED_BYTES];
  const objectStreams = /\/Type\s*\/ObjStm[\s\S]{0,500}?stream\r?\n/g;
  while (objectStreams.test(text)) {
    try {
      const objects = inflateSync(pdf.subarray(objectStreams.lastIndex), { maxOutputLength: room });
      room -= objects.length;
      pages += count(objects.toString('latin1'));
    } catch {
      return 0;
    }
  }
  return pages;
}
