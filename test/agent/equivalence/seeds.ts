import { range } from './program.js';

const { MUSTER_TEST_SEED: first = 1, MUSTER_TEST_PROGRAMS: programs } = process.env;

/** MUSTER_TEST_PROGRAMS replaces `count`. */
export const seeds = (count: number): number[] => range(Number(programs ?? count)).map((i) => Number(first) + i);
