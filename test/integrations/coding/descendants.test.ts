// The descendants of a coding agent are killed on every platform, whichever way it has to find them.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { killMarked, MARK } from '../../../src/integrations/repositories/process-guard.js';
import { eventually } from '../../support/eventually.js';
import { isRunning } from './support.js';

// Both children leave the process group. One outlives its parent, and the other has no environment.
const PROGRAM = `
  const { execFileSync, spawn } = require('node:child_process');
  const orphan = execFileSync('/bin/sh', ['-c', '"$0" -e "setTimeout(() => {}, 60000)" >/dev/null 2>&1 & echo $!', process.execPath], { detached: true });
  const bare = spawn('/bin/sleep', ['60'], { detached: true, stdio: 'ignore', env: {} });
  console.log(JSON.stringify([process.pid, Number(orphan), bare.pid]));
`;

it.each(['proc', 'ps'] as const)('finds those that have left the process group, through %s', async (search) => {
  const mark = randomUUID();
  const program = spawn(process.execPath, ['-e', PROGRAM], { env: { [MARK]: mark } });
  const pids: number[] = JSON.parse(String(await once(program.stdout, 'data')));
  expect(pids.filter(isRunning)).toEqual(pids);
  await killMarked(mark, search);
  await eventually(
    async () => pids.filter(isRunning),
    (left) => left.length === 0,
  );
});
