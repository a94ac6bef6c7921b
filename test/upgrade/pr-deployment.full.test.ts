// A deployment that release 566a41e1 left waiting for approval finishes with the question that was asked.
import { referenceAgents } from '../../samples/src/agents.js';
import { stopDeployments } from '../../samples/src/sites.js';
import { scripted } from '../samples/reference/projects.js';
import { aDirectory, aRepository } from '../samples/reference/support.js';
import { eventually } from '../support/eventually.js';
import { world } from '../support/world.js';
import { earlierFleet } from './earlier-fleet.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('566a41e1');

(earlier === undefined ? it.skip : it)(
  'deploys after one approval, and repeats no step',
  async () => {
    const w = await world({ settings: { WORKSPACE_DIR: await aDirectory() } });
    const agents = ['orchestrator', 'code-review', 'cicd', 'infrastructure'];
    const old = earlierFleet(earlier!, w, agents);
    try {
      // A new workflow would read the commands for its question.
      const repo = await aRepository({ 'public/index.html': 'home' }, scripted({ test: 'true' }));
      const id = await old.submit('pr-deployment', { repo });
      const isWaiting = async () => (await w.client.approvals()).length > 0;
      await eventually(isWaiting, Boolean, { withinMs: 90_000 });
      await old.stop();
      await w.manager();
      for (const id of agents) await w.join(id, referenceAgents.get(id)!.definition.offers);
      await w.client.approve(id);
      expect(await w.client.result(id)).toMatchObject({ status: 'deployed' });
      const names = (await w.client.workflows.steps(id)).map(({ name }) => name);
      expect(names).not.toContain('read the commands');
      for (const capability of ['code-review', 'run-tests']) expect(w.seen('task.started', { capability })).toEqual([]);
      expect(w.seen('task.started', { capability: 'deploy-site' })).toHaveLength(1);
    } finally {
      await Promise.all([old.stop('SIGKILL'), w.close(), stopDeployments()]);
    }
  },
  180_000,
);
