// The files in context.workspace after their agent was killed.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { world } from '../../support/world.js';

jest.setTimeout(60_000);

const completed = (bytes: number) => ({ status: 'completed', output: ['one two', bytes] });
const lost = { status: 'dead', error: { code: 'WORKSPACE_LOST', message: expect.stringContaining('MUSTER_BLOBS') } };

it.each([
  { hasStore: true, bytes: 2_000_000, outcome: completed(2_000_000) },
  { hasStore: false, bytes: 1000, outcome: completed(1000) },
  { hasStore: false, bytes: 2_000_000, outcome: lost },
])('continues on another machine with $bytes bytes; blob store: $hasStore', async ({ hasStore, bytes, outcome }) => {
  const w = await world();
  const folder = mkdtempSync(join(tmpdir(), 'workspace-'));
  let child: ChildProcess | undefined;
  const start = (machine: string): ChildProcess => {
    const blobs = hasStore && { MUSTER_BLOBS: `file://${folder}/blobs` };
    const settings = { ...w.settings, ...blobs, WORKSPACE_DIR: join(folder, machine) };
    child = fork(join(__dirname, 'workspace-agent.mjs'), [JSON.stringify(settings)], { execArgv: [] });
    return child;
  };
  try {
    await w.manager();
    const killed = once(start('first'), 'exit');
    const task = await w.client.submit('edit', { bytes });
    if (outcome !== lost) {
      expect(await killed).toEqual([null, 'SIGKILL']);
      start('second');
    }
    expect(await w.client.outcome(task)).toMatchObject(outcome);
  } finally {
    if (child?.kill('SIGKILL')) await once(child, 'exit');
    await w.close();
    rmSync(folder, { recursive: true, force: true });
  }
});
