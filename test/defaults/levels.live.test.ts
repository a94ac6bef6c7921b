// Levels of defaults on Redis and PostgreSQL.
import { capability } from '../../src/index.js';
import { json, muster } from '../interfaces/cli/terminal.js';
import { deleteKeys } from '../support/delete-keys.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { type Settings, type World, world } from '../support/world.js';
import { keepsItsLevel, observedLevel, type Stage } from './levels.suite.js';

let w: World;
afterEach(() => w.close());

async function open(settings: Settings = {}): Promise<Stage> {
  w = await world({ settings });
  w.note('worker', ['flow', 'plain']);
  await w.manager();
  return { client: w.client, until: (promise) => promise, reach: (condition) => eventually(condition, Boolean) };
}

const plain = capability('plain').handle((_, { client }) => observedLevel(client));
const task = { capability: 'plain', tenant: 'acme' };

it('work keeps its level on Redis', async () => keepsItsLevel(await open(), 6), 120_000);

it('assigned tasks and successors get the level of their agent', async () => {
  const { client } = await open();
  await w.join('worker', plain, { defaults: '0.3' });
  await w.assigns('worker', 'plain');
  expect(await client.result(await client.submit('plain', {}, { tenant: 'acme' }))).toBe('0.3');
  await client.run({
    id: 'r',
    tasks: [
      { ...task, key: 'a' },
      { ...task, key: 'b', after: ['a'] },
      { ...task, key: 'c', after: ['a'] },
    ],
  });
  for (const id of ['r.a', 'r.b', 'r.c']) expect(await client.result(id)).toBe('0.3');
});

it('a task that is assigned without a level, as by release 0.2, still gets that of its agent', async () => {
  const { client } = await open();
  const { instance } = await w.join('worker', plain, { defaults: '0.3' });
  await w.assigns('worker', 'plain');
  const capabilities = [{ name: 'plain', slots: 1, urgent: 1 }];
  await instance.ports.tasks.setOpenings({ agent: 'worker', instance: instance.id, capabilities });
  expect(await client.result(await client.submit('plain', {}, { tenant: 'acme' }))).toBe('0.3');
});

describeWithPostgres('with PostgreSQL', () => {
  it('doctor names the levels, and task show that of an archived task', async () => {
    const { client } = await open({ MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_ARCHIVE_AFTER_MS: 1000 });
    await w.join('worker', plain, { defaults: '0.3' });
    const { id } = await client.submit('plain', {}, { tenant: 'acme' });
    expect(await w.redis.exists(`${w.keyPrefix}:task:{${id}}`)).toBe(1);
    expect((await json(['doctor'], w.settings as never)).document).toMatchObject({
      defaults: '0.2',
      findings: expect.arrayContaining([{ check: 'defaults', level: 'note', cause: '0.3 on 1 of 1 agents: worker' }]),
    });
    await eventually(
      () => w.redis.exists(`${w.keyPrefix}:task:{${id}}`),
      (count) => count === 0,
    );
    expect((await muster(['task', 'show', id], w.settings as never)).out).toMatch(/defaults\W+0\.3/);
  });

  it('a workflow keeps its level after a loss of Redis', async () => {
    const stage = await open({ MUSTER_POSTGRES_URL: await postgresUrl() });
    const loseRedis = async () => {
      await w.stopManagers();
      await deleteKeys(w.redis, `${w.keyPrefix}:`);
      await w.manager();
    };
    await keepsItsLevel({ ...stage, loseRedis }, 4);
  }, 120_000);
});
