// The trigger watcher, in memory.
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Client, connect } from '../../../../src/index.js';
import { nothing } from '../../../../src/modules/views/throughput/rules.js';
import { MINUTE_MS } from '../../../../src/modules/views/throughput/store.js';
import { eventually } from '../../../support/eventually.js';

const task = { capability: 'repair' };
const servers: Server[] = [];
let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
afterEach(async () => {
  await client.close();
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

const fired = (name: string) =>
  eventually(
    () => client.triggers.get(name),
    (trigger) => trigger?.fired === 1,
  );

it('keeps checking a trigger while the endpoints of other triggers hang', async () => {
  const silent = { asked: 0, givenUp: 0 };
  const url = await serve((_, response) => {
    silent.asked += 1;
    response.once('close', () => silent.givenUp++);
  });
  const broken = await serve((_, response) => response.writeHead(500).end());
  const names = Array.from({ length: 40 }, (_, n) => `silent-${n}`);
  await Promise.all(names.map((name) => client.triggers.set({ name, when: { url, every_ms: 1000 }, task })));
  await client.triggers.set({ name: 'shop', when: { url: broken, fails: 2, every_ms: 1000 }, task });
  await fired('shop');
  expect(silent).toEqual({ asked: names.length, givenUp: 0 });
});

it('sums failures across a minute boundary', async () => {
  const { throughput, clock } = client.instance.ports;
  const minute = Math.floor(clock.now() / MINUTE_MS);
  const counts = new Map([['build', { ...nothing(), dead: 6 }]]);
  // Whether or not the minute ends during the test, the window has 12 failures or more, and no single minute has 10.
  for (const at of [minute - 1, minute, minute + 1]) await throughput.put({ minute: at, counter: 'test', counts });
  await client.triggers.set({ name: 'builds', when: { capability: 'build', within_ms: MINUTE_MS }, task });
  expect((await fired('builds'))?.last_reason).toBe('100 % of 12 attempts of build failed in 1 min');
});
