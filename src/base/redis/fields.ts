// Declares the fields of a Redis hash: the name in code, the name in Redis, and the meaning. Redis stores field names
// with every task, so they are short. Each feature declares its hashes in its keys.ts. Scripts write TASK.state, which
// base/redis/script-text.ts replaces with 's'.

export interface Field<T> {
  /** Its name in Redis. */
  readonly stored: string;
  readonly meaning: string;
  /** Converts the stored string to the value. */
  readonly read: (text: string) => T;
  readonly isUsual?: true;
}

export const text = (stored: string, meaning: string): Field<string> => ({ stored, meaning, read: String });
export const number = (stored: string, meaning: string): Field<number> => ({ stored, meaning, read: Number });
/** 1, or absent. */
export const flag = (stored: string, meaning: string): Field<boolean> => ({
  stored,
  meaning,
  read: (value) => value === '1',
});
export const json = (stored: string, meaning: string): Field<unknown> => ({ stored, meaning, read: JSON.parse });
/** ms since 1970, by Redis's clock. */
export const time = number;
/** Marks a field that most records have. A script learns the names of the others only if it meets one. */
export const usual = <T>(field: Field<T>): Field<T> => ({ ...field, isUsual: true });

type Fields = Readonly<Record<string, Field<unknown>>>;

/** By the name that scripts use. Complete once app/catalog.ts is loaded. */
export const hashes = new Map<string, Fields>();

export function defineHash<F extends Fields>(name: string, fields: F): F {
  hashes.set(name, fields);
  return fields;
}

/** The values of a hash, by their names in code; unset fields are left out. */
export type Values<F extends Fields> = { readonly [Name in keyof F]?: ReturnType<F[Name]['read']> };

const names = new WeakMap<Fields, ReadonlyMap<string, string>>();

/** The name of each field in code, by its abbreviation in Redis. */
export const namesByStored = (fields: Fields): ReadonlyMap<string, string> =>
  names.getOrInsertComputed(fields, () => new Map(Object.entries(fields).map(([name, field]) => [field.stored, name])));

/** Converts an HGETALL reply. Unknown fields, such as those of a later version, are omitted. */
export function readHash<F extends Fields>(fields: F, stored: Readonly<Record<string, string>>): Values<F> {
  const byStored = namesByStored(fields);
  const values: Record<string, unknown> = {};
  for (const key in stored) {
    const name = byStored.get(key);
    if (name !== undefined) values[name] = fields[name]!.read(stored[key]!);
  }
  return values as Values<F>;
}

/** Field, value, ... as a script returns them, as an object. */
export function recordOf(fields: readonly string[]): Record<string, string> {
  const record: Record<string, string> = {};
  for (let i = 0; i < fields.length; i += 2) record[fields[i]!] = fields[i + 1]!;
  return record;
}

/** Field, value, ... or member, score, ... as Redis returns them, in pairs. */
export function* pairs(flat: readonly string[]): Generator<[string, string]> {
  for (let i = 0; i < flat.length; i += 2) yield [flat[i]!, flat[i + 1]!];
}

/** The arguments for HSET: field, value, ... of the fields that are set. */
export function hashArguments<F extends Fields>(
  fields: F,
  values: { readonly [Name in keyof F]?: string | number | boolean | undefined },
): (string | number)[] {
  const stored: (string | number)[] = [];
  for (const name in values) {
    const value = values[name];
    if (value === undefined || value === false) continue;
    stored.push(fields[name]!.stored, value === true ? 1 : value);
  }
  return stored;
}
