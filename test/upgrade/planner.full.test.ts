// A request that release 566a41e1 left in the middle of its second plan finishes under the rules that were approved.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createOpenAI } from '@ai-sdk/openai';
import { capability, NonRetryableError, planner } from '../../src/index.js';
import { checkWorkflows } from '../../src/interfaces/testing/index.js';
import { eventually } from '../support/eventually.js';
import { modelServer } from '../support/model-server.js';
import { world } from '../support/world.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('566a41e1');

const work = (name: string, more = {}) => ({ task: 'work', input: { name }, ...more });
const plan = (steps: object): string => JSON.stringify({ explanation: 'A plan.', steps });

(earlier === undefined ? it.skip : it)(
  'finishes a plan without repeating a task that it has reused',
  async () => {
    const [w, server] = await Promise.all([world(), modelServer('The summary.')]);
    const ship = work('ship', { when: '${steps.charge}' });
    server.next(
      plan({ charge: work('charge'), broken: work('broken') }),
      plan({ fix: work('fix'), charge: work('charge'), held: work('held'), ship }),
    );
    const directory = earlier!;
    const given = JSON.stringify({ directory, settings: w.settings, baseURL: server.url });
    const execArgv = ['--require', join(directory, 'test/support/register.cjs')];
    const old = fork(join(__dirname, 'planner-agent.cjs'), [given], { execArgv });
    const gone = once(old, 'exit');
    try {
      const ran: string[] = [];
      const worker = capability('work').handle(async (input, context) => {
        const { name } = input as { name: string };
        if (name === 'broken') throw new NonRetryableError('It is down');
        if (name === 'held') await context.approval('held');
        return ran.push(name);
      });
      await w.manager();
      await w.join('worker', [worker]);
      const task = await w.client.submit('plan-and-run', { request: 'ship' });
      for (const key of ['approve plan #1', 'approve plan #2'])
        await eventually(() => w.client.approve(task, { key }), Boolean, { withinMs: 90_000 });
      const held = await eventually(
        async () => (await w.client.approvals()).find(({ approvals }) => approvals.includes('held')),
        Boolean,
      );
      old.disconnect();
      await gone;
      const current = planner({ model: createOpenAI({ baseURL: server.url, apiKey: 'test' }).chat('gpt-4o') });
      expect(await checkWorkflows(current, { from: w.client, ids: [task.id] })).toMatchObject({ findings: [] });
      await w.join('planner', [current]);
      await w.client.approve(held!.task);
      expect(await w.client.result(task)).toMatchObject({ status: 'completed' });
      expect([ran, server.calls.length]).toEqual([['charge', 'fix', 'held', 'ship'], 3]);
    } finally {
      old.kill('SIGKILL');
      await Promise.all([gone, w.close(), server.stop()]);
    }
  },
  120_000,
);
