// Declares Redis keys and channels. Each feature has a keys.ts, and app/catalog.ts combines them. Names follow the
// name grammar, so user input cannot forge a key. Scripts write KEY.held(instance), which script-keys.ts expands.

/** A name under MUSTER_PREFIX. A function if there is one key per run, agent, limit and so on. */
type Name = string | ((...of: never[]) => string);

export interface KeyKind<N extends Name = Name> {
  readonly name: N;
  /** The key's type, contents and lifetime. */
  readonly description: string;
  /** For scripts, if `name` does more than insert its arguments: the name, given `tag(id)` of task/ids.lua. */
  readonly ofTag?: (tag: string) => string;
}

type KeyKinds = Readonly<Record<string, KeyKind>>;

/** The full key names, including the prefix. */
export type NamesOf<Kinds extends KeyKinds> = {
  readonly [K in keyof Kinds]: Kinds[K]['name'] extends string ? string : Kinds[K]['name'];
};

/** What the store of one feature needs: the names of its keys, and the prefix for its scripts. */
export type KeysOf<Kinds extends KeyKinds> = NamesOf<Kinds> & { readonly prefix: string };

export const key = <N extends Name>(name: N, description: string): KeyKind<N> => ({ name, description });

/** By the name that scripts use. Complete once app/catalog.ts is loaded. */
export const keyKinds = new Map<string, KeyKind>();

export function defineKeys<Kinds extends KeyKinds>(kinds: Kinds): Kinds {
  for (const [name, kind] of Object.entries(kinds)) keyKinds.set(name, kind);
  return kinds;
}

export function namesBelow<Kinds extends KeyKinds>(prefix: string, kinds: Kinds): NamesOf<Kinds> {
  const names = Object.entries(kinds).map(([kind, { name }]) => {
    if (typeof name === 'string') return [kind, `${prefix}:${name}`];
    const below = name as (...of: unknown[]) => string;
    return [kind, (...of: unknown[]) => `${prefix}:${below(...of)}`];
  });
  return Object.fromEntries(names);
}
