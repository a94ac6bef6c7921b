// Agents with an endpoint are health-checked. Unhealthy agents are not selected until they recover.
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

let w: World;
const servers: Server[] = [];
beforeAll(async () => {
  w = await world({ settings: { MUSTER_HEALTH_POLL_MS: 50 } });
  await Promise.all([w.manager(), w.manager()]);
});
afterAll(async () => {
  for (const server of servers) server.closeAllConnections();
  for (const server of servers) server.close();
  await w.close();
});

/** An agent's health endpoint: its response and the requests that it received. */
async function asked(status: () => number): Promise<{ url: string; paths: string[] }> {
  const paths: string[] = [];
  const server = createServer((request, response) => {
    paths.push(String(request.url));
    const code = status();
    // 0: it hangs.
    if (code !== 0) response.writeHead(code, { location: 'http://127.0.0.1:9/' }).end('x'.repeat(100_000));
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/ann`, paths };
}

const healthOf = async (id: string) =>
  (await w.client.agents()).find(({ agent }) => agent.agent_id === id)?.agent.health_status;

it('follows the health status that an agent reports', async () => {
  const greet = capability('greet').handle((_, { agent }) => `hello from ${agent}`);
  let status = 200;
  const { url, paths } = await asked(() => status);
  await w.join('ann', greet, { baseUrl: url });
  await w.until('agent.health', { agent: 'ann', health: 'healthy' });
  expect(new Set(paths)).toEqual(new Set(['/ann/healthz']));
  await eventually(
    () => healthOf('ann'),
    (health) => health === 'healthy',
  );

  status = 503;
  await w.until('agent.health', { agent: 'ann', before: 'healthy', health: 'degraded' });
  await w.until('agent.health', { agent: 'ann', before: 'degraded', health: 'unhealthy' });
  // On a busy machine one of them may report a timeout.
  await w.until('agent.health', { agent: 'ann', error: 'it responded with status 503' });
  await eventually(
    () => healthOf('ann'),
    (health) => health === 'unhealthy',
  );
  await expect(w.client.request('greet', 'greet')).rejects.toMatchObject({ code: 'NO_AGENT_AVAILABLE' });
  const http = await serving(w.client);
  expect((await http.ask('GET /health/ann')).body).toMatchObject({ health_status: 'unhealthy' });
  await http.stop();

  status = 204;
  await w.until('agent.health', { agent: 'ann', before: 'unhealthy', health: 'healthy' });
  await eventually(
    () => healthOf('ann'),
    (health) => health === 'healthy',
  );
  expect(await w.client.request('greet', 'greet')).toBe('hello from ann');
});

it('handles redirects, refused connections and forbidden addresses, and leaves agents without an endpoint unknown', async () => {
  const nothing = capability('nothing').handle(() => null);
  const { url } = await asked(() => 302);
  await w.join('moved', nothing, { baseUrl: url });
  await w.join('shut', nothing, { baseUrl: 'http://127.0.0.1:9' });
  // The same rule refuses metadata addresses. If it failed, TCP could still not connect to this one.
  await w.join('sly', nothing, { baseUrl: 'http://224.0.0.1/' });
  await w.join('plain', nothing);
  await w.until('agent.health', { agent: 'moved', health: 'unhealthy' });
  await w.until('agent.health', { agent: 'moved', error: 'it responded with status 302' });
  await w.until('agent.health', { agent: 'shut', health: 'unhealthy' });
  await w.until('agent.health', ({ agent, error }) => agent === 'shut' && /ECONNREFUSED/.test(error ?? ''));
  const { error } = await w.until('agent.health', { agent: 'sly', health: 'unhealthy' });
  expect(error).toBe('base_url: it is a link-local, metadata or multicast address');
  expect(await healthOf('plain')).toBe('unknown');
});

it('is not blocked by a hung endpoint', async () => {
  const nothing = capability('nothing').handle(() => null);
  const { url } = await asked(() => 0);
  await w.join('hung', nothing, { baseUrl: url });
  await w.until('agent.health', { agent: 'hung', health: 'unhealthy', error: 'no response within 2000 ms' });
});
