// Two requests that release 0.2.0 left waiting for approval both go live.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referenceAgents } from '../../samples/src/agents.js';
import { stopDeployments } from '../../samples/src/sites.js';
import { aQuestion, aScript } from '../integrations/coding/support.js';
import { environmentOf } from '../interfaces/cli/terminal.js';
import { aDirectory, aRepository } from '../samples/reference/support.js';
import { world } from '../support/world.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('86961799');

(earlier === undefined ? it.skip : it)(
  'deploys the first as it was asked, and merges it into the second',
  async () => {
    // The earlier release expects an assigned task from RabbitMQ.
    const settings = { MUSTER_ASSIGN: 'off', MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory() };
    const w = await world({ settings });
    const joins = (id: string) => w.join(id, referenceAgents.get(id)!.definition.offers);
    const file = (name: string) => join(earlier!, name);
    const old = spawn(
      process.execPath,
      ['-r', file('test/support/register.cjs'), file('src/cli/reference-agent.ts'), 'orchestrator', 'old'],
      { env: { ...process.env, ...environmentOf(w) }, stdio: 'ignore' },
    );
    const gone = once(old, 'exit');
    try {
      await w.manager();
      for (const id of ['code-review', 'cicd', 'infrastructure']) await joins(id);
      const { command, folder } = await aScript([{ shell: 'echo x > "page-$$.html"' }]);
      writeFileSync(join(folder, 'c.yaml'), JSON.stringify({ command }));
      await w.join(
        'feature-dev',
        referenceAgents.get('feature-dev')!.as('x', { MUSTER_CODING_AGENT: join(folder, 'c.yaml') }).offers,
      );
      const repo = await aRepository({ 'index.html': 'home' });
      const a = await w.client.submit('request-to-deployment', { repo, request: 'First' });
      const b = await w.client.submit('request-to-deployment', { repo, request: 'Second' });
      const [qa, qb] = [await aQuestion(w.client, 'First'), await aQuestion(w.client, 'Second')];
      expect(qa.text).not.toContain('Environment');
      old.kill('SIGTERM');
      await gone;
      await joins('orchestrator');
      await w.client.approve(qa.task);
      expect(await w.client.result(a)).toMatchObject({ status: 'deployed' });
      await w.client.approve(qb.task);
      await w.client.approve((await aQuestion(w.client, 'which replaces')).task);
      expect(await w.client.result(b)).toMatchObject({ status: 'deployed', rounds: 2 });
      expect(w.seen('task.started', { capability: 'deploy-site' })).toHaveLength(2);
      expect(w.seen('workflow.mismatch')).toEqual([]);
    } finally {
      old.kill('SIGKILL');
      await Promise.all([gone, w.close(), stopDeployments()]);
    }
  },
  180_000,
);
