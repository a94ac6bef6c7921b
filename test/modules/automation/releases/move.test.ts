// A move takes only the work that fits, in the state in which it was checked.
import { type AgentOptions, agent, capability, type Flow, type Offer, workflow } from 'muster';
import { z } from 'zod';
import { moveRelease } from '../../../../src/modules/automation/releases/move.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { DAY, final, outcome, result, start, useManualWorld, world } from '../../../core/worker/manual-workflows.js';
import { eventually } from '../../../support/eventually.js';

useManualWorld();

const running: { stop(): Promise<unknown> }[] = [];
let effects: string[] = [];
const stopAll = async (): Promise<void> => {
  for (const each of running.splice(0)) await world.until(each.stop());
};
afterEach(async () => {
  effects = [];
  await stopAll();
});

async function deploy(release: string, offers: Offer[], options: AgentOptions = {}): Promise<void> {
  running.push(await agent(`agent-${release}`, offers, { release, concurrency: 20, ...options }).start(world.client));
  await world.advance(1000);
}

/** The check takes real time, during which until() would skip to the timeout of its request. */
async function move(options = {}) {
  const moving = world.client.releases.move('r1', options);
  let isSettled = false;
  const settled = (): void => {
    isSettled = true;
  };
  moving.then(settled, settled);
  await eventually(
    () => world.advance(10),
    () => isSettled,
  );
  return moving;
}
const reasons = ({ tasks }: Awaited<ReturnType<typeof move>>) =>
  tasks.map(({ capability, reason }) => `${capability} ${reason}`).sort();
const approve = (id: string) => world.until(world.client.approve(id));

function order(release: string, stepFor: (kind: string) => string, options = {}): Offer {
  const code = async ({ kind }: { kind: string }, flow: Flow) => {
    await flow.step(stepFor(kind), () => void effects.push(`book ${kind}`), {
      undo: () => void effects.push(`undo on ${release}`),
    });
    await flow.approval('ship');
    if (kind === 'failing') throw final('out of stock');
    return release;
  };
  return workflow(capability('order', { input: z.object({ kind: z.string() }) }), code, options);
}

it('moves the workflows that fit with their compensation, and repeats no effect', async () => {
  await deploy('r1', [order('r1', () => 'book')]);
  const [same, failing, renamed] = [
    await start('order', { kind: 'same' }),
    await start('order', { kind: 'failing' }),
    await start('order', { kind: 'renamed' }),
  ];
  await deploy('r2', [order('r2', (kind) => (kind === 'renamed' ? 'reserve' : 'book'))]);
  const planned = await move({ dryRun: true });
  expect((await world.client.releases.get('r1')).pinned).toBe(6);
  const done = await move();
  expect(done).toEqual({ ...planned, dry_run: false });
  expect([done.moved, reasons(done)]).toEqual([{ r2: 4 }, ['order follows', 'order misfit']]);
  for (const id of [same, failing, renamed]) await approve(id);
  expect([await result(same), await result(renamed), (await outcome(failing)).status]).toEqual(['r2', 'r1', 'dead']);
  await world.advance(5000);
  expect(effects).toEqual(['book same', 'book failing', 'book renamed', 'undo on r2']);
  expect(await world.client.releases.get('r1')).toMatchObject({ can_shut_down: true });
}, 30_000);

it('moves an unstarted child only with its parent, and only if the target accepts its input', async () => {
  const code = (release: string, input: z.ZodType, question: string) => [
    workflow('parent', async (given: { asks?: boolean }, flow) => {
      const later = { delayMs: DAY };
      const children = ['plain', 'nested'].map((to) => flow.task(to, to, { size: 1 }, later));
      return Promise.all([...children, given.asks && flow.approval('ok', { question })]);
    }),
    capability('plain', { input: z.object({ size: z.number() }) }).handle(() => release),
    workflow(capability('nested', { input }), async () => release),
  ];
  await deploy('r1', code('r1', z.object({ size: z.number() }), 'Go?'));
  const id = await start('parent');
  await start('parent', { asks: true });
  await deploy('r2', code('r2', z.object({ size: z.number().refine((size) => size > 1) }), 'Stop?'));
  expect(reasons(await move())).toEqual(['nested follows', 'nested misfit', 'parent misfit', 'plain follows']);
  expect(await result(id)).toEqual(['r2', 'r1', null]);
}, 30_000);

it('leaves a replayed workflow whose input the target rejects', async () => {
  const book = (_: unknown, flow: Flow) =>
    flow.step('book', () => 1, { undo: () => undefined }).then(() => Promise.reject(final('out of stock')));
  await deploy('r1', [workflow('order', book)]);
  const id = await start('order', {});
  await outcome(id);
  await world.advance(5000);
  await stopAll();
  await deploy('r2', [workflow(capability('order', { input: z.object({ kind: z.string() }) }), book)]);
  await world.until((await DeadLetters.of(world.client.instance, 'ops')).replay({ filter: { task: id } }));
  expect(reasons(await move())).toContain('order misfit');
}, 30_000);

it('moves a workflow that has failed before its first step', async () => {
  await deploy('r1', [workflow('order', () => Promise.reject(new Error('SHOP_URL is not set')))]);
  const id = await start('order', {}, { retry: { base_ms: 600_000, cap_ms: 600_000 } });
  await deploy('r2', [workflow('order', (_, flow) => flow.step('book', () => 'r2'))]);
  expect((await move()).moved).toEqual({ r2: 1 });
  expect(await result(id)).toBe('r2');
}, 30_000);

it('leaves a workflow that has run since its check', async () => {
  const code = workflow('order', (_, flow) => flow.approval('first').then(() => flow.approval('second')));
  await deploy('r1', [code]);
  const id = await start('order');
  await deploy('r2', [code]);
  const check = async () => {
    await approve(id);
    await world.advance(5000);
    return { [id]: null };
  };
  const done = await moveRelease(
    world.client.instance,
    'r1',
    {},
    { actor: 'ops', checker: { canCheck: () => true, check } },
  );
  expect([reasons(done), (await world.client.task(id))?.release]).toEqual([['order changed'], 'r1']);
});

it('forces a workflow to move, but no task to a release that could not run it', async () => {
  const waits = (release: string) =>
    workflow(
      'mail',
      (_, flow) => flow.step(`draft ${release}`, () => 1).then(() => flow.approval('send').then(() => release)),
      { strict: false },
    );
  await deploy('r1', [waits('r1'), order('r1', () => 'book')], { tags: ['eu'] });
  const mail = await start('mail');
  await start('mail', {}, { requires: ['eu'] });
  await start('order', { kind: 'same' });
  expect(reasons(await move({ ids: [mail] }))).toEqual(['mail no_target']);
  await deploy('r2', [waits('r2'), order('r2', () => 'book', { version: '2' })]);
  expect(reasons(await move({ ids: [mail] }))).toEqual(['mail misfit']);
  expect(reasons(await move({ force: 'reviewed' }))).toEqual(['mail no_target', 'order follows', 'order no_target']);
  await approve(mail);
  expect(await result(mail)).toBe('r2');
  await expect(move({ ids: [mail] })).rejects.toThrow('no unfinished task');
});

describe('a strict workflow that is pinned to the release on which it runs', () => {
  const strict = (release: string, step: string) => [order(release, () => step, { strict: true })];

  async function expectHeldUntilRepaired(id: string, release: string): Promise<void> {
    await approve(id);
    await world.advance(60_000);
    expect(effects).toEqual(['book same']);
    await stopAll();
    await deploy(release, strict('repaired', 'book'));
    expect([await result(id), effects]).toEqual(['repaired', ['book same']]);
  }

  it('repeats no effect if the name of the release is reused for other code', async () => {
    await deploy('r1', strict('r1', 'book'));
    const id = await start('order', { kind: 'same' });
    await stopAll();
    await deploy('r1', strict('changed', 'reserve'));
    await expectHeldUntilRepaired(id, 'r1');
  });

  it('repeats no effect after a forced move', async () => {
    await deploy('r1', strict('r1', 'book'));
    const id = await start('order', { kind: 'same' });
    await deploy('r2', strict('changed', 'reserve'));
    expect((await move({ force: 'reviewed' })).moved.r2).toBeGreaterThan(0);
    await expectHeldUntilRepaired(id, 'r2');
  }, 30_000);
});
