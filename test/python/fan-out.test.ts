// An item of a fan-out costs the same Redis commands among many as among few, in both languages.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { capability, workflow } from 'muster';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';
import { killPythons, startAgent } from './support.js';

const items = (length: number) => Array.from({ length }, (_, n) => ({ n }));
const inTypeScript = workflow('in_typescript', ({ count }: { count: number }, flow) =>
  Promise.all(
    items(count).map(async ({ n }) =>
      flow.task(`summarize ${n}`, 'echo', await flow.task(`fetch ${n}`, 'echo', { n })),
    ),
  ),
);

let server: Services;
let w: World;
let http: Caller;
beforeAll(async () => {
  server = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-fan-out-')), rabbitmq: false });
  w = await world({ redisUrl: server.redisUrl, settings: { MUSTER_PARTITIONS: 1 } });
  await w.join('ann', [inTypeScript, capability('echo').handle((input) => input)], { concurrency: 10 });
  http = await serving(w.client);
  w.note('python', ['in_python']);
  await startAgent('fan_out.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await w.close();
  await server.stop();
});

const commands = async () => Number(/total_commands_processed:(\d+)/.exec(await w.redis.info('stats'))![1]);

async function commandsPerItem(name: string, count: number): Promise<number> {
  const before = await commands();
  expect(await w.client.result(await w.client.submit(name, { count }))).toEqual(items(count));
  return ((await commands()) - before) / count;
}

it.each(['in_typescript', 'in_python'])('%s', async (name) => {
  const few = await commandsPerItem(name, 20);
  expect(await commandsPerItem(name, 150)).toBeLessThan(1.3 * few);
});
