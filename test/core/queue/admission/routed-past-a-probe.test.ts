// Tasks that are routed to an agent together with the probe of its own breaker do not wait out a deferral.
import { openBreaker } from '../../../../src/core/queue/breakers/manage.js';
import { agentBreaker } from '../../../../src/core/queue/breakers/rules.js';
import { CAPABILITY, Fleet } from '../../../support/three-agents.js';

it.each(['with the SDK', 'over HTTP'] as const)('start soon after the probe of an agent %s', async (kind) => {
  const fleet = await Fleet.open();
  const ann = await fleet.start(kind);
  const own = agentBreaker(CAPABILITY, 'ann');
  await fleet.until(openBreaker(fleet.client.instance, own, { by: 'operator', reason: 'restart', forMs: 1000 }));
  await fleet.advance(2000);

  const routed = () => fleet.client.submit(CAPABILITY, {}, { route: 'least-connections' });
  await fleet.until(Promise.all([routed(), routed()]));
  const probe = await fleet.until(ann.next());
  const following = ann.next();
  await fleet.advance(100);
  await fleet.until(probe.complete(null));
  await fleet.until((await fleet.until(following, 2500)).complete(null));
  await fleet.until(ann.stop());
  await fleet.close();
});
