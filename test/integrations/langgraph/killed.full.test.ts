// A graph resumes in another process if its own is killed with SIGKILL, or is paused until its lease expires.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { capability } from '../../../src/core/worker/capability.js';
import { applyEntries } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type Settings, type World, world } from '../../support/world.js';
import type { GraphProcess } from './graph-process.js';

jest.setTimeout(240_000);
/** Allows for three process starts and a lease expiry. */
const PATIENCE = { withinMs: 60_000 };

describe('on Redis', () => testKilled(async () => ({}), { withKill: true }));
// test/promises/ kills a graph on PostgreSQL.
describeWithPostgres('on PostgreSQL', () => testKilled(async () => ({ MUSTER_POSTGRES_URL: await postgresUrl() })));

function testKilled(more: () => Promise<Settings>, { withKill = false } = {}): void {
  let w: World;
  const children: ChildProcess[] = [];
  const does: string[] = [];
  const spawn = async (id: string, hangs?: string): Promise<ChildProcess> => {
    const member: GraphProcess = { id, settings: w.settings as GraphProcess['settings'], ...(hangs && { hangs }) };
    const child = fork(join(__dirname, 'graph-process.ts'), [JSON.stringify(member)], {
      execArgv: ['-r', join(__dirname, '../../support/register.cjs')],
    });
    children.push(child);
    const ready = new Promise<void>((resolve, reject) => {
      child.once('exit', () => reject(new Error(`${id} ended while starting`)));
      child.on('message', (message) => {
        if (message === 'ready') resolve();
        else does.push(`${id} ${Object.values(message as object).join(' ')}`);
      });
    });
    await ready;
    return child;
  };

  beforeEach(async () => {
    does.length = 0;
    w = await world({ settings: { MUSTER_LEASE_MS: 8000, ...(await more()) } });
    await w.manager();
  });
  afterEach(async () => {
    for (const child of children.splice(0)) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      child.kill('SIGKILL');
      await once(child, 'exit');
    }
    await w.close();
  });

  /** Waits until a process blocks in a node and all earlier state is stored. */
  const untilWaiting = async (task: { readonly id: string }, waits: string, writes: number): Promise<void> => {
    await eventually(
      () => does,
      (all) => all.includes(waits),
      PATIENCE,
    );
    await eventually(
      () => w.client.instance.ports.graphs.find(task.id, ''),
      (found) => found?.writes.length === writes,
      PATIENCE,
    );
  };
  let counted = 0;
  const count = capability('count').handle(() => ++counted);
  const DONE = { log: ['plan: done', 'asks: 1', 'quick: done', 'last: done'] };
  beforeEach(() => {
    counted = 0;
  });

  if (withKill)
    it('runs no finished node again after kill -9, and submits no task twice', async () => {
      await w.join('counter', count);
      const first = await spawn('first', 'asks');
      const task = await w.client.submit('investigate', {});
      await untilWaiting(task, 'first asks waits', 2);
      first.kill('SIGKILL');
      await once(first, 'exit');
      await spawn('second');
      expect(await w.client.result(task)).toEqual(DONE);
      // A node may restart if it waits for a long time.
      expect(does.filter((one) => /^second .* ends$/.test(one))).toEqual(['second asks ends', 'second last ends']);
      expect(counted).toBe(1);
      const entries = [];
      for await (const entry of w.client.stream(task)) entries.push(entry);
      const emitted = applyEntries(entries).map(({ data }) => data);
      expect(emitted).toEqual(['first plan', 'first quick', 'second asks', 'second last']);
    });

  it('loses nothing if a paused process resumes alongside the one that took over', async () => {
    await w.join('counter', count);
    const first = await spawn('first', 'asks');
    const task = await w.client.submit('investigate', {});
    await untilWaiting(task, 'first asks waits', 2);
    first.kill('SIGSTOP');
    const second = await spawn('second', 'last');
    await eventually(
      () => does,
      (all) => all.includes('second last waits'),
      PATIENCE,
    );
    first.kill('SIGCONT');
    first.send('go on');
    await eventually(
      () => does,
      (all) => all.includes('first asks ends'),
      PATIENCE,
    );
    second.send('go on');
    expect(await w.client.result(task)).toEqual(DONE);
    expect(does).not.toContain('first last begins');
  });
}
