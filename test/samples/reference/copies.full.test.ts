// Replicas of one reference agent, as in a pool of pods. Each needs its own id, or they would replace each other.
import { type ChildProcess, spawn } from 'node:child_process';
import { join, resolve } from 'node:path';
import { environmentOf } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

jest.setTimeout(120_000);

const ROOT = resolve(__dirname, '../../..');
const children: ChildProcess[] = [];
let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(async () => {
  await Promise.all(
    children.map((child) => {
      const gone = new Promise((resolve) => child.once('exit', resolve));
      child.kill('SIGTERM');
      return gone;
    }),
  );
  await w.close();
});

function start(kind: string, ...id: string[]): void {
  const program = [
    '-r',
    join(ROOT, 'test/support/register.cjs'),
    join(ROOT, 'src/interfaces/cli/reference-agent.ts'),
    kind,
    ...id,
  ];
  const env = { ...process.env, ...environmentOf(w) };
  children.push(spawn(process.execPath, program, { env, stdio: 'ignore' }));
}

it('are all registered, with the same capabilities', async () => {
  const ids = ['code-review-a', 'code-review-b'];
  for (const id of ids) {
    start('code-review', id);
  }
  start('code-review');
  const there = await eventually(
    async () => (await w.client.agents({ capabilities: ['code-review'] })).map(({ agent }) => agent.agent_id).sort(),
    (seen) => seen.length === 3,
    { withinMs: 90_000, everyMs: 100 },
  );
  expect(there).toEqual(['code-review', ...ids]);
});
