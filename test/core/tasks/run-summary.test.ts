import { readLabels } from '../../../src/core/queue/task/labels.js';
import { summaryOf } from '../../../src/modules/views/tasks/runs.js';

it('lists failed first, then unfinished, then the rest, largest first', () => {
  const summary = summaryOf([
    { capability: 'build', status: 'completed', tasks: 900 },
    { capability: 'lint', status: 'completed', tasks: 950 },
    { capability: 'test', status: 'completed', tasks: 10 },
    { capability: 'test', status: 'running', tasks: 2 },
    { capability: 'ship', status: 'dead', tasks: 1 },
  ]);
  expect(summary.capabilities.map(({ capability }) => capability)).toEqual(['ship', 'test', 'lint', 'build']);
  expect(summary.capabilities[1]).toEqual({ capability: 'test', tasks: 12, states: { completed: 10, running: 2 } });
  expect(summary.states).toEqual({ completed: 1860, running: 2, dead: 1 });
  expect(summary.other_capabilities).toBe(0);
});

it('reports how many capabilities it omits', () => {
  const many = Array.from({ length: 600 }, (_, i) => ({ capability: `c${i}`, status: 'ready' as const, tasks: 1 }));
  const { capabilities, other_capabilities: others } = summaryOf(many);
  expect([capabilities.length, others]).toEqual([500, 100]);
});

it('parses labels as typed', () => {
  expect(readLabels(['team=core', 'url=a=b', 'urgent', 'note='])).toEqual({
    team: 'core',
    url: 'a=b',
    urgent: null,
    note: '',
  });
});

it('never drops the value of a repeated label', () => {
  for (const typed of [
    ['a', 'a=1'],
    ['a=1', 'a'],
    ['a=1', 'a=1'],
  ])
    expect(readLabels(typed)).toEqual({ a: '1' });
  expect(() => readLabels(['a=1', 'a=2'])).toThrow('give only one');
});
