// Filters of triggers, and the trimming of large events.
import * as fc from 'fast-check';
import { valueAt } from '../../../../src/modules/automation/patterns/template.js';
import { filterProblem } from '../../../../src/modules/automation/triggers/check-filter.js';
import type { EventTrigger } from '../../../../src/modules/automation/triggers/contract.js';
import { mismatch, type Path } from '../../../../src/modules/automation/triggers/filter.js';
import { isKept, trim } from '../../../../src/modules/automation/triggers/trim.js';
import { GITHUB } from './deliveries.js';

type Match = EventTrigger['when']['match'];

function matches(match: Match, event: unknown): boolean {
  const when = { ...GITHUB, match };
  expect(filterProblem(when)).toBeUndefined();
  return mismatch(when, 'push', { event, delivery: { type: 'push' } }) === undefined;
}

const event = {
  ref: 'refs/tags/v1',
  title: 'a && b || c',
  cron: '*/5 * * * *',
  draft: false,
  labels: [{ name: 'no-deploy' }, { name: 'bug' }],
  commits: [{ added: ['README.md'] }, { added: ['docs/a.md', 'b.ts'] }],
  none: [],
};

it.each<[Match, boolean]>([
  [{ ref: 'refs/tags/*' }, true],
  [{ ref: 'refs/heads/*' }, false],
  [{ ref: 'refs/tags/\\*' }, false],
  [{ cron: '*/5 * * * *' }, true],
  [{ 'labels.name': 'bug' }, true],
  [{ 'labels.*.name': 'bug', 'labels[].name': 'no-*', 'labels[1].name': 'bug' }, true],
  [{ 'labels.name': 'deploy' }, false],
  [{ 'labels.0.name': 'bug' }, false],
  [{ 'commits.added': 'docs/*.md' }, true],
  [{ missing: null, 'labels.length': 2 }, true],
  [{ none: null }, false],
  ["${event.ref.startsWith('refs/tags/') && !event.draft}", true],
  ["${event.ref.endsWith('v1') && event.draft}", false],
  ["${event.draft && event.missing || delivery.type == 'push'}", true],
  ["${event.title == 'a && b || c'}", true],
  ["${event.title.includes('&&')}", true],
  ["${event.labels.name.includes('deploy')}", false],
  ["${!event.labels.name.includes('bug')}", false],
  ["${event.labels.name == 'bug' && event.labels.name != 'deploy'}", true],
  ["${event.missing ?? event.ref == 'refs/tags/v1'}", true],
  ['${event.missing == null && event.none != null && !event.none}', true],
  ['${event.draft}${event.labels}', true],
  ['true', true],
  ['false', false],
])('evaluates %j as %s', (match, expected) => {
  expect(matches(match, event)).toBe(expected);
});

it('reads * like a regular expression', async () => {
  const textOf = (...letters: string[]) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 6 });
  await fc.assert(
    fc.property(textOf('a', 'b', '*'), textOf('a', 'b'), (pattern, text) => {
      expect(matches({ text: pattern }, { text })).toBe(new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(text));
    }),
    { numRuns: 500 },
  );
});

function pathsIn(value: unknown): Path[] {
  if (typeof value !== 'object' || value === null) return [[]];
  const inner = Object.entries(value).flatMap(([name, one]) => pathsIn(one).map((path) => [name, ...path]));
  return [[], ['length'], ...inner];
}

it('trims an event to its limit, and never passes off a changed value as kept', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ depthSize: 'medium' }), fc.integer({ min: 10, max: 200 }), (value, bytes) => {
      const trimmed = trim(value, bytes);
      expect(Buffer.byteLength(JSON.stringify([trimmed.event, ...trimmed.partial]))).toBeLessThanOrEqual(bytes + 2);
      for (const path of pathsIn(value))
        if (isKept(trimmed, path)) expect(valueAt(trimmed.event, path)).toEqual(valueAt(value, path));
    }),
    { numRuns: 500 },
  );
});

it('keeps the small fields of a large event', () => {
  const commit = { added: Array(1000).fill('file'), id: 'a1' };
  const trimmed = trim({ commits: [commit], head_commit: commit, after: 'a1' }, 500);
  const paths = ['after', 'head_commit.id', 'commits.0.id', 'commits.0.added', 'commits.added'];
  expect(paths.map((path) => isKept(trimmed, path.split('.')))).toEqual([true, true, true, false, false]);
});
