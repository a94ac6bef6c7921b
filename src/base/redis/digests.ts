// The digests of the task scripts, by path. The build fills this table (scripts/build.cjs), because these scripts are
// slow to link, and a process needs their source only if Redis does not have them.

export const BUILT_DIGESTS: Readonly<Record<string, string>> = {};
