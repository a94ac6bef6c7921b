// A workflow finishes on the release that began it, whatever Redis has forgotten about that release and its agents.
// As an administrator: the tests empty a Redis of their own.

import { storeReader } from '../../src/app/stores.js';
import { workflow } from '../../src/index.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { explain } from '../../src/modules/views/why/read.js';
import { eventually } from '../support/eventually.js';
import { aFolder } from '../support/muster-program.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(60_000);

/** An agent notices the loss when it renews its lease, which is after the end of the test. */
const FORGOTTEN = { MUSTER_LEASE_MS: 600_000 };

describeWithPostgres('releases, when Redis has lost everything', () => {
  let services: Services;
  let w: World;
  /** The release of each attempt. */
  let attempts: string[];
  let undoneOn: string[];
  beforeAll(async () => {
    services = await startServices({ directory: aFolder(), rabbitmq: false });
  }, 120_000);
  afterAll(() => services.stop(), 30_000);
  beforeEach(async () => {
    w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    attempts = [];
    undoneOn = [];
  });
  afterEach(() => w.close(), 60_000);

  const deploy = (release: string, settings = {}) => {
    const order = workflow('order', async (_, flow) => {
      attempts.push(release);
      await flow.step('reserve', () => 1, { undo: () => void undoneOn.push(release) });
      await flow.approval('ship');
      return release;
    });
    return w.join(release, order, { release }, settings);
  };
  const undoOf = (id: string) => `${id}${id.includes('.') ? '-' : '.'}undo-1`;
  const begin = async (isInRun = false): Promise<string> => {
    const tasks = [{ capability: 'order' }, { capability: 'order', key: 'next', after: ['order'] }];
    const id = isInRun ? `${(await w.client.run({ tasks })).id}.order` : (await w.client.submit('order', {})).id;
    await eventually(
      () => w.client.task(id),
      (task) => task?.status === 'suspended',
    );
    return id;
  };
  const isListed = (name: string) =>
    eventually(
      () => w.client.releases.list(),
      (releases) => releases.some((release) => release.name === name),
    );
  const save = async (release: string): Promise<void> => {
    await isListed(release);
    await w.client.instance.ports.configuration!.adopt();
  };

  /** Leaves a recovered workflow whose release 'new' has neither a record nor an agent. */
  async function loseUnsavedRelease(earlier: string | undefined, isInRun = false): Promise<string> {
    if (earlier !== undefined) {
      const first = await deploy(earlier);
      await save(earlier);
      await first.stop();
    }
    const agent = await deploy('new');
    const id = await begin(isInRun);
    await agent.stop();
    await w.redis.flushall();
    await w.manager();
    await w.join(
      'other',
      workflow('order', async () => void attempts.push('other')),
      { release: earlier },
    );
    await eventually(
      () => explain(storeReader(w.client.instance), id),
      ({ sentence }) => sentence.includes("stays on release 'new'") || attempts.includes('other'),
    );
    expect(attempts).toEqual(['new']);
    await eventually(() => w.client.task(undoOf(id)), Boolean);
    return id;
  }

  it.each([
    ['old', false],
    [undefined, false],
    [undefined, true],
  ])('a workflow waits for a release that was not saved yet, beside %s (in a run: %s)', async (earlier, isInRun) => {
    const id = await loseUnsavedRelease(earlier, isInRun);
    await deploy('new');
    expect(await w.client.releases.list()).toContainEqual(expect.objectContaining({ name: 'new', pinned: 2 }));
    await w.client.approve(id);
    expect(await w.client.result(id)).toBe('new');
  });

  it('such a workflow can be moved, if its release does not return', async () => {
    const id = await loseUnsavedRelease('old');
    await deploy('fix');
    expect(await w.client.releases.move('new', { force: 'the steps are the same' })).toMatchObject({
      moved: { fix: 2 },
    });
    await w.client.approve(id);
    expect(await w.client.result(id)).toBe('fix');
  });

  it('such a workflow can be moved to agents without a release, although no release is recorded', async () => {
    await loseUnsavedRelease(undefined);
    expect((await w.client.releases.move('new', { force: 'releases are no longer used' })).stayed).toEqual({});
    await eventually(() => attempts.includes('other'), Boolean);
  });

  it.each(['old', undefined])('its compensation waits for that release too, beside %s', async (earlier) => {
    const id = await loseUnsavedRelease(earlier);
    expect(await w.client.task(undoOf(id))).toMatchObject({ release: 'new', pinned: true });
    await w.client.cancel(id);
    await deploy('new');
    await w.client.result(undoOf(id));
    expect(undoneOn).toEqual(['new']);
  });

  it('a workflow that has left its release is not recovered onto it', async () => {
    const agent = await deploy('new');
    const id = await begin();
    await agent.stop();
    // As a replay does after the release was removed.
    await w.client.instance.ports.tasks.repin({ id, from: 'new', to: undefined });
    const successor = await w.join(
      'none',
      workflow('order', async (_, flow) => {
        await flow.step('reserve', () => 1, { undo: () => undefined });
        await flow.approval('ship');
        await flow.approval('bill');
      }),
    );
    await w.client.approve(id);
    await eventually(
      () => w.client.task(id),
      (task) => task?.status === 'suspended' && task.attempt === 2,
    );
    await successor.stop();
    await w.redis.flushall();
    await w.manager();
    expect(await eventually(() => w.client.task(id), Boolean)).not.toMatchObject({ pinned: true });
  });

  it.each([true, false])('an agent that Redis has forgotten pins what it begins (saved: %s)', async (isSaved) => {
    await deploy('new', FORGOTTEN);
    if (isSaved) await save('new');
    await w.redis.flushall();
    if (isSaved) await w.client.instance.ports.configuration!.restore();
    const id = await begin();
    expect(await w.client.agents()).toEqual([]);
    for (const task of [await w.client.task(id), await w.client.task(undoOf(id))])
      expect(task).toMatchObject({ release: 'new', pinned: true });
  });
});
