// The order in which a terminal shows the chunks of parallel steps and tasks.
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { Untangler } from '../../../src/interfaces/cli/output/untangler.js';

function terminal() {
  const clock = new ManualClock();
  let text = '';
  const isInLine = () => /[^\n]$/.test(text);
  const endLine = () => (text += isInLine() ? '\n' : '');
  const untangler = new Untangler({ isInLine, endLine, print: ({ data }) => (text += data) }, clock, 't');
  /** `segment`: a task, or 'task/step'. */
  const add = (segment: string, data: string, ms = 0): void => {
    const [task, step] = segment.split('/') as [string, string?];
    const at = new Date(ms).toISOString();
    untangler.add({ type: 'chunk', cursor: '', task, segment, data, attempt: 1, at, ...(step && { step }) });
  };
  return { clock, untangler, add, text: () => text };
}

it.each([
  ['tasks', 'a', 'b'],
  ['steps', 't/a', 't/b'],
])('prints whole lines of parallel %s', (_, a, b) => {
  const { untangler, add, text } = terminal();
  for (const word of ['1 ', '2\n', '3 ', '4']) {
    add(a, `a${word}`);
    add(b, `b${word}`);
  }
  untangler.flush();
  expect(text().split('\n').sort()).toEqual(['a1 a2', 'a3 a4', 'b1 b2', 'b3 b4']);
});

it('keeps the order of sequential code, and holds it only until the previous passage is quiet', () => {
  const { clock, add, text } = terminal();
  for (const [i, segment] of ['t', 't/a', 't', 't/b'].entries()) add(segment, String(i));
  add('t', '4', 1000);
  expect(text()).toBe('01234');
  add('t/c', '5', 1000);
  expect(text()).toBe('01234');
  clock.advance(500);
  expect(text()).toBe('012345');
});

it('never prints a held chunk that was discarded', () => {
  const { untangler, add, text } = terminal();
  add('a', 'kept');
  add('b', 'wrong');
  untangler.discard(['b']);
  untangler.flush();
  expect(text()).toBe('kept');
});
