// The HTTP API, as `muster api` runs it, in a process of its own.
const { actor } = require('../actor.cjs');
const { ApiKeys } = require('../../dist/core/access/api-keys.js');
const { RedisKeyStore } = require('../../dist/core/access/redis-store.js');
const { serveApi } = require('../../dist/interfaces/api/serve.js');
const { systemClock, systemNames } = require('../../dist/base/time/clock.js');
const { RedisJournal } = require('../../dist/core/journal/redis-store.js');
const { openRedis } = require('../../dist/base/redis/client.js');
const { keysFor } = require('../../dist/app/catalog.js');

let served;
let redis;
let keys;

const commands = {
  async open(settings) {
    served = await serveApi({ settings: { ...settings, MUSTER_API_PORT: 0, MUSTER_API_RATE: 0 } });
    redis = await openRedis({ url: settings.REDIS_URL, name: 'bench-keys' });
    keys = keysFor(settings.MUSTER_PREFIX);
  },
  url: () => served.url,
  /** Creates an API key with full access. */
  async key() {
    const [store, journal] = [new RedisKeyStore(redis, keys), new RedisJournal(redis, keys)];
    const desk = new ApiKeys({ store, journal, clock: systemClock, names: systemNames, actor: 'bench' });
    return (await desk.create({ role: 'admin', label: 'bench' })).key;
  },
  async close() {
    redis.disconnect();
    await served.stop();
  },
};

if (require.main === module) actor(commands);
module.exports = commands;
