import { attemptColumn } from '../../../src/core/tasks/rules/attempt-count.js';

it.each([
  ['before the first attempt', 'ready', [0, 0], '0/3'],
  ['in the first', 'running', [0, 0], '1/3'],
  ['in the second', 'running', [1, 0], '2/3'],
  ['between the first and the second', 'retrying', [1, 0], '1/3'],
  ['dead after three failures', 'dead', [3, 0], '3/3'],
  ['completed by the last one', 'completed', [2, 0], '3/3'],
  ['lost with three agents, then three failures', 'dead', [3, 3], '3/3 +3 lost'],
  ['lost with six agents', 'dead', [0, 6], '0/3 +6 lost'],
  ['dead at once after it had waited many times', 'dead', [1, 0], '1/3'],
] as const)('counts only attempts that count towards the maximum: %s', (_, status, [failed, lost], shown) => {
  const attempt = failed + lost + (status === 'running' || status === 'completed' ? 1 : 0);
  expect(attemptColumn({ status, attempt, failed_attempts: failed, max_attempts: 3, lost_attempts: lost })).toBe(shown);
});
