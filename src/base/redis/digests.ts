// The digests of the scripts, by path. The build fills this table (scripts/build.cjs), because scripts are slow to
// link, and a process needs their source only if Redis does not have them.

/** loadScript() sends the plain script, and loadReader() one of the others. */
export type Variant = 'plain' | 'reader' | 'readOnly';
export type Digests = Readonly<Partial<Record<Variant, string>>>;

export const BUILT_DIGESTS: Readonly<Record<string, Digests>> = {};
