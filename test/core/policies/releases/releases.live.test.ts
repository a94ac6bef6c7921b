// The contract of the store of releases: runs releases.suite.ts on Redis, with a broker in memory.
import { setTimeout as sleep } from 'node:timers/promises';
import { agent } from '../../../../src/app/agent/define.js';
import { Client } from '../../../../src/app/client/client.js';
import { configOf, openPorts } from '../../../../src/app/client/connect.js';
import { Instance } from '../../../../src/app/instance.js';
import { startManager } from '../../../../src/app/manager/manager.js';
import { storeReader } from '../../../../src/app/stores.js';
import { MemoryBroker } from '../../../../src/base/bus/memory/broker.js';
import { keyPrefix, openRedis } from '../../../../src/base/redis/client.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { deleteKeys } from '../../../support/delete-keys.js';
import { eventually } from '../../../support/eventually.js';
import { newPrefix } from '../../../support/prefixes.js';
import { caseCount } from '../../../support/seeds.js';
import { sharedRedisUrl } from '../../../support/shared-servers.js';
import { releasesSuite, type Stage } from './releases.suite.js';

async function open(): Promise<Stage> {
  const prefix = newPrefix();
  const config = {
    ...configOf({ settings: { MUSTER_PREFIX: prefix, MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none' } }),
    REDIS_URL: sharedRedisUrl(),
  };
  const broker = new MemoryBroker();
  const [managerPorts, ports] = await Promise.all([openPorts(config, 'manager'), openPorts(config, 'client')]);
  const manager = await startManager({ ...managerPorts, bus: broker.connect() }, config, 0, () => managerPorts.close());
  const instance = await Instance.open({ ...ports, bus: broker.connect() }, config, 'client');
  const client = new Client(instance, () => instance.close().then(() => ports.close()));
  const agents: { stop(): Promise<void> }[] = [];
  return {
    client,
    async join(id, offers, options) {
      const running = await agent(id, offers, options).start(client);
      agents.push(running);
      return running;
    },
    until: (what) => (what instanceof Promise ? what : eventually(what, Boolean)),
    sleep,
    why: (id) => explain(storeReader(instance), id),
    async close() {
      await Promise.all(agents.map((running) => running.stop()));
      await manager.stop();
      await client.close();
      broker.close();
      const redis = await openRedis({ url: sharedRedisUrl(), prefix, name: 'test' });
      await deleteKeys(redis, `${keyPrefix(redis, prefix)}:`);
      redis.disconnect();
    },
  };
}

releasesSuite(open, caseCount(3));
