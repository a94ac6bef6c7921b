// What the body of a message in another application's queue is to templates and handlers. Pure functions.
//
// Invariant: a body reaches its handler whole. JSON is parsed, and any other body keeps its text or bytes with its
// content type. Only a body that claims to be JSON and is not has a problem.
import { exceedsMemory } from '../../../base/json/body.js';
import { quoteLongNumbers, type ReadJson, readJson, unsafeKeyIn } from '../../../base/json/parse.js';
import { readStoredText } from '../../../base/json/release-0.6/stored-text.js';
import { mediaTypeOf } from '../../../base/net/media-type.js';

export type OpaqueBody = { readonly content_type: string | null } & (
  | { readonly text: string }
  | { readonly base64: string }
);

/** `notJson`: set if `value` is an OpaqueBody. */
export type ReadBody = { readonly value: unknown; readonly notJson?: string } | { readonly problem: string };

const JSON_TYPE = /[/+-]json$/;
const TEXT_TYPE = /^text\/|[/+-](xml|yaml|csv|ndjson|form-urlencoded)$|^application\/edi/;
const OPENS_JSON = /^\s*[[{]/;

export const isJsonType = (contentType: string): boolean => JSON_TYPE.test(mediaTypeOf(contentType)?.essence ?? '');

/** `contentType` is '' if the message has none. */
export function readBody(bytes: Buffer, contentType: string): ReadBody {
  const type = mediaTypeOf(contentType);
  const charset = type?.params.get('charset') ?? undefined;
  const decoded = readStoredText(bytes, charset);
  const tooLarge = 'text' in decoded && OPENS_JSON.test(decoded.text) ? exceedsMemory(decoded.text) : undefined;
  if (tooLarge !== undefined) return tooLarge;
  const json = 'problem' in decoded ? decoded : readSendersJson(decoded.text);
  if (isJsonType(contentType)) return json;
  // Many clients label JSON as text/plain or application/octet-stream. With such a label, '42' is text.
  if ('value' in json && (type === undefined || (typeof json.value === 'object' && json.value !== null))) return json;
  if (type === undefined && OPENS_JSON.test(bytes.toString('latin1', 0, 100))) return json;
  const isText = type === undefined || charset !== undefined || TEXT_TYPE.test(type.essence);
  const content = isText && 'text' in decoded ? { text: decoded.text } : { base64: bytes.toString('base64') };
  const value: OpaqueBody = { content_type: contentType || null, ...content };
  return { value, notJson: 'problem' in json ? json.problem : `its content type is ${contentType}` };
}

/** For a sender that knows nothing of Muster, and so cannot be asked to quote its 64-bit ids. */
export function readSendersJson(text: string): ReadJson {
  const read = readJson(quoteLongNumbers(text));
  const danger = 'value' in read ? unsafeKeyIn(read.value) : undefined;
  return danger === undefined ? read : { problem: danger };
}

/** Whether these paths in the event find the content of an OpaqueBody, and expect no field of a JSON body. */
export function suitsOpaque(body: unknown, paths: readonly (readonly string[])[]): boolean {
  const fields = paths.flatMap(([field]) => field ?? []).filter((field) => field !== 'content_type');
  const isKnown = fields.every((field) => field === 'text' || field === 'base64');
  return isKnown && (fields.length === 0 || fields.some((field) => field in Object(body)));
}
