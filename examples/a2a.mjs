// A capability that other agent platforms can call. See docs/integrations/a2a.md.
import { agent, capability } from 'muster';
import { z } from 'zod';

const planTrip = capability('plan-trip', {
  description: 'Plans a trip to a city.',
  input: z.object({ city: z.string() }),
  expose: ['a2a'],
}).handle(async ({ city }, context) => {
  const nights = await context.askCaller('nights', `How many nights in ${city}?`, { schema: z.int().min(1) });
  return { city, nights };
});

export default agent('planner', planTrip);
