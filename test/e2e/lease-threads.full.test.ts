// One thread renews the leases of all agents in a process until each has left, even while the event loop is blocked.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';

// A lease is renewed three times per period. A busy machine may stall a thread for seconds.
const LEASE_MS = 8000;
const BLOCK_MS = 12_000;

let w: World;
let crowd: ChildProcess;
const said: Record<string, number>[] = [];

beforeAll(async () => {
  w = await world({ settings: { MUSTER_LEASE_MS: LEASE_MS } });
  await w.manager();
  const env = { ...process.env, ...Object.fromEntries(Object.entries(w.settings).map(([k, v]) => [k, String(v)])) };
  crowd = fork(path.join(__dirname, 'crowd.cjs'), ['4', String(BLOCK_MS)], { env, silent: true });
  createInterface({ input: crowd.stdout! }).on('line', (line) => said.push(JSON.parse(line)));
  await eventually(
    () => said.length,
    (lines) => lines === 2,
    { withinMs: 90_000 },
  );
}, 120_000);

afterAll(async () => {
  if (crowd.connected) crowd.disconnect();
  if (crowd.exitCode === null) await once(crowd, 'exit');
  await w.close();
}, 60_000);

const present = async () =>
  (await w.client.instance.ports.agents.all()).filter(({ status }) => status !== 'offline').map((one) => one.agent_id);

it('starts no further thread for additional agents', () => {
  expect(said[1]!.threads).toBe(said[0]!.threads);
});

it('keeps all leases while a handler blocks the event loop beyond the lease period, and reports the blockage', async () => {
  const stalled: Record<string, unknown>[] = [];
  const listening = await w.client.subscribe('agent.stalled', (event) => void stalled.push(event));
  const outcome = await w.client.outcome(await w.client.submit('block'));
  expect(outcome).toMatchObject({ status: 'completed', attempt: 1 });
  await eventually(
    // A busy machine may stall the process once more.
    () => [...new Set(stalled.map(({ agent }) => agent))].sort(),
    (agents) => agents.join() === 'one-0,one-1,one-2,one-3',
  );
  for (const { blocked_ms } of stalled) expect(blocked_ms).toBeGreaterThan(1000);
  await listening.cancel();
  expect(w.seen('agent.stale')).toEqual([]);
  expect(w.seen('task.rescued')).toEqual([]);
}, 120_000);

it('keeps renewing the lease of the remaining agent', async () => {
  crowd.send('leave');
  await eventually(
    () => said.length,
    (lines) => lines === 3,
    { withinMs: 60_000 },
  );
  // An unrenewed lease would have expired by the time this one has been renewed twice.
  const heard = async () =>
    (await w.client.instance.ports.agents.all()).find(({ agent_id }) => agent_id === 'one-3')?.last_heartbeat ?? '';
  const first = await heard();
  await eventually(heard, (at) => Date.parse(at) >= Date.parse(first) + LEASE_MS, { withinMs: 60_000 });
  expect(await present()).toEqual(['one-3']);
}, 150_000);
