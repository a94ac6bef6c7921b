// While no manager runs, an agent stands in for it.
// As an administrator: the tests run without a manager, and only such a login may stand in.
import { keysFor } from '../../../src/app/catalog.js';
import { capability, connect } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

const greet = capability('greet').handle(() => 'hello');
const ON = { MUSTER_STAND_IN: 'on' };

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_LEASE_MS: 1500 } });
});
afterEach(() => w.close());

const managers = () => w.client.instance.ports.agents.managers();
const delayed = async () => w.client.result(await w.client.submit('greet', {}, { delayMs: 100 }));
/** Resolves once a program on the installation has logged that it has no manager. */
async function warning(): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const ignore = (): void => undefined;
  const logger = { debug: ignore, info: ignore, error: ignore, warn: ignore };
  const client = await connect({ settings: { ...w.settings, MUSTER_LOG_LEVEL: 'warn' }, hooks: { logger } });
  client.instance.emitter.on(
    () => resolve(),
    (event) => event === 'manager.missing',
  );
  await promise;
  await client.close();
}

it('has one of several agents fire a schedule, and another take over when that one stops', async () => {
  const agents = await Promise.all(['ann', 'bob', 'cat'].map((id) => w.join(id, greet, {}, ON)));
  await w.client.schedules.add({ name: 'often', every_ms: 1000, task: { capability: 'greet' } });
  await w.until('task.completed');
  const { agent, manager } = await w.until('manager.stood_in');
  expect(await managers()).toEqual([manager]);

  await agents.find(({ id }) => id === agent)!.stop();
  expect(await managers()).not.toContain(manager);
  await w.until('manager.stood_in', (event) => event.agent !== agent);
  expect(await delayed()).toBe('hello');
});

it('steps down for a manager, and afterwards keeps whatever that manager would keep', async () => {
  await w.join('ann', greet, {}, { ...ON, MUSTER_RETENTION_MS: 1000, MUSTER_DEAD_LETTER_RETENTION_MS: 1000 });
  const first = await w.until('manager.stood_in');
  const { instance } = await w.manager({ MUSTER_RETENTION_MS: 7 * 86_400_000 });
  await w.until('manager.stepped_down');
  expect(await managers()).toEqual([instance.id]);

  await w.stopManagers();
  const second = await w.until('manager.stood_in', ({ manager }) => manager !== first.manager);
  const proposals = await w.client.instance.ports.retention.proposals();
  expect(proposals[second.manager]).toMatchObject({ tasksMs: 7 * 86_400_000, lettersMs: 0 });
});

it('warns, and does not stand in, if the agent lacks the PostgreSQL of the installation', async () => {
  await w.redis.hset(keysFor(w.keyPrefix).recovery, 'database', 'other');
  await w.join('ann', greet, {}, ON);
  await warning();
  expect(w.seen('manager.stood_in')).toEqual([]);
});

it("stands in only with the latest manager's own settings", async () => {
  const own = { MUSTER_CALLBACK_HOSTS: 'hooks.example.com' };
  const { instance } = await w.manager(own);
  await eventually(
    () => instance.ports.overviews.managerSettings(),
    ({ length }) => length > 0,
  );
  await w.stopManagers();
  await w.join('ann', greet, {}, ON);
  await warning();
  await w.join('bob', greet, {}, { ...ON, ...own });
  expect(await w.until('manager.stood_in')).toMatchObject({ agent: 'bob' });
});

it('lets a restarted worker recover the task and the id of its killed predecessor', async () => {
  const killed = await w.spawnAgent('ann');
  const task = await w.client.submit('work', { ms: 60_000 });
  await w.until('task.started');
  await killed.kill();
  const work = capability('work').handle(() => 'recovered');
  const { instance } = await w.join('ann', work, {}, { ...ON, MUSTER_REPLICAS: 'on' });
  expect(await w.client.result(task)).toBe('recovered');
  await w.until('agent.joined', { agent: 'ann', instance: instance.id });
});
