// Redis restarts from an older copy of its data while agents and an API server run. What was configured since applies
// from the first moment, without a manager.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keysFor } from '../../src/app/catalog.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import { capability } from '../../src/core/worker/capability.js';
import { startServices } from '../../src/interfaces/local/services.js';
import { durableKeys } from '../../src/modules/storage/recovery/configured.js';
import { DRIVERS } from '../modules/storage/configuration/kinds.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { world } from '../support/world.js';

describeWithPostgres('after Redis restarts from an older copy', () => {
  it('a later pause holds directly assigned tasks, and a later revocation stands', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'muster-restored-'));
    const services = await startServices({ directory, keepData: true, rabbitmq: false });
    const w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    try {
      const { client } = w;
      const { agents } = client.instance.ports;
      const by = {
        client,
        keys: durableKeys(new RedisKeyStore(w.redis, keysFor(w.keyPrefix)), client.instance.ports),
      };
      const started: string[] = [];
      const offer = (name: string) => capability(name).handle(() => void started.push(name));
      await w.join('ann', [offer('deploy'), offer('plain')], { concurrency: 4 });
      await w.assigns('ann', 'deploy');
      await DRIVERS.key.set(by, 'shop', 1);
      const [data, copy] = [join(directory, 'redis/appendonlydir'), join(directory, 'copy')];
      cpSync(data, copy, { recursive: true });
      await agents.setPaused('deploy', true);
      await DRIVERS.key.remove(by, 'shop');

      await services.redis!.kill();
      rmSync(data, { recursive: true });
      cpSync(copy, data, { recursive: true });
      await services.redis!.restart();
      const submit = (name: string) => client.submit(name, {}, { idempotencyKey: name }).catch(() => undefined);
      const paused = await eventually(() => submit('deploy'), Boolean);
      await client.result((await eventually(() => submit('plain'), Boolean))!);
      expect(started).toEqual(['plain']);
      expect((await client.task(paused!.id))?.attempt).toBe(0);
      expect(await DRIVERS.key.read(by, 'shop')).toBeUndefined();
    } finally {
      await w.close();
      await services.stop();
      rmSync(directory, { recursive: true, force: true });
    }
  }, 60_000);
});
