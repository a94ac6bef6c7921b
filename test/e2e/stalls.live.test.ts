// An agent whose event loop is blocked gets no new tasks, and is shown as stalled.
import { spawn } from 'node:child_process';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { storeReader } from '../../src/app/stores.js';
import { capability } from '../../src/index.js';
import { readProblems } from '../../src/modules/views/overview/problems.js';
import { explain } from '../../src/modules/views/why/read.js';
import { eventually } from '../support/eventually.js';
import { type Settings, type World, world } from '../support/world.js';

async function withFrozenAgent(
  settings: Settings,
  check: (frozen: Awaited<ReturnType<typeof freeze>>) => Promise<void>,
) {
  const w = await world();
  const env = { ...process.env, ...w.settings, ...settings, MUSTER_METRICS_PORT: '0' } as NodeJS.ProcessEnv;
  const child = spawn(process.execPath, [path.join(__dirname, 'frozen-agent.cjs')], {
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  try {
    await check(await freeze(w, child));
  } finally {
    child.kill('SIGKILL');
    await w.close();
  }
}

async function freeze(w: World, { stdin, stdout }: ReturnType<typeof spawn>) {
  const ran: string[] = [];
  createInterface({ input: stdout! }).on('line', (line) => ran.push(line));
  await w.manager();
  await w.assigns('frozen', 'job');
  const blocking = await w.client.submit('job', 'freeze');
  await eventually(() => ran.length, Boolean);
  const joinHealthy = async () => {
    await w.join(
      'healthy',
      capability('job').handle(() => 'healthy'),
      { concurrency: 4 },
    );
    await w.assigns('healthy', 'job');
  };
  const record = () => w.client.instance.ports.agents.find('frozen');
  const thaw = async () => {
    stdin!.write('x');
    await eventually(record, (agent) => agent?.status === 'active' && agent.stalled_since === undefined);
  };
  return { client: w.client, ran, blocking, joinHealthy, record, thaw };
}

it.concurrent(
  'keeps its task, and leaves new ones to others until it resumes',
  () =>
    withFrozenAgent({}, async ({ client, blocking, joinHealthy, record, thaw }) => {
      await joinHealthy();
      await eventually(record, (agent) => agent?.stalled_since !== undefined);
      for (const route of ['queue', 'least-connections'] as const) {
        const tasks = await Promise.all([1, 2, 3, 4].map((n) => client.submit('job', n, { route })));
        for (const task of tasks) expect(await client.result(task)).toBe('healthy');
      }
      expect((await explain(storeReader(client.instance), blocking.id)).sentence).toMatch(
        /^Running on a stalled agent/,
      );
      const { ports, config } = client.instance;
      await eventually(
        () => readProblems(ports, config, Promise.resolve([])),
        (problems) => problems.some(({ cause }) => cause === 'Agent frozen is stalled'),
      );
      await thaw();
      expect(await client.outcome(blocking)).toMatchObject({ status: 'completed', attempt: 1, output: 'frozen' });
    }),
  150_000,
);

it.concurrent(
  'gives up its tasks after the maximum stall, and does not start them when it resumes',
  () =>
    withFrozenAgent(
      { MUSTER_MAX_STALL_MS: 3000, MUSTER_LEASE_MS: 600_000 },
      async ({ client, ran, blocking, joinHealthy, thaw }) => {
        const unstarted = await client.submit('job', 'unstarted');
        await joinHealthy();
        for (const task of [blocking, unstarted]) expect(await client.result(task)).toBe('healthy');
        await thaw();
        await client.result(await client.submit('job', 'later', { assignedTo: 'frozen' }));
        await eventually(() => ran.includes('later'), Boolean);
        expect(ran).toEqual(['freeze', 'later']);
      },
    ),
  150_000,
);

it.concurrent(
  'does not count handlers that run back to back as one stall',
  () =>
    withFrozenAgent({ MUSTER_MAX_STALL_MS: 10_000 }, async ({ client, thaw }) => {
      await thaw();
      const tasks = await Promise.all(Array.from({ length: 7 }, () => client.submit('job', 'compute')));
      for (const task of tasks) expect(await client.outcome(task)).toMatchObject({ status: 'completed', attempt: 1 });
    }),
  150_000,
);
