// Two requests that release 0.2.0 left waiting for approval both go live.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referenceAgents } from '../../samples/src/agents.js';
import { stopDeployments } from '../../samples/src/sites.js';
import { aQuestion, aScript } from '../integrations/coding/support.js';
import { aDirectory, aRepository } from '../samples/reference/support.js';
import { world } from '../support/world.js';
import { earlierFleet } from './earlier-fleet.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('86961799');

(earlier === undefined ? it.skip : it)(
  'deploys the first as it was asked, and merges it into the second',
  async () => {
    const settings = { MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory() };
    const w = await world({ settings });
    const { command, folder } = await aScript([{ shell: 'echo x > "page-$$.html"' }]);
    const coding = { MUSTER_CODING_AGENT: join(folder, 'c.yaml') };
    writeFileSync(coding.MUSTER_CODING_AGENT, JSON.stringify({ command }));
    const agents = ['orchestrator', 'code-review', 'cicd', 'infrastructure'];
    const old = earlierFleet(earlier!, w, [...agents, 'feature-dev'], coding);
    try {
      const repo = await aRepository({ 'index.html': 'home' });
      const a = await old.submit('request-to-deployment', { repo, request: 'First' });
      const b = await old.submit('request-to-deployment', { repo, request: 'Second' });
      const [qa, qb] = [await aQuestion(w.client, 'First'), await aQuestion(w.client, 'Second')];
      expect(qa.text).not.toContain('Environment');
      await old.stop();
      await w.manager();
      for (const id of agents) await w.join(id, referenceAgents.get(id)!.definition.offers);
      await w.join('feature-dev', referenceAgents.get('feature-dev')!.as('x', coding).offers);
      await w.client.approve(qa.task);
      expect(await w.client.result(a)).toMatchObject({ status: 'deployed' });
      await w.client.approve(qb.task);
      await w.client.approve((await aQuestion(w.client, 'which replaces')).task);
      expect(await w.client.result(b)).toMatchObject({ status: 'deployed', rounds: 2 });
      expect(w.seen('task.started', { capability: 'deploy-site' })).toHaveLength(2);
      expect(w.seen('workflow.mismatch')).toEqual([]);
    } finally {
      await Promise.all([old.stop('SIGKILL'), w.close(), stopDeployments()]);
    }
  },
  180_000,
);
