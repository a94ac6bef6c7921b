// The test of each Redis store's contract. CI runs all of them.
const { readdirSync, readFileSync } = require('node:fs');
const { dirname, join } = require('node:path');

const SOURCES = join(__dirname, '../../src');
const STORE = /^export (class Redis\w+ implements|class Redis\w+Store\b|function redis\w+Store[<(])/m;

/** The stores whose test is not redis-store.live.test.ts in the folder of the same name. */
const ELSEWHERE = {
  'app/telemetry/unscraped.ts': 'app/telemetry/unscraped.live.test.ts',
  'base/redis/expiring.ts': 'base/redis/expiring.live.test.ts',
  'core/access/redis-store.ts': 'access/keys.live.test.ts',
  'core/policies/backlog/waitlist/redis-store.ts': 'core/policies/backlog/redis-store.live.test.ts',
  'core/data/blobs/redis-store.ts': 'core/data/blobs/index.live.test.ts',
  'core/policies/budgets/redis-store.ts': 'core/policies/budgets/store.live.test.ts',
  'core/formats/redis-store.ts': 'core/formats/formats.live.test.ts',
  'core/journal/redis-store.ts': 'core/queue/dead-letters/redis-store.live.test.ts',
  'core/ledger/redis-outbox.ts': 'core/ledger/stores.live.test.ts',
  'core/policies/releases/redis-store.ts': 'core/policies/releases/releases.live.test.ts',
  'core/messaging/subscriptions/redis-store.ts': 'core/messaging/subscriptions/store.live.test.ts',
  'core/tasks/redis-store.ts': 'core/tasks/redis-store.live.test.ts',
  'modules/storage/archive/redis-trees.ts': 'modules/storage/archive/changes.live.test.ts',
  'modules/storage/recovery/commit-marks.ts': 'integrations/langgraph/lost-checkpoints.live.test.ts',
  'modules/storage/recovery/redis-store.ts': 'modules/storage/recovery/recovery.live.test.ts',
  'modules/tenancy/exposure/redis-store.ts': 'modules/tenancy/exposure/store.live.test.ts',
  'modules/tenancy/tenants/data/redis-store.ts': 'modules/tenancy/tenants/erase.live.test.ts',
  'modules/tenancy/tenants/redis-store.ts': 'modules/tenancy/tenants/store.live.test.ts',
  'modules/views/audit/redis-store.ts': 'modules/views/audit/audit.live.test.ts',
};

function isStore(file) {
  if (file.endsWith('/redis-store.ts')) return true;
  return file.endsWith('.ts') && STORE.test(readFileSync(join(SOURCES, file), 'utf8'));
}

let stores;

/** The path of each test below test/, by the path of its store below src/. A new store is found automatically. */
function storeContracts() {
  stores ??= readdirSync(SOURCES, { recursive: true }).filter(isStore);
  const usual = stores.map((store) => [store, `${dirname(store)}/redis-store.live.test.ts`]);
  return { ...Object.fromEntries(usual), ...ELSEWHERE };
}

module.exports = { storeContracts };
