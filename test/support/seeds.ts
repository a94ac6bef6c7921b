// The two settings of random tests: MUSTER_TEST_SEED selects the cases, and MUSTER_TEST_CASES how many of them run.
// seed.cjs passes the seed to fast-check.

/** MUSTER_TEST_SEED, which `npm run test:full` draws, or else the fixed seed. */
export const seedOr = (fixed: number): number => Number(process.env.MUSTER_TEST_SEED || fixed);

export const testSeeds = (count: number, first = 1): number[] =>
  Array.from({ length: count }, (_, i) => seedOr(first) + i);

const CASES = process.env.MUSTER_TEST_CASES || 'few';
if (CASES !== 'few' && CASES !== 'all') throw new Error(`MUSTER_TEST_CASES must be 'few' or 'all', not '${CASES}'.`);

/** `npm run test:full` sets MUSTER_TEST_CASES=all. */
export const IS_FULL_RUN = CASES === 'all';

/**
 * The number of cases for an expensive random test: `full` in a full run, and otherwise the first fifth. The fixed seed
 * tries the same cases in every run, so the time is better spent on a fresh one.
 */
export const caseCount = (full: number): number => (IS_FULL_RUN ? full : Math.ceil(full / 5));

/** The rows of an expensive table whose rows repeat one check: all in a full run, and otherwise the first `count`. */
export const sampleOf = <Row>(rows: readonly Row[], count = 1): Row[] => rows.slice(0, IS_FULL_RUN ? undefined : count);
