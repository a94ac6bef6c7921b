// `muster task stream` and `muster submit --stream`.
import { capability, workflow } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, muster, start } from './terminal.js';

let fleet: World;
let fail: (() => void) | undefined;

beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  const say = capability('say').handle(async (chunks, { emit }) => {
    for (const chunk of chunks as unknown[]) await emit(chunk);
    return 'the result';
  });
  const stumble = capability('stumble', { retry: { base_ms: 1, max_attempts: 2 } }).handle(
    async (_, { emit, attempt }) => {
      await emit(`attempt ${attempt}`);
      if (attempt === 1) await new Promise<void>((resolve) => (fail = resolve));
      throw new Error('it broke');
    },
  );
  const parent = workflow('parent', async (_, flow) => {
    await flow.step('before', () => flow.context.emit('before'));
    await flow.task('child', 'say', ['be', 'low']);
    await flow.context.emit('after');
  });
  await fleet.join('ann', [say, stumble, parent]);
});
afterAll(() => fleet.close());

const run = (...words: string[]) => muster(words, environmentOf(fleet));
const linesOf = (out: string) =>
  out
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));

it('prints text as text and other chunks as JSON, without terminal escapes', async () => {
  const chunks = [
    'Hel',
    'lo\r',
    '\n\u001b',
    ']0;title\u0007',
    { found: 2 },
    { type: 'start-step' },
    { type: 'text-delta', id: '0', delta: 'a model' },
    { type: 'tool-input-available', toolCallId: 'c', toolName: 'search', input: {} },
  ];
  const { code, out, err } = await run('submit', 'say', JSON.stringify(chunks), '--stream');
  expect([code, out]).toEqual([0, 'Hello\n␛]0;title�\n{"found":2}\na model\n']);
  expect(err).toContain('[tool search]');
});

it('prints the result of a task that emits nothing', async () => {
  expect((await run('submit', 'say', '[]', '--stream')).out).toBe('"the result"\n');
});

it('prints one JSON document per line, and resumes after a cursor', async () => {
  const lines = linesOf((await run('submit', 'say', '["a","b"]', '--stream', '--json')).out);
  expect(lines).toMatchObject([{ data: 'a' }, { data: 'b' }, { type: 'end' }, { output: 'the result' }]);
  expect(await run('task', 'stream', lines[0].task, '--after', lines[0].cursor)).toEqual({
    code: 0,
    out: 'b\n',
    err: '',
  });
});

it('prints a tree, and names the task whenever it changes', async () => {
  const { id } = await fleet.client.submit('parent');
  const { code, out, err } = await run('task', 'stream', id, '--tree');
  const [child] = await fleet.client.tasks({ parent: id });
  expect([code, out, err]).toEqual([0, 'before\nbelow\nafter\n', `[${child!.id}]\n[${id}]\n`]);
});

it('reports a reset, and exits with 1 if the task fails', async () => {
  const { id } = await fleet.client.submit('stumble');
  const following = start(['task', 'stream', id], environmentOf(fleet));
  await eventually(
    async () => following.out(),
    (out) => out === 'attempt 1',
  );
  fail!();
  const { code, out, err } = await following.ended;
  expect([code, out]).toEqual([1, 'attempt 1\nattempt 2\n']);
  expect(err).toMatch(/was discarded.*\n.* failed: it broke\n$/);
});

it('stops waiting at --wait-timeout', async () => {
  const { code, out } = await run('submit', 'unoffered', '--stream', '--wait-timeout', '100ms', '--json');
  expect(linesOf(out)).toMatchObject([{ timed_out: true }]);
  expect(code).toBeGreaterThan(1);
});
