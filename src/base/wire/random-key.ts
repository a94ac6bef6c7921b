// The idempotency keys that HTTP clients make up so that they can retry. `muster/client` loads this file.

/** Such a key is not recorded as a task's source id. Python's client has the same prefix. */
export const RANDOM_KEY_PREFIX = 'muster-random-';
