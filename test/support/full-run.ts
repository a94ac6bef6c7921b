// For tests that only `npm run test:full` runs (docs/internals/testing.md, "What only the full run has").
import { IS_FULL_RUN } from './seeds.js';

/** Declares an expensive test that repeats, with more steps or processes, what cheaper tests check in every run. */
export const itInFullRun: jest.It = IS_FULL_RUN ? it : it.skip;
