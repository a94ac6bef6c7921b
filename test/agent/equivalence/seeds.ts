import { range } from './program.js';

const { MUSTER_TEST_SEED: seed, MUSTER_TEST_PROGRAMS: programs } = process.env;

/** MUSTER_TEST_PROGRAMS replaces `count`, and MUSTER_TEST_SEED replaces `first`. */
export const seeds = (count: number, first = 1): number[] =>
  range(Number(programs ?? count)).map((i) => Number(seed ?? first) + i);
