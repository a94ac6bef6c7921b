import { DeployedWorld } from '../../../support/deployed-world.js';
import { capsSuite, type Stage } from './caps.suite.js';
import { waitlistsSuite } from './waitlists.suite.js';

async function open(): Promise<Stage> {
  const world = await DeployedWorld.open();
  await world.logins.apply({ agents: [{ id: 'ann', capabilities: ['parent', 'job'] }] });
  const [operator, app, worker] = await Promise.all([
    world.connect('operator'),
    world.connect(),
    world.connect('agent.ann'),
  ]);
  return { operator, app, worker, run: (story) => story, close: () => world.close() };
}

capsSuite(open);
waitlistsSuite(open);
