// What the CLI says about the waits, failures and output of a tree that is three levels deep.
import { capability, workflow } from '../../../src/index.js';
import { aQuestion } from '../../integrations/coding/support.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster, start } from './terminal.js';

jest.setTimeout(40_000);

/** Fills a stored message, so that each wrapper pushes its end out. */
const CAUSE = `\u001b]0;x\u0007 it began\n${'and so on '.repeat(192)}run 'muster budget raise'`;
const QUESTION = `May I run ${'a long command '.repeat(20)}to its end?`;

let w: World;
let release = (): void => undefined;

beforeAll(async () => {
  w = await world();
  await w.manager();
  const held = () => new Promise<void>((resolve) => (release = resolve));
  const ask = capability('ask').handle(async (_, context) => {
    const decision = context.decision('call 1', { question: QUESTION });
    // Work in progress keeps the handler from being suspended.
    await context.once('work', held);
    return (await decision).approved;
  });
  const fail = capability('fail', { retry: { max_attempts: 1 } }).handle(() => Promise.reject(new Error(CAUSE)));
  const say = capability('say').handle(async (chunks, { emit }) => {
    for (const chunk of chunks as unknown[]) await (chunk === 'hold' ? held() : emit(chunk));
    return { said: true, password: 'hunter2' };
  });
  type Leaf = { leaf: string; input?: never };
  const middle = workflow('middle', (given, flow) => flow.task('inner', (given as Leaf).leaf, (given as Leaf).input));
  const top = workflow('top', (given, flow) => flow.task('outer', 'middle', given));
  await w.join('ann', [ask, fail, say, middle, top]);
});
afterAll(() => w.close());

const run = (...words: string[]) => muster(words, environmentOf(w));

it('names the open approval of a running task, also on its ancestors, and never answers it for them', async () => {
  const other = await w.client.submit('top', { leaf: 'unoffered' });
  const { id } = await w.client.submit('top', { leaf: 'ask' });
  const { task } = await aQuestion(w.client);
  const command = `muster task approve ${task} --key "call 1"`;
  expect((await json(['task', 'why', task], environmentOf(w))).document).toMatchObject({
    reason: 'running',
    hint: command,
    action: { do: 'approve', task, key: 'call 1', question: QUESTION },
  });
  for (const asked of [task, id]) {
    const { out } = await run('task', 'why', asked);
    expect(out).toContain(`is waiting for an approval: approve it with '${command}'`);
    expect(out).toContain(QUESTION);
  }
  expect((await run('task', 'why', other.id)).out).not.toContain('approval');
  for (const words of [
    ['approve', id],
    ['refuse', id, '--reason', 'no'],
    ['approve', task, '--key', 'call 2'],
  ]) {
    const { code, err } = await run('task', ...words);
    expect(code).not.toBe(0);
    expect(err).toContain(command);
  }

  const refused = await run('task', 'refuse', task, '--key', 'call 1', '--reason', 'no');
  expect(refused.out).toBe(`${task} refused; the task resumes to handle the refusal\n`);
  expect((await run('task', 'why', id)).out).not.toContain('approval');
  release();
  expect(await w.client.result(id)).toBe(false);
});

it('shows the whole root cause at each level of a failure, and its start in a list', async () => {
  const { id } = await w.client.submit('top', { leaf: 'fail' });
  expect((await w.client.outcome(id)).error?.message).not.toContain('budget raise');
  const [leaf] = await w.client.tasks({ root: id, capability: 'fail' });
  for (const asked of [id, leaf!.parent!, leaf!.id]) {
    const { out } = await run('task', 'why', asked);
    expect(out).toContain(`␛]0;x� it began ${'and so on '.repeat(192)}run 'muster budget raise'`);
    if (asked !== leaf!.id) expect(out).toContain(`the root cause is in task ${leaf!.id}`);
  }
  expect((await run('workflow', 'steps', id)).out).toContain('failed: … ␛]0;x� it began');
});

const call = (toolCallId: string, title: string, input: object) => ({
  type: 'tool-input-available',
  toolCallId,
  toolName: 'execute',
  title,
  input,
});

it('prints each tool call once and while it runs, with its approval and its failure', async () => {
  const approval = (state: string) => ({
    type: 'data-approval',
    id: 'a',
    data: { toolCallId: 'a', task: 't1', key: 'call 1', state },
  });
  const { id } = await w.client.submit('say', [
    call('a', 'bash', {}),
    call('b', 'bash', {}),
    call('a', 'bash', { command: 'npm' }),
    call('a', 'npm test', { command: 'npm test' }),
    approval('waiting'),
    approval('approved'),
    { type: 'tool-output-error', toolCallId: 'a', errorText: '2 tests\nfailed' },
    call('b', 'bash', { command: 'sleep 9' }),
    'hold',
    call('b', 'bash', { command: 'sleep 9', cwd: '.' }),
    { type: 'tool-output-available', toolCallId: 'b', output: '' },
  ]);
  const following = start(['task', 'stream', id], environmentOf(w));
  await eventually(
    async () => following.err(),
    (err) => err.includes('sleep 9'),
  );
  release();
  const { out, err } = await following.ended;
  expect([out, ...err.trimEnd().split('\n')]).toEqual([
    '',
    '[tool execute] npm test',
    `[tool execute] npm test is waiting for an approval: approve it with 'muster task approve t1 --key "call 1"', or refuse it with 'muster task refuse t1 --key "call 1" --reason TEXT'`,
    '[tool execute] npm test was approved',
    '[tool execute] npm test failed: 2 tests failed',
    '[tool execute] bash {"command":"sleep 9"}',
  ]);
});

it('points to --tree while a descendant emits, and shows the result of the workflow', async () => {
  const { id } = await w.client.submit('top', { leaf: 'say', input: ['below', 'hold'] });
  const following = start(['task', 'stream', id], environmentOf(w));
  await eventually(
    async () => following.err(),
    (err) => err.includes(`muster task stream ${id} --tree`),
  );
  release();
  expect(await following.ended).toMatchObject({ code: 0, out: '' });
  expect((await run('task', 'stream', id)).err).toContain('--tree');
  expect((await run('task', 'stream', id, '--json')).err).toBe('');
  expect((await run('workflow', 'show', id)).out).toMatch(/^output +{"said":true,"password":"\[redacted\]"}$/m);
});
