// Tasks that are routed to an agent together with the probe of its own breaker do not wait out a deferral.
import { openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { agentBreaker } from '../../../../src/core/policies/breakers/rules.js';
import { httpAgentsOf } from '../../../../src/interfaces/http-agents/agents.js';
import { CAPABILITY, Fleet } from '../../../support/three-agents.js';

let fleet: Fleet;
beforeEach(async () => {
  fleet = await Fleet.open();
});
afterEach(() => fleet.close());

async function routeTwoTasksToDueProbe(): Promise<void> {
  const order = { by: 'operator', reason: 'restart', forMs: 1000 };
  await fleet.until(openBreaker(fleet.client.instance, agentBreaker(CAPABILITY, 'ann'), order));
  await fleet.advance(2000);
  const routed = () => fleet.client.submit(CAPABILITY, {}, { route: 'least-connections' });
  await fleet.until(Promise.all([routed(), routed()]));
  await fleet.advance(100);
}

it('start soon after the probe of an agent with the SDK', async () => {
  const ann = await fleet.start('with the SDK');
  await routeTwoTasksToDueProbe();
  await fleet.until((await fleet.until(ann.next())).complete(null));
  await fleet.until((await fleet.until(ann.next(), 2500)).complete(null));
  await fleet.until(ann.stop());
});

it('start soon after the probe of an HTTP agent', async () => {
  const agents = httpAgentsOf(fleet.client.instance);
  const card = { agent_id: 'ann', agent_name: 'ann', capacity: 2, capabilities: [{ name: CAPABILITY }] };
  const { instance } = await fleet.until(agents.register(card));
  await routeTwoTasksToDueProbe();
  for (let n = 0; n < 2; n++) {
    const request = { instance, max: 2, waitMs: 2500, holding: [] };
    const { tasks } = await fleet.until(agents.claim('ann', request, new AbortController().signal));
    expect(tasks).toHaveLength(1);
    await fleet.until(agents.complete({ agent: 'ann', instance, task: tasks[0]!.id, token: tasks[0]!.token }, null));
  }
});
