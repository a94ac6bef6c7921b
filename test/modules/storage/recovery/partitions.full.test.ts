// One partition loses its data, and is recovered while the others keep theirs.
import { capability, workflow } from 'muster';
import { partitionOf } from '../../../../src/base/partitions.js';
import { partitionPrefix, taggedPrefix } from '../../../../src/base/redis/slot.js';
import { setPaused } from '../../../../src/core/tasks/views/queues.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { RedisCluster } from '../../../support/redis-cluster.js';
import { type World, world } from '../../../support/world.js';

describeWithPostgres('the recovery of a partition', () => {
  let cluster: RedisCluster;
  let w: World;
  beforeAll(async () => {
    cluster = await RedisCluster.open();
    const settings = { MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_PARTITIONS: 2, MUSTER_SPREAD: '*' };
    w = await world({ redisUrl: cluster.url(), settings });
  }, 120_000);
  afterAll(async () => {
    await w?.close();
    await cluster?.stop();
  });

  async function empty(partition: number): Promise<void> {
    const prefix = taggedPrefix(partitionPrefix(w.prefix, partition));
    const drop = "for _, key in ipairs(redis.call('KEYS', KEYS[1] .. '*')) do redis.call('DEL', key) end";
    await w.redis.eval(drop, 1, `${prefix}:`);
  }

  it('repeats no step, and keeps a pause, whichever partition is lost', async () => {
    const effects: string[] = [];
    const order = workflow('order', async (_, flow) => {
      await flow.step('book', () => effects.push(`book ${flow.context.id}`));
      await flow.event('go');
      await flow.step('ship', () => effects.push(`ship ${flow.context.id}`));
    });
    const { instance } = w.client;
    const recovered = () => eventually(() => instance.ports.recovery!.isComplete(), Boolean);
    await w.manager();
    await recovered();
    await w.join('ann', [order, capability('deploy').handle(() => void effects.push('deploy'))]);
    await setPaused(instance, 'deploy', true);
    const inEach = async (name: string): Promise<string[]> => {
      const ids: string[] = [];
      while (new Set(ids.map(partitionOf)).size < 2) ids.push((await w.client.submit(name, {})).id);
      return ids;
    };
    const ids = await inEach('order');
    await Promise.all(ids.map((task) => w.until('task.suspended', { task })));

    for (const partition of [1, 0]) {
      await empty(partition);
      await w.until('store.recovered', { partition });
      await inEach('deploy');
      await recovered();
    }
    for (const id of ids) await w.client.workflows.send(id, 'go');
    await Promise.all(ids.map((id) => w.client.result(id)));
    expect(effects.toSorted()).toEqual(ids.flatMap((id) => [`book ${id}`, `ship ${id}`]).sort());
  }, 60_000);
});
