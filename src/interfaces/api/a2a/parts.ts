// Converts between the parts of A2A messages and the JSON values of tasks.

import type { Part } from '@a2a-js/sdk';
import { ContentTypeNotSupportedError } from '@a2a-js/sdk/errors';
import { isRecord } from '../../../base/is-record.js';
import { intendedAtTop } from '../../../base/json/intended-schema.js';
import { readJson, unsafeKeyIn } from '../../../base/json/parse.js';

type Fields = Readonly<Record<string, unknown>>;
/** The keywords of a JSON Schema that decide where a part goes. */
interface Shape {
  readonly type?: unknown;
  readonly properties?: Readonly<Record<string, Shape | undefined>>;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Shape[];
  readonly oneOf?: readonly Shape[];
}

const hasType = (shape: Shape | undefined, type: string): boolean => [shapeOf(shape).type].flat().includes(type);

/** A union has the types of its members, if each has one. */
function shapeOf(schema: unknown): Shape {
  const shape: Shape = isRecord(schema) ? intendedAtTop(schema) : {};
  const members = shape.anyOf ?? shape.oneOf;
  if (shape.type !== undefined || !Array.isArray(members)) return shape;
  const types = members.flatMap((member) => shapeOf(member).type);
  return types.includes(undefined) ? shape : { ...shape, type: types };
}

const part = (content: Part['content'], mediaType = '', filename = ''): Part => ({
  content,
  mediaType,
  filename,
  metadata: undefined,
});
export const textPart = (value: string): Part => part({ $case: 'text', value });
export const urlPart = (value: string, type: string, name: string): Part => part({ $case: 'url', value }, type, name);

/** A data part cannot hold null. */
export function partsOf(value: unknown): Part[] {
  if (value === undefined || value === null) return [];
  return [typeof value === 'string' ? textPart(value) : part({ $case: 'data', value }, 'application/json')];
}

/** Adjacent strings become one text part. */
export function partsOfChunks(chunks: readonly unknown[]): Part[] {
  const joined: unknown[] = [];
  for (const chunk of chunks)
    joined.push(typeof chunk === 'string' && typeof joined.at(-1) === 'string' ? joined.pop() + chunk : chunk);
  return joined.flatMap(partsOf);
}

/** The field that takes the text of a message: `text`, or else the only string field that is missing from `given`. */
function textField({ properties, required = [] }: Shape, given: Fields): string | undefined {
  const free = (name: string): boolean => !Object.hasOwn(given, name);
  if (properties === undefined || Object.hasOwn(properties, 'text')) return free('text') ? 'text' : undefined;
  const strings = Object.keys(properties).filter((name) => free(name) && hasType(properties[name], 'string'));
  const needed = strings.filter((name) => required.includes(name));
  const [only, other] = needed.length > 0 ? needed : strings;
  return other === undefined ? only : undefined;
}

const takesFields = (shape: Shape): boolean => shape.type === undefined || hasType(shape, 'object');
const takesFiles = (shape: Shape): boolean =>
  takesFields(shape) && (shape.properties === undefined || Object.hasOwn(shape.properties, 'files'));

/** The media types that valueFrom() accepts for a schema. */
export function inputModes(schema: unknown): string[] {
  const shape = shapeOf(schema);
  if (shape.type === 'string') return ['text/plain'];
  const takesText = hasType(shape, 'string') || (takesFields(shape) && textField(shape, {}) !== undefined);
  return ['application/json', ...(takesText ? ['text/plain'] : []), ...(takesFiles(shape) ? ['*/*'] : [])];
}

/**
 * The value that a message holds for a JSON Schema. No part is dropped: throws ContentTypeNotSupportedError if the
 * schema has no place for one. The caller validates the value.
 */
export function valueFrom(parts: readonly Part[], schema: unknown): unknown {
  const shape = shapeOf(schema);
  const texts = parts.flatMap(({ content }) => (content?.$case === 'text' ? [content.value] : []));
  const data = parts.flatMap(({ content }): unknown[] => (content?.$case === 'data' ? [content.value] : []));
  const files = parts.flatMap(fileOf);
  const text = texts.join('\n');
  if (data.length === 1 && parts.length === 1) return data[0];
  if (texts.length === parts.length) {
    if (shape.type === undefined || hasType(shape, 'string')) return text;
    // Clients that only send text can still fill in any schema.
    const parsed = parseJson(text);
    if (!hasType(shape, 'object')) return parsed === undefined ? text : parsed;
    if (isRecord(parsed) && fitsFields(parsed, shape)) return parsed;
  }
  if (!data.every(isRecord) || !takesFields(shape))
    throw new ContentTypeNotSupportedError('These parts cannot be combined into one value. Send a single data part.');
  const entries = data.flatMap(Object.entries);
  const fields: Record<string, unknown> = Object.fromEntries(entries);
  if (Object.keys(fields).length < entries.length)
    throw new ContentTypeNotSupportedError('Two data parts have the same field. Send a single data part.');
  if (texts.length > 0) {
    const name = textField(shape, fields);
    if (name === undefined)
      throw new ContentTypeNotSupportedError('No single field can take the text. Send the fields in a data part.');
    fields[name] = text;
  }
  if (files.length === 0) return fields;
  if (!takesFiles(shape) || Object.hasOwn(fields, 'files'))
    throw new ContentTypeNotSupportedError("Files are not accepted: there is no free field 'files'.");
  return { ...fields, files };
}

/** A URL is passed on as a string, and never fetched. */
function fileOf({ content, filename, mediaType }: Part): Fields[] {
  const about = { ...(filename !== '' && { name: filename }), ...(mediaType !== '' && { type: mediaType }) };
  if (content?.$case === 'url') return [{ ...about, url: content.value }];
  return content?.$case === 'raw' ? [{ ...about, base64: content.value.toString('base64') }] : [];
}

/** Other JSON is just text, such as a document to review. */
const fitsFields = (value: Fields, { properties, required = [] }: Shape): boolean =>
  Object.keys(value).every((name) => properties === undefined || Object.hasOwn(properties, name)) &&
  required.every((name) => Object.hasOwn(value, name));

function parseJson(text: string): unknown {
  const read = readJson(Buffer.from(text));
  return 'problem' in read || unsafeKeyIn(read.value) !== undefined ? undefined : read.value;
}
