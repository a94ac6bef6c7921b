// The share of work done without human intervention, on real servers, as reported by the SDK, HTTP API and CLI.
import { capability } from '../../../../src/core/worker/capability.js';
import { environmentOf, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { type World, world } from '../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_ACTOR: 'dora@desk' } });
});
afterEach(() => w.close());

it('reports the share of tasks that ended without human intervention, and the human actions', async () => {
  const http = await serving(w.client);
  await w.join(
    'deployer',
    capability('deploy').handle(() => 'done'),
  );
  const alone = await w.client.submit('deploy');
  const asking = await w.client.submit('deploy', {}, { requiresApproval: true });
  await w.client.approve(asking);
  await Promise.all([alone, asking].map((task) => w.client.result(task)));
  await eventually(
    () => w.client.autonomy.shares(),
    ({ tasks }) => tasks.ended === 2,
  );
  const { body } = await http.ask('GET /api/v1/autonomy?days=1');
  expect(body).toMatchObject({
    target: 0.95,
    capabilities: [{ type: 'deploy', ended: 2, by_itself: 1, share: 0.5, deeds: [{ deed: 'approved', times: 1 }] }],
  });
  const { out } = await muster(['autonomy'], environmentOf(w));
  expect(out).toMatch(/deploy +2 +1 +50 % +95 % +approved 1/);
  await http.stop();
});
