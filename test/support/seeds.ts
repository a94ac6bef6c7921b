// Seeds for random tests with their own generator. seed.cjs does the same for fast-check.

/** MUSTER_TEST_SEED, which `npm run test:full` draws, or else the fixed seed. */
export const seedOr = (fixed: number): number => Number(process.env.MUSTER_TEST_SEED || fixed);

export const testSeeds = (count: number, first = 1): number[] =>
  Array.from({ length: count }, (_, i) => seedOr(first) + i);

/**
 * The number of cases for an expensive random test: `full` with MUSTER_TEST_SEED, and otherwise the first third. The
 * fixed seed tries the same cases in every run, so the time is better spent on a fresh one.
 */
export const caseCount = (full: number): number => (process.env.MUSTER_TEST_SEED ? full : Math.ceil(full / 3));
export const IS_FULL_RUN = Boolean(process.env.MUSTER_TEST_SEED);
