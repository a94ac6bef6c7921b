// A module hook that resolves `muster` in the examples to example-logins.mjs.
const EXAMPLES = new URL('../../examples/', import.meta.url).href;
const WITH_LOGINS = new URL('example-logins.mjs', import.meta.url).href;

export const resolve = (specifier, context, next) =>
  next(specifier === 'muster' && context.parentURL?.startsWith(EXAMPLES) ? WITH_LOGINS : specifier, context);
