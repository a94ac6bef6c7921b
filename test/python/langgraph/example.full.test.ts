// examples/python/publisher.py, with the package installed from a wheel outside the checkout.
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { aFolder, run } from '../../support/muster-program.js';
import { world } from '../../support/world.js';
import { killPythons, PACKAGE, ROOT, runPython, spawnPython } from '../support.js';

const OFFLINE = ['--no-index', '--no-build-isolation', '--no-deps', '--disable-pip-version-check'];

test('a graph asks a TypeScript agent, waits for approval, and survives a restart during each wait', async () => {
  const cwd = aFolder();
  const pip = (...args: string[]) => runPython(['-m', 'pip', ...args, ...OFFLINE], { cwd });
  await pip('wheel', PACKAGE);
  await pip('install', '--target', 'site', readdirSync(cwd).find((name) => name.endsWith('.whl'))!);
  cpSync(join(ROOT, 'examples/python/publisher.py'), join(cwd, 'publisher.py'));

  const fleet = await world();
  const { client } = fleet;
  await fleet.manager();
  const { api, stop } = await serving(client);
  const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = fleet.settings as Record<string, string>;
  const servers = { AMQP_URL: AMQP_URL!, REDIS_URL: REDIS_URL!, MUSTER_PREFIX: MUSTER_PREFIX! };
  const start = () => spawnPython(['publisher.py'], { cwd, api: api.url, env: { PYTHONPATH: join(cwd, 'site') } });
  let reviewer: ReturnType<typeof run> | undefined;
  try {
    const first = await start();
    const task = await client.submit('publish', { topic: 'queues' });
    await eventually(
      () => client.task(task),
      (found) => found?.status === 'suspended',
    );
    await first.kill();

    reviewer = run(
      cwd,
      [join(ROOT, 'bin/muster.cjs'), 'agent', 'run', join(ROOT, 'examples/post-reviewer.mjs')],
      servers,
    );
    const second = await start();
    const [waiting] = await eventually(
      () => client.approvals(),
      ({ length }) => length > 0,
    );
    expect(Object.values(waiting!.questions!)).toEqual(['Publish? The review says: 3 words, no objections']);
    await second.kill();

    await client.approve(task);
    const third = await start();
    const shown = JSON.stringify(await client.result(task));
    expect(readFileSync(join(ROOT, 'docs/integrations/python-langgraph.md'), 'utf8')).toContain(shown);
    expect([first, second, third].map(({ stdout }) => stdout)).toEqual(['Drafting\n', '', '']);
    expect(await client.tasks({ parent: task.id })).toHaveLength(1);
  } finally {
    reviewer?.process.kill('SIGTERM');
    await Promise.all([reviewer?.ended, killPythons()]);
    await stop();
    await fleet.close();
  }
}, 120_000);
