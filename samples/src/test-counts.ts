// Parses test counts from a test runner's output. They are informational: the exit code decides whether the tests
// passed.
import { z } from 'zod';

export const testCountsSchema = z.object({
  runner: z.enum(['node', 'jest', 'pytest', 'unittest']),
  total: z.int(),
  passed: z.int(),
  failed: z.int(),
  skipped: z.int(),
});

export type TestCounts = z.infer<typeof testCountsSchema>;

/** Sums all summaries in the output, since a script may start several runs. Returns `null` if there is none. */
export function testCounts(output: string): TestCounts | null {
  return nodeCounts(output) ?? jestCounts(output) ?? pytestCounts(output) ?? unittestCounts(output);
}

/** The sum of the numbers that `pattern` captures. */
const sumOf = (text: string, pattern: RegExp): number =>
  [...text.matchAll(pattern)].reduce((total, [, count]) => total + Number(count), 0);

/** `=== 1 failed, 3 passed, 2 skipped in 0.12s ===`, without the signs in quiet mode. */
function pytestCounts(output: string): TestCounts | null {
  const text = output.match(/^(?:=+ )?(?:no tests ran|\d+ [a-z][a-z\d ,]*) in \d+\.\d+s\b/gm)?.join('\n');
  if (text === undefined || !/passed|failed|error|skipped|deselected|no tests|collected/.test(text)) return null;
  const passed = sumOf(text, /(\d{1,9}) x?passed/g);
  const failed = sumOf(text, /(\d{1,9}) (?:failed|error)/g);
  const skipped = sumOf(text, /(\d{1,9}) (?:skipped|xfailed)/g);
  return { runner: 'pytest', total: passed + failed + skipped, passed, failed, skipped };
}

/** `Ran 6 tests in 0.001s`, and after an empty line `OK` or `FAILED (failures=1, skipped=2)`. */
function unittestCounts(output: string): TestCounts | null {
  const text = output.match(/^Ran \d+ tests? in \S+\n\n.*/gm)?.join('\n');
  if (text === undefined) return null;
  const total = sumOf(text, /^Ran (\d{1,9})/gm);
  const failed = sumOf(text, /(?:\(|, )(?:failures|errors|unexpected successes)=(\d{1,9})/g);
  const skipped = sumOf(text, /(?:skipped|expected failures)=(\d{1,9})/g);
  // Each failing subtest counts as a failure.
  return { runner: 'unittest', total, passed: Math.max(0, total - failed - skipped), failed, skipped };
}

/** `# pass 3` in TAP, `ℹ pass 3` in the spec reporter. */
function nodeCounts(output: string): TestCounts | null {
  const sums: Record<string, number> = {};
  for (const match of output.matchAll(/^(?:#|ℹ) (tests|pass|fail|cancelled|skipped|todo) (\d{1,9})$/gm)) {
    sums[match[1]!] = (sums[match[1]!] ?? 0) + Number(match[2]);
  }
  const { tests, pass = 0, fail = 0, cancelled = 0, skipped = 0, todo = 0 } = sums;
  if (tests === undefined) return null;
  return { runner: 'node', total: tests, passed: pass, failed: fail + cancelled, skipped: skipped + todo };
}

/** `Tests:       1 failed, 2 skipped, 3 passed, 6 total`. */
function jestCounts(output: string): TestCounts | null {
  const summaries = [...output.matchAll(/^Tests: +(.*\d+ total)$/gm)].map((match) => match[1]!);
  if (summaries.length === 0) return null;
  const sum = (word: string) =>
    summaries.reduce((total, text) => total + Number(new RegExp(`(\\d{1,9}) ${word}`).exec(text)?.[1] ?? 0), 0);
  return {
    runner: 'jest',
    total: sum('total'),
    passed: sum('passed'),
    failed: sum('failed'),
    skipped: sum('skipped') + sum('todo'),
  };
}
