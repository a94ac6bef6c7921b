// A deployment that release 566a41e1 left waiting for approval finishes with the question that was asked.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { referenceAgents } from '../../samples/src/agents.js';
import { stopDeployments } from '../../samples/src/sites.js';
import { environmentOf } from '../interfaces/cli/terminal.js';
import { scripted } from '../samples/reference/projects.js';
import { aDirectory, aRepository } from '../samples/reference/support.js';
import { eventually } from '../support/eventually.js';
import { world } from '../support/world.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('566a41e1');

(earlier === undefined ? it.skip : it)(
  'deploys after one approval, and repeats no step',
  async () => {
    // The earlier release expects an assigned task from RabbitMQ.
    const w = await world({ settings: { MUSTER_ASSIGN: 'off', WORKSPACE_DIR: await aDirectory() } });
    const joins = (id: string) => w.join(id, referenceAgents.get(id)!.definition.offers);
    const file = (name: string) => join(earlier!, name);
    const program = [
      '-r',
      file('test/support/register.cjs'),
      file('src/cli/reference-agent.ts'),
      'orchestrator',
      'old',
    ];
    const old = spawn(process.execPath, program, { env: { ...process.env, ...environmentOf(w) }, stdio: 'ignore' });
    const gone = once(old, 'exit');
    try {
      await w.manager();
      for (const id of ['code-review', 'cicd', 'infrastructure']) await joins(id);
      // A new workflow would read the commands for its question.
      const repo = await aRepository({ 'public/index.html': 'home' }, scripted({ test: 'true' }));
      const { id } = await w.client.submit('pr-deployment', { repo });
      const isWaiting = async () => (await w.client.approvals()).length > 0;
      await eventually(isWaiting, Boolean, { withinMs: 90_000 });
      old.kill('SIGTERM');
      await gone;
      await joins('orchestrator');
      await w.client.approve(id);
      expect(await w.client.result(id)).toMatchObject({ status: 'deployed' });
      const names = (await w.client.workflows.steps(id)).map(({ name }) => name);
      expect(names).not.toContain('read the commands');
      for (const capability of ['code-review', 'run-tests', 'deploy-site'])
        expect(w.seen('task.started', { capability })).toHaveLength(1);
    } finally {
      old.kill('SIGKILL');
      await Promise.all([gone, w.close(), stopDeployments()]);
    }
  },
  180_000,
);
