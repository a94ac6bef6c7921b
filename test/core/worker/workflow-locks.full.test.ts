// The locks of workflows on real servers, in one partition and in several.

import { partitionOf } from '../../../src/base/partitions.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { audit } from '../../../src/modules/views/audit/run.js';
import { eventually } from '../../support/eventually.js';
import { RedisCluster } from '../../support/redis-cluster.js';
import { type World, world } from '../../support/world.js';

jest.setTimeout(120_000);

const LOCK = 'env:production';

describe.each([1, 3])('with %i partitions', (partitions) => {
  let cluster: RedisCluster | undefined;
  let w: World;
  beforeAll(async () => {
    cluster = partitions === 1 ? undefined : await RedisCluster.open();
    const settings = { MUSTER_PARTITIONS: partitions, MUSTER_SPREAD: '*' };
    w = await world(cluster === undefined ? {} : { redisUrl: cluster.url(), settings });
    await w.manager();
  });
  afterEach(() => w.endMembers());
  afterAll(async () => {
    await w.close();
    await cluster?.stop();
  });

  /** In another partition than the locks, if there is one. Call it before an agent offers the capability. */
  const submit = async (name: string, input: object = {}): Promise<string> => {
    for (;;) {
      const { id } = await w.client.submit(name, { ...input });
      if (partitions === 1 || partitionOf(id) > 0) return id;
      await w.client.cancel(id);
    }
  };

  it('follows the approvals and locks of a workflow with many waits', async () => {
    const id = await submit('wide');
    const held = await w.client.locks.acquire(LOCK);
    let open = (): void => undefined;
    const opened = new Promise<void>((resolve) => {
      open = resolve;
    });
    const wide = workflow('wide', (_, flow) => {
      const numbers = Array.from({ length: 20 }, (_, n) => n);
      for (const n of numbers) void flow.event(`event ${n}`);
      // The step keeps the attempt running, so no replay reads the waits.
      const approved = flow.approval('ship');
      const sections = Promise.all(numbers.map((n) => flow.context.lock(LOCK, () => n)));
      return Promise.all([sections, approved.then(open), flow.step('busy', () => opened)]);
    });
    await w.join('ann', [wide]);
    await eventually(
      () => w.client.locks.get(LOCK),
      (lock) => lock?.line.length === 20,
    );
    expect(await w.client.approve(id, { key: 'ship' })).toBe(true);
    await opened;
    await held.release();
    expect(await w.client.result(id)).toHaveProperty('0.length', 20);
  });

  it('passes a lock from one suspended workflow to the next, also after a cancellation', async () => {
    const ids = [await submit('gate'), await submit('gate'), await submit('gate')];
    await w.join('ann', [workflow('gate', (_, flow) => flow.context.lock(LOCK, () => flow.event('go')))]);
    const holder = async (waiting: number): Promise<string> => {
      const lock = await eventually(
        () => w.client.locks.get(LOCK),
        (seen) => seen?.waiting === waiting && ids.includes(seen.holders[0]?.task ?? ''),
      );
      const task = lock!.holders[0]!.task!;
      await eventually(
        () => w.client.task(task),
        (seen) => seen?.status === 'suspended',
      );
      return ids.splice(ids.indexOf(task), 1)[0]!;
    };
    const first = await holder(2);
    expect((await audit(w.client.instance, {})).findings).toEqual([]);
    await w.client.cancel(first);
    for (const waiting of [1, 0]) {
      const id = await holder(waiting);
      await w.client.workflows.send(id, 'go', 'gone');
      expect(await w.client.result(id)).toBe('gone');
    }
    expect(await w.client.locks.list()).toEqual([]);
  });

  it('refuses the wait of a task for the lock that its parent holds', async () => {
    const id = await submit('parent');
    await w.join('ann', [
      capability('child').handle((_, context) => context.lock(LOCK, () => 1)),
      workflow('parent', (_, flow) =>
        flow.context.lock(LOCK, () => flow.task('child', 'child')).catch((error) => error.cause),
      ),
    ]);
    expect(await w.client.result(id)).toMatchObject({ code: 'WAIT_CIRCLE', message: expect.stringContaining(id) });
  });
});
