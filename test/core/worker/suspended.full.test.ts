// A handler that waits in steps neither crashes its process nor keeps it alive.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { step, type World, world } from '../../support/world.js';

jest.setTimeout(120_000);

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

it('steps that are started together and awaited sequentially do not crash the process', async () => {
  const { pid } = await w.spawnAgent('ann');
  const task = await w.client.submit('work', step({ naps: 2000 }));
  await w.until('task.suspended', { task: task.id });
  expect(await w.client.result(task)).toMatchObject({ pid, attempt: 2 });
});

it('a process exits after its agent stops, although a task that it suspended sleeps for an hour', async () => {
  const program = `
    const { agent, capability, connect } = require('./src/index.ts');
    (async () => {
      const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
      const nap = capability('nap').handle((_, context) => context.sleep('nap', 3_600_000));
      const ann = await agent('ann', nap).start(client);
      const task = await client.submit('nap');
      while ((await client.task(task.id)).status !== 'suspended') await new Promise((soon) => setTimeout(soon, 50));
      await ann.stop();
      await client.close();
      console.log('closed');
    })();`;
  const options = { cwd: join(__dirname, '../../..'), timeout: 100_000 };
  const run = promisify(execFile)(process.execPath, ['-r', './test/support/register.cjs', '-e', program], options);
  expect((await run).stdout).toBe('closed\n');
});
