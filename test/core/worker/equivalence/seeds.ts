import { testSeeds } from '../../../support/seeds.js';

/** MUSTER_TEST_PROGRAMS replaces `count`, and MUSTER_TEST_SEED replaces `first`. */
export const seeds = (count: number, first = 1): number[] =>
  testSeeds(Number(process.env.MUSTER_TEST_PROGRAMS ?? count), first);
