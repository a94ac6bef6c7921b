// Cursor pagination for HTTP lists. A cursor marks where a page ended, and is opaque to clients.

import { z } from 'zod';
import { InvalidInput } from './errors/errors.js';
import { tryParse } from './json/text.js';
import type { NameRange } from './name-range.js';
import { limitKey, runId } from './names.js';
import { validate } from './validation/validate.js';

export const pageQuery = {
  limit: z.coerce.number().int().min(1).max(1000).default(50).meta({ description: 'Page size.' }),
  cursor: z
    .string()
    .max(1000)
    .optional()
    .meta({ description: 'The `next` value of the previous page. Valid only for the same list and filter.' }),
};

export const tenantFilter = limitKey.optional().meta({ description: 'Only the work of this tenant.' });

/** The option `tenant` of a list in the SDK. Throws INVALID_INPUT. */
export const listTenant = (tenant: string | undefined): string | undefined =>
  validate(tenantFilter, tenant, "The option 'tenant'");

export interface Page<T> {
  /** The items of this page. */
  readonly items: readonly T[];
  /** The cursor of the next page. Absent on the last page. */
  readonly next?: string;
}

/** `list` identifies the list, so that a cursor cannot be used with another. */
export function toCursor(list: string, place: unknown): string {
  return Buffer.from(JSON.stringify([list, place])).toString('base64url');
}

/** Throws INVALID_INPUT for a cursor that did not come from this list. */
export function fromCursor<T>(list: string, schema: z.ZodType<T>, cursor: string | undefined): T | undefined {
  if (cursor === undefined) return undefined;
  const read = z.tuple([z.literal(list), schema]).safeParse(parsed(cursor));
  if (read.success) return read.data[1] as T;
  throw InvalidInput('The query', 'cursor: it is not a `next` value from this list');
}

function parsed(cursor: string): unknown {
  return tryParse(Buffer.from(cursor, 'base64url').toString());
}

/** The sort key of an item in a chronological list. */
export const chronologicalKey = ({ id, openedAt }: { readonly id: string; readonly openedAt: number }): string =>
  `${String(openedAt).padStart(13, '0')} ${id}`;

/** A position in a chronological list, as stored in a cursor. */
export const chronologicalCursor = z.strictObject({ id: runId, openedAt: z.int().min(0).max(9_999_999_999_999) });

/** A page of an in-memory list, ordered by an immutable key. */
export function pageByKey<T>(
  list: string,
  all: readonly T[],
  keyOf: (item: T) => string,
  { limit, cursor }: { readonly limit: number; readonly cursor?: string | undefined },
): Page<T> {
  const after = fromCursor(list, z.string(), cursor);
  const ordered = [...all].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : keyOf(a) > keyOf(b) ? 1 : 0));
  const rest = after === undefined ? ordered : ordered.filter((item) => keyOf(item) > after);
  const items = rest.slice(0, limit);
  return rest.length > limit ? { items, next: toCursor(list, keyOf(items.at(-1)!)) } : { items };
}

/** Like pageByKey(), for a store that reads only a range. It may return more. */
export async function pageInStore<T>(
  list: string,
  read: (range: NameRange) => Promise<readonly T[]>,
  keyOf: (item: T) => string,
  at: { readonly limit: number; readonly cursor?: string | undefined },
): Promise<Page<T>> {
  return pageByKey(
    list,
    await read({ after: fromCursor(list, z.string(), at.cursor), limit: at.limit + 1 }),
    keyOf,
    at,
  );
}

/** A query parameter that may be repeated. */
export function many<S extends z.ZodType<string>>(item: S) {
  return z
    .union([item, z.array(item).max(100)])
    .transform((given) => (Array.isArray(given) ? given : [given]) as z.output<S>[])
    .optional();
}

export const flag = z
  .enum(['true', 'false'])
  .transform((given) => given === 'true')
  .optional();

/** The last item of a full page, after which the next page begins. */
export const lastOfFull = <T>(items: readonly T[], size: number): T | undefined =>
  items.length < size ? undefined : items.at(-1);
