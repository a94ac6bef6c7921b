// Forks on real servers: the command, archived originals and long histories.

import { keysFor } from '../../../../src/app/catalog.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { archiveAll, archiveWorld } from '../../../modules/storage/archive/work.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import { type World, world } from '../../../support/world.js';

jest.setTimeout(120_000);

let w: World;
let ran: string[];
beforeEach(() => {
  ran = [];
});
afterEach(() => w.close());

const shipOf = (version: string, ...previous: ReturnType<typeof workflow>[]) =>
  workflow(
    'ship',
    async (_, flow) => {
      const thread = await flow.context.client.threads.open('shipping');
      for (const name of ['pack', 'label']) await flow.step(name, () => ran.push(`${name} ${version}`));
      return [thread.id, await flow.event('go')];
    },
    { version, previous },
  );

async function completed(): Promise<{ id: string; thread: unknown }> {
  const { id } = await w.client.submit('ship', {}, { budget: { usd: 3 } });
  await w.client.workflows.send(id, 'go', 'first');
  const [thread] = (await w.client.result(id)) as unknown[];
  ran = [];
  return { id, thread };
}

async function forksLongHistory(): Promise<void> {
  const { id } = await completed();
  const entries = new Array<string>(40_000).fill('{"kind":"final","steps":[]}');
  for (let i = 0; i < 4; i++) await w.client.instance.ports.workflows.write(id, { entries });
  const forked = await w.client.workflows.fork(id, 160_000);
  expect([await w.client.result(forked), ran]).toEqual([await w.client.result(id), []]);
}

describe('with histories in Redis', () => {
  beforeEach(async () => {
    w = await world();
    await Promise.all([w.manager(), w.join('ann', [shipOf('2', shipOf('1'))])]);
  });

  it('the command forks once per key, and the two workflows show each other', async () => {
    const { id, thread } = await completed();
    const environment = environmentOf(w);
    const words = ['workflow', 'fork', id, 'pack', '--version', '1', '--budget', 'usd=1', '--idempotency-key', 'k'];
    const { workflow_id: forked } = (await json(words, environment)).document;
    await w.client.workflows.send(forked, 'go', 'second');
    const waited = await muster([...words, '--wait'], environment);
    expect([waited.code, JSON.parse(waited.out), ran]).toEqual([0, [thread, 'second'], ['label 1']]);
    expect((await w.client.instance.ports.budgets.find(forked))!.limits).toEqual({ usd: 1 });
    const shown = (await muster(['workflow', 'show', forked], environment)).out;
    expect(shown).toMatch(new RegExp(`forked from +${id}, after 'pack'`));
    expect(shown).not.toMatch(/^forks/m);
    const [, search] = /^forks +muster (.*)$/m.exec((await muster(['workflow', 'show', id], environment)).out)!;
    expect((await muster(search!.split(' '), environment)).out).toContain(forked);
    const { document: journal } = await json(['journal'], environment);
    expect(journal).toContainEqual(expect.objectContaining({ action: 'workflow.fork', object: id }));
  });

  it('forks a history of 160,000 entries', forksLongHistory);
});

describeWithPostgres('with PostgreSQL', () => {
  beforeEach(async () => {
    w = await archiveWorld();
    await w.join('bob', [shipOf('1')]);
  });

  it('forks an archived workflow, which stays archived', async () => {
    const { id, thread } = await completed();
    expect(await archiveAll(w)).toBe(1);
    const forked = await w.client.workflows.fork(id, 'pack');
    expect(await w.redis.exists(keysFor(w.keyPrefix).task(id))).toBe(0);
    await w.client.workflows.send(forked, 'go', 'second');
    expect([await w.client.result(forked), ran]).toEqual([[thread, 'second'], ['label 1']]);
    expect((await w.client.instance.ports.budgets.find(forked.id))!.limits).toEqual({ usd: 3 });
  });

  it('forks a history of 160,000 entries', forksLongHistory);
});
