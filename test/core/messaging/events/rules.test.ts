// Event filtering matches the broker's topic exchanges, in bounded time for any pattern.
import * as fc from 'fast-check';
import { matchesFilter, matchesTopic, placeOf } from '../../../../src/core/messaging/events/rules.js';

describe('a pattern', () => {
  it.each([
    ['#', 'task.completed', true],
    ['task.*', 'task.completed', true],
    ['task.*', 'task', false],
    ['task.*', 'task.a.b', false],
    ['task.#', 'task', true],
    ['task.#', 'task.a.b', true],
    ['#.b', 'task.a.b', true],
    ['#.b', 'b', true],
    ['#.b.#', 'a.b.c', true],
    ['*.*', 'a.b', true],
    ['*', 'a.b', false],
    ['*.#', 'a', true],
    ['#.*', 'a', true],
    ['*.#.*', 'a', false],
    ['tas', 'task', false],
    ['task.completed', 'task.completed', true],
  ])('%s on %s: %s', (pattern, topic, expected) => {
    expect(matchesTopic(pattern, topic)).toBe(expected);
  });

  it('matches the reference implementation for any pattern and topic', async () => {
    // Slow reference implementation: tries every '#' at every length.
    const slow = ([part, ...rest]: string[], words: string[]): boolean => {
      if (part === undefined) return words.length === 0;
      if (part === '#') return slow(rest, words) || (words.length > 0 && slow([part, ...rest], words.slice(1)));
      return words.length > 0 && (part === '*' || part === words[0]) && slow(rest, words.slice(1));
    };
    const parts = fc.array(fc.constantFrom('a', 'b', '*', '#'), { minLength: 1, maxLength: 7 });
    const words = fc.array(fc.constantFrom('a', 'b'), { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(parts, words, (pattern, topic) => {
        expect(matchesTopic(pattern.join('.'), topic.join('.'))).toBe(slow([...pattern], topic));
      }),
      { numRuns: 5000 },
    );
  });

  it('matches in O(pattern * topic) time, even if it consists only of #', () => {
    const hostile = `${'#.a.'.repeat(49)}#.b`;
    const topic = 'a.'.repeat(99).concat('a');
    // With each '#' tried at every length this would outlast the test run.
    expect(matchesTopic(hostile, topic)).toBe(false);
    expect(matchesTopic('#.'.repeat(99).concat('#'), topic)).toBe(true);
  });
});

describe('a filter', () => {
  const text = JSON.stringify({ event: 'task.started', task: 'run-1.build', capability: 'make', agent: 'ann' });
  it.each([
    [{}, true],
    [{ task: 'run-1.build' }, true],
    [{ task: 'run-1' }, false],
    [{ run: 'run-1' }, true],
    [{ run: 'run-1.build' }, false],
    [{ agent: 'ann', capability: 'make' }, true],
    [{ agent: 'bob', capability: 'make' }, false],
    [{ pattern: 'task.*', agent: 'ann' }, true],
    [{ pattern: 'run.*', agent: 'ann' }, false],
    [{ pattern: ['run.*', 'task.started'] }, true],
    [{ pattern: ['run.*', 'letter.*'] }, false],
    [{ capability: 'constructor' }, false],
  ])('%j: %s', (filter, expected) => {
    expect(matchesFilter(filter, 'task.started', text)).toBe(expected);
  });

  it('always passes notices of missing events', () => {
    expect(matchesFilter({ pattern: 'x', agent: 'nobody' }, 'gap', '{"event":"gap"}')).toBe(true);
  });

  it('passes the workflow events of a run', () => {
    const text = '{"workflow":"run-1.ship","step":"review"}';
    expect(matchesFilter({ run: 'run-1' }, 'workflow.step.completed', text)).toBe(true);
    expect(matchesFilter({ run: 'run' }, 'workflow.step.completed', text)).toBe(false);
  });

  it('does not treat a field of another type as a name', () => {
    expect(matchesFilter({ run: 'a' }, 'x', '{"task":{"run":"a"},"run":["a"]}')).toBe(false);
  });
});

it('a cursor never moves backwards or hides missing events', async () => {
  const ids = fc.record({ oldest: fc.integer({ min: 1, max: 30 }), length: fc.integer({ min: 0, max: 30 }) });
  await fc.assert(
    fc.property(ids, fc.integer({ min: 0, max: 70 }), fc.boolean(), ({ oldest, length }, seq, same) => {
      const at = (n: number) => `${n}-1700000000000`;
      const newest = oldest + length - 1;
      const isThere = length > 0 && seq >= oldest && seq <= newest;
      const place = placeOf(same ? at(seq) : `${seq}-1600000000000`, {
        ...(length === 0 ? {} : { first: at(oldest), last: at(newest) }),
        ...(isThere ? { there: at(seq) } : {}),
      });
      const next = Number(place.after.split('-')[0]) + 1;
      if (place.gap?.reason !== 'rewound') expect(next).toBeGreaterThan(seq);
      if (place.gap === undefined) expect(next).toBe(seq + 1);
      else expect(place.gap.to).toBe(next - 1);
      if (isThere) expect(place.gap?.reason).toBe(same ? undefined : 'rewound');
    }),
  );
});
