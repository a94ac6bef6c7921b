// Backlogs of 1 to 10,000 tasks outlast outages of 5 seconds to 30 minutes, with default options.
import { describeOutages, type Size } from './outage-world.js';

const SECONDS = [5, 75, 1800];

describeOutages([
  ...[1, 2, 4, 5, 6, 12, 50, 1000].flatMap((tasks) => SECONDS.map((seconds): Size => [tasks, seconds, 1])),
  ...[6, 50].flatMap((tasks) => SECONDS.map((seconds): Size => [tasks, seconds, 3])),
  [10_000, 5, 1],
  [10_000, 1800, 3],
]);
