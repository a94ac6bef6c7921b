// The commands on releases, and those that `muster status` suggests, on real servers.
import { capability, NonRetryableError, workflow } from 'muster';
import { environmentOf, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
  await w.manager();
});
afterEach(() => w.close());

const run = (line: string) => muster(line.replace(/^muster /, '').split(' '), environmentOf(w));
const suspended = (id: string) =>
  eventually(
    () => w.client.task(id),
    (task) => task?.status === 'suspended',
  );
const needOf = async (kind: string) =>
  eventually(
    async () => JSON.parse((await run('status --json')).out).needs.find((need: { kind: string }) => need.kind === kind),
    (need) => need !== undefined,
  );

it('offers the ways out for work whose release has no agent', async () => {
  const code = (release: string) => [
    workflow('order', async (input: { fails?: boolean }, flow) => {
      await flow.step('book', () => 1);
      if (input.fails && release === 'r1') throw new NonRetryableError('a bug');
      return input.fails ? release : flow.approval('ship').then(() => release);
    }),
    capability('mail').handle((_, context) => context.approval('send').then(() => release)),
  ];
  const old = await w.join('old', code('r1'), { release: 'r1' });
  const [order, mail, dead] = await Promise.all([
    w.client.submit('order', {}),
    w.client.submit('mail', {}),
    w.client.submit('order', { fails: true }),
  ]);
  await Promise.all([suspended(order.id), suspended(mail.id), w.client.outcome(dead)]);
  await w.join('new', code('r2'), { release: 'r2' });
  await old.stop();

  const { command, note, count } = await needOf('release_stranded');
  // The plain handler is not pinned.
  expect(count).toBe(1);
  const [forced, listed] = [...note.matchAll(/'(muster [^']+)'/g)].map(([, line]) => line);
  expect((await run(listed!)).out).toMatch(new RegExp(`release.*${order.id} +order +r1`, 's'));
  expect((await run('workflow list --release r2')).out).toContain("No workflows on release 'r2'");
  expect((await run('workflow list --version 7')).out).toContain('No workflows');
  expect(await run(command)).toMatchObject({ code: 0, out: expect.stringContaining('Moved 1 task to r2') });
  expect((await run(forced!)).code).toBe(0);
  await Promise.all([order, mail].map((task) => w.client.approve(task)));

  await eventually(
    () => run(`dlq replay ${dead.id} --dry-run`),
    ({ out }) => out.includes("its release 'r1' has no agent"),
  );
  await run('release rollback r1');
  const { command: replay } = await needOf('failures');
  expect([replay, (await run(replay)).code]).toEqual([expect.stringContaining('--current-release'), 0]);
  expect(await Promise.all([order, mail, dead].map((task) => w.client.result(task)))).toEqual(['r2', 'r2', 'r2']);
  expect((await run('release list')).out).toMatch(/r2 +current +1 +0.*r1 +retired +0 +0/s);
}, 90_000);

it('runs a canary, and records each change', async () => {
  const work = capability('work').handle(() => null);
  await w.join('old', work, { release: 'r1' });
  await w.join('new', work, { release: 'r2' });
  expect((await run('release promote r2 --percent 50 --max-cost-ratio 1.5')).out).toContain('takes 50% of new work');
  await Promise.all(Array.from({ length: 20 }, async () => w.client.result(await w.client.submit('work', {}))));
  expect((await run('release show r2')).out).toMatch(/max cost ratio 1.5.*work +r2 +\d+ +0 \(0%\).*r1 +\d+ +0 \(0%\)/s);
  expect((await run('release rollback r2 --reason slow')).out).toMatch(
    /can be shut down; rolled back by .*: slow\nr1 \(current\): takes new work/,
  );
  expect((await run('journal')).out).toMatch(/release\.promote +r2/);

  await w.client.submit('work', {}, { requires: ['gpu'] });
  const { title, command } = await needOf('tags_missing');
  expect(title).toBe('No agent of work has the tag gpu, and 1 task waits');
  expect((await run(command)).out).toContain('1 task would be cancelled');
}, 90_000);
