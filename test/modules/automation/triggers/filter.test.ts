// Filters of triggers, and the fields of trimmed events.
import * as fc from 'fast-check';
import { filterProblem } from '../../../../src/modules/automation/triggers/check-filter.js';
import type { EventTrigger } from '../../../../src/modules/automation/triggers/contract.js';
import { mismatch } from '../../../../src/modules/automation/triggers/filter.js';
import { isKept } from '../../../../src/modules/automation/triggers/release-0.7/trimmed.js';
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

it('knows which fields a delivery that release 0.7.0 has trimmed still has', () => {
  const trimmed = { event: { after: 'a1', commits: [{ id: 'a1' }] }, partial: [[], ['commits'], ['commits', '0']] };
  const paths = ['after', 'commits.0.id', 'commits.0.added', 'commits.length', 'commits', 'before'];
  expect(paths.filter((path) => isKept(trimmed, path.split('.')))).toEqual(['after', 'commits.0.id']);
});
