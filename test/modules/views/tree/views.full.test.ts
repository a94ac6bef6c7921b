// Task trees in the CLI.
import { environmentOf, json, muster, start } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';
import { OFFERS } from './research.js';

let w: World;
beforeAll(async () => {
  w = await world();
  await Promise.all([w.join('ann', OFFERS), w.manager()]);
});
afterAll(() => w.close());

const printed = async (...words: string[]): Promise<string> => (await muster(words, environmentOf(w))).out;
const PATH = 'research / summarize 3';

it('draws a tree, and names its failed task in every command', async () => {
  const task = await w.client.submit('research', { mode: 'fail', sources: 12 });
  await w.client.outcome(task);
  const { task: failed } = await w.until('task.dead', { root: task.id, step: 'summarize 3' });
  const drawn = await printed('task', 'tree', task.id);
  expect(drawn).toMatch(/^├─ summarize 3 +failed .* 100 tokens +100 tokens, 0.2 usd +key-/m);
  expect(drawn).toMatch(/^└─ … 9 more /m);
  expect(drawn).toMatch(/^research \/ summarize 3: .*the source is empty$/m);
  expect(await printed('task', 'tree', task.id, '--all')).toContain('summarize 12');
  expect((await json(['task', 'tree', failed], environmentOf(w))).document.nodes).toHaveLength(15);
  expect((await muster(['task', 'tree', 'unknown'], environmentOf(w))).err).toContain("No task or run 'unknown'");

  await eventually(
    () => printed('dlq', 'list'),
    (text) => text.includes(failed),
  );
  const commands = [
    ['task', 'list'],
    ['task', 'show', failed],
    ['task', 'why', failed],
    ['runs'],
    ['dlq', 'list'],
    ['dlq', 'show', failed],
  ];
  for (const words of commands)
    expect([words, await printed(...words)]).toEqual([words, expect.stringContaining(PATH)]);
  expect(await printed('task', 'why', task.id)).toContain('the source is empty');
}, 60_000);

it('names a task that awaits approval, and prints the events of its tree', async () => {
  const task = await w.client.submit('research', { mode: 'ask', sources: 3 }, { labels: { customer: 'Acme' } });
  const { task: asking } = await w.until(
    'task.suspended',
    ({ root, waiting_for }) => root === task.id && waiting_for.includes('#approval'),
  );
  expect(await printed('approvals')).toMatch(new RegExp(`${PATH} .* customer=Acme$`, 'm'));
  expect(await printed('task', 'show', asking)).toMatch(new RegExp(`^labels +customer=Acme\nparent +${task.id}$`, 'm'));
  expect(await printed('runs')).toContain('research customer=Acme');
  expect(await printed('task', 'show', asking, '--trace')).toContain('summarize 3');
  expect(await printed('status')).toContain(`${PATH} is waiting for approval (customer=Acme)`);
  await w.until('task.suspended', { task: task.id });
  expect(await printed('task', 'why', task.id)).toContain("'summarize 3' (suspended)");

  const events = start(['events', 'task.completed', '--root', asking, '--count', '1', '--json'], environmentOf(w));
  await eventually(
    async () => events.err(),
    (text) => text.includes('listening'),
  );
  await w.client.result(await w.client.submit('fetch'));
  await w.client.approve(asking);
  expect(JSON.parse((await events.ended).out)).toMatchObject({ event: 'task.completed', root: task.id });
  await w.client.result(task);
}, 60_000);
