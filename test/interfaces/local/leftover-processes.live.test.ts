/**
 * Cleanup before a start in a persistent directory: it ends only the processes left by a run that was killed together
 * with its guard.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { endLeftovers, identify, isRunning, writeRunRecord } from '../../../src/interfaces/local/leftover-processes.js';

const directory = mkdtempSync(join(tmpdir(), 'muster-stale-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const gone = { pid: 999_999, startedAt: 'a time long past' };
const sleeper = () => identify(spawn('sleep', ['60'], { detached: true, stdio: 'ignore' }).pid!);

it('ends the recorded processes, and reports that', async () => {
  const left = sleeper();
  const lines: string[] = [];
  writeRunRecord(directory, { owner: gone, guard: gone, groups: [left], containers: [] });
  await endLeftovers(directory, (line) => lines.push(line));
  expect(isRunning(left)).toBe(false);
  expect(existsSync(join(directory, 'run.json'))).toBe(false);
  expect(lines).toEqual([expect.stringMatching(/^Servers: ended 1 processes/)]);
});

it('does not touch an unrelated process that reuses a pid', async () => {
  const stranger = sleeper();
  writeRunRecord(directory, {
    owner: gone,
    guard: gone,
    groups: [{ ...stranger, startedAt: 'another time' }],
    containers: [],
  });
  await endLeftovers(directory, () => {});
  expect(isRunning(stranger)).toBe(true);
  process.kill(stranger.pid, 'SIGKILL');
});

it('refuses while the run is alive', async () => {
  writeRunRecord(directory, { owner: identify(process.pid), guard: gone, groups: [], containers: [] });
  await expect(endLeftovers(directory, () => {})).rejects.toThrow(/already runs servers.*Next:/);
});

it('gives up on a process that survives the kill, names it, and keeps the record for the next start', async () => {
  // It is not a group leader, so the group kill misses it. This simulates a process that hangs in the kernel.
  const stuck = identify(spawn('sleep', ['60'], { stdio: 'ignore' }).pid!);
  writeRunRecord(directory, { owner: gone, guard: gone, groups: [stuck], containers: [] });
  await expect(endLeftovers(directory, () => {}, 50)).rejects.toThrow(
    new RegExp(`Process ${stuck.pid} .*nothing was started.*Next: .*-p ${stuck.pid}`),
  );
  expect(existsSync(join(directory, 'run.json'))).toBe(true);
  process.kill(stuck.pid, 'SIGKILL');
});

it('ignores a partially written record', async () => {
  writeFileSync(join(directory, 'run.json'), '{"owner":{"pi');
  await expect(endLeftovers(directory, () => {})).resolves.toBeUndefined();
});
