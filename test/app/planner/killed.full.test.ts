// A request whose planner is killed whenever it has recorded a step.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { z } from 'zod';
import { capability, NonRetryableError } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { modelServer } from '../../support/model-server.js';
import { world } from '../../support/world.js';

jest.setTimeout(240_000);

const plan = (...targets: string[]): string =>
  JSON.stringify({
    explanation: 'Deploy.',
    steps: Object.fromEntries(targets.map((to) => [to, { task: 'deploy', input: { to } }])),
  });

it('repeats no model call, approval or task across a failure and a new plan', async () => {
  const [w, server] = await Promise.all([world(), modelServer('The summary.')]);
  server.next(plan('eu', 'broken'), plan('eu', 'us'));
  const ran: unknown[] = [];
  let child: ChildProcess | undefined;
  let kills = 0;
  const start = (): void => {
    const given = JSON.stringify({ settings: w.settings, baseURL: server.url });
    child = fork(join(__dirname, 'dying-agent.mjs'), [given], { execArgv: [] }).once('exit', restart);
  };
  const restart = (_code: unknown, signal: unknown): void => {
    if (signal !== 'SIGKILL') return;
    kills += 1;
    start();
  };
  try {
    await w.manager();
    const deploy = capability('deploy', { input: z.object({ to: z.string() }) }).handle(({ to }) => {
      ran.push(to);
      if (to === 'broken') throw new NonRetryableError('It is down');
      return null;
    });
    await w.join('deployer', [deploy]);
    const task = await w.client.submit('plan-and-run', { request: 'deploy' });
    start();
    for (const key of ['approve plan #1', 'approve plan #2'])
      await eventually(() => w.client.approve(task, { key }), Boolean, { withinMs: 100_000 });
    expect(await w.client.result(task)).toMatchObject({ status: 'completed', summary: 'The summary.' });
    expect([ran, server.calls.length]).toEqual([['eu', 'broken', 'us'], 3]);
    // A request that a dying agent has passed to fetch() is estimated, although the server never gets it.
    const { total, estimated } = await w.client.costs({ root: task });
    expect(total.tokens! - (estimated?.tokens ?? 0)).toBe(45);
    expect(kills).toBeGreaterThan(5);
  } finally {
    if (child?.off('exit', restart).kill('SIGKILL')) await once(child, 'exit');
    await Promise.all([w.close(), server.stop()]);
  }
});
