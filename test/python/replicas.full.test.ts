// Processes of a Python agent that share an id: their records, leases and slots.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiOptions } from '../../src/interfaces/api/api.js';
import { authenticator } from '../interfaces/api/role-keys.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { figure } from '../support/load.js';
import { aFolder, root, run } from '../support/muster-program.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { type World, world } from '../support/world.js';
import { killPythons, type PythonProcess, runPython, spawnPython, startAgent } from './support.js';

let fleet: World;
let http: Caller;

async function open(leaseMs: number, options?: Partial<ApiOptions>): Promise<void> {
  fleet = await world({ settings: { MUSTER_DRAIN_MS: 0 } });
  await fleet.manager();
  http = await serving(await fleet.connect('api', { MUSTER_LEASE_MS: leaseMs }), options);
}
afterEach(async () => {
  await killPythons();
  await http.stop();
  await fleet.close();
});

const start = (api = http.api.url) => startAgent('shop.py', { api });
const agents = async () =>
  (await fleet.client.instance.ports.agents.all()).map(({ agent_id, status }) => `${agent_id} ${status}`).sort();
const untilAgents = (...expected: string[]) => eventually(agents, (seen) => seen.join() === expected.join());

async function held(python: PythonProcess) {
  const until = join(aFolder(), 'done');
  const { id } = await fleet.client.submit('hold', { until }, { assignedTo: 'shop' });
  await python.printed(`holding ${id} 1`);
  return { id, finish: () => writeFileSync(until, '') };
}

it('runs in each worker of uvicorn with one key, and delivers what is addressed to the agent once', async () => {
  await open(15_000, { authenticator });
  const env = { MUSTER_API_KEY: 'agent.shop' };
  const args = ['-m', 'uvicorn', 'shop:app', '--workers', '2', '--port', '0'];
  const uvicorn = await spawnPython(args, { api: http.api.url, env, cwd: join(__dirname, 'agents') });
  try {
    await untilAgents('shop active', 'shop--2 active');
    const url = /http:\/\/127\.0\.0\.1:\d+/.exec(uvicorn.output)![0];
    const workers = new Set<string>();
    const serve = async () => {
      for (const response of await Promise.all([1, 2, 3, 4].map(() => fetch(url)))) {
        expect(response.status).toBe(200);
        workers.add(await response.text());
      }
      return workers.size;
    };
    await eventually(serve, (count) => count === 2);

    const { threads } = fleet.client;
    const thread = await threads.open('Stock', { with: ['shop'] });
    await thread.send('first');
    await uvicorn.printed('message first');
    await thread.send('second');
    await uvicorn.printed('message second');
    expect(uvicorn.output.match(/message first/g)).toHaveLength(1);
  } finally {
    await uvicorn.stop();
  }
  expect(await agents()).toEqual([]);
});

it('runs in a process that was forked from it', async () => {
  await open(15_000);
  expect(await runPython(['agents/shop.py', 'fork'], { api: http.api.url })).toContain('called in the fork');
  expect(fleet.seen('agent.joined', { agent: 'shop--2' })).not.toEqual([]);
});

it("gives a killed process's tasks and id to a replica long before the lease expires", async () => {
  await open(80_000);
  const first = await start();
  const { id, finish } = await held(first);
  const second = await start();
  const killed = performance.now();
  await first.kill();
  await second.printed(`holding ${id} 2`);
  figure(`killed Python agent: its task started elsewhere after ${Math.round(performance.now() - killed)} ms`);
  finish();
  expect(await fleet.client.result(id)).toBe(2);
  expect(await fleet.client.task(id)).toMatchObject({ failed_attempts: 0, lost_attempts: 1 });

  await untilAgents('shop active');
  expect(await fleet.client.request('shop', 'pid')).toEqual(expect.any(Number));
  const thread = await fleet.client.threads.open('Stock', { with: ['shop'] });
  await thread.send('later');
  await second.printed('message later');
});

it('takes the tasks of a hung process when its lease expires, and lets it return as a replica', async () => {
  await open(6000);
  const first = await start();
  const { id, finish } = await held(first);
  const second = await start();
  const stopped = performance.now();
  first.signal('SIGSTOP');
  await second.printed(`holding ${id} 2`);
  figure(`hung Python agent: its task started elsewhere after ${Math.round(performance.now() - stopped)} ms`);
  await untilAgents('shop active');
  first.signal('SIGCONT');
  await untilAgents('shop active', 'shop--2 active');
  finish();
  expect(await fleet.client.result(id)).toBe(2);
});

it('keeps its tasks while the GIL is held, a proxy is down, or the API restarts', async () => {
  await open(15_000);
  const proxy = await TcpProxy.start(http.api.url);
  try {
    const until = join(aFolder(), 'done');
    const hold = async (assignedTo: string, python: PythonProcess) => {
      const { id } = await fleet.client.submit('hold', { until }, { assignedTo });
      await python.printed(`holding ${id} 1`);
      return id;
    };
    const first = await hold('shop', await start(proxy.url));
    const direct = await start();
    const second = await hold('shop--2', direct);

    proxy.refuse(true);
    proxy.cut();
    const hog = await fleet.client.submit('hog', { seconds: 3 }, { assignedTo: 'shop--2' });
    expect(await fleet.client.result(hog)).toBe(1);
    proxy.refuse(false);

    const port = Number(new URL(http.api.url).port);
    await http.stop();
    await direct.printed('Retrying the heartbeat');
    http = await serving(await fleet.connect('api'), { port });
    writeFileSync(until, '');
    expect([await fleet.client.result(first), await fleet.client.result(second)]).toEqual([1, 1]);
    expect(fleet.seen('agent.stale')).toEqual([]);
  } finally {
    await proxy.stop();
  }
});

it('keeps the lock of a thread that outlives its timeout, until it returns', async () => {
  await open(15_000);
  await start();
  const until = join(aFolder(), 'done');
  const hanging = await fleet.client.submit('hang', { until }, { locks: ['db:a'] });
  const next = await fleet.client.submit('hang', { until }, { locks: ['db:a'] });
  // This task has the same timeout, and starts later.
  await fleet.client.outcome(await fleet.client.submit('hang', { until }));
  expect(await fleet.client.task(next)).toMatchObject({ status: 'limited' });
  writeFileSync(until, '');
  expect(await fleet.client.outcome(hanging)).toMatchObject({ reason: 'timeout' });
  await fleet.client.outcome(next);
});

it('reports the slots of threads that outlive their timeout, until they return', async () => {
  await open(15_000);
  await start();
  const until = join(aFolder(), 'done');
  const health = async () => (await http.ask('GET /health/shop')).body;
  for (const [in_flight, expected] of [
    [1, 'degraded'],
    [2, 'unhealthy'],
  ] as const) {
    await fleet.client.outcome(await fleet.client.submit('hang', { until }));
    expect(await eventually(health, ({ health_status }) => health_status === expected)).toMatchObject({ in_flight });
  }
  const { id } = await fleet.client.submit('pid');
  const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = fleet.settings as Record<string, string>;
  for (const command of [`task why ${id}`, 'agent list']) {
    const settings = { AMQP_URL: AMQP_URL!, REDIS_URL: REDIS_URL!, MUSTER_PREFIX: MUSTER_PREFIX! };
    const cli = run(aFolder(), [join(root, 'bin/muster.cjs'), ...command.split(' ')], settings);
    await cli.ended;
    expect(cli.out().replace(/\s+/g, ' ')).toContain('occupy 2 of 2 slots of shop. Restart the agent');
  }
  writeFileSync(until, '');
  await fleet.client.result(id);
  await eventually(health, ({ health_status, in_flight }) => health_status === 'unknown' && in_flight === 0);
});

it('reaches an API with a host name while the default executor is full', async () => {
  await open(15_000);
  await start(http.api.url.replace('127.0.0.1', 'localhost'));
  expect(await fleet.client.result(await fleet.client.submit('crowd'))).toEqual(['seen', expect.any(Number)]);
});
