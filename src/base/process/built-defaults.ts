// The defaults of the settings. The build fills them in (scripts/build.cjs), so that a command builds only the schemas
// of the settings that were given.

export const BUILT_DEFAULTS: object | undefined = undefined;
