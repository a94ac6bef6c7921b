// Tasks of a tenant that each reserve 2 USD and spend 1.
import { capability } from '../../../../src/index.js';
import type { World } from '../../../support/world.js';

export const tenant = 'acme';
export const pay = capability('pay', { breaker: false }).handle(async (_, context) => {
  const reservation = await context.reserve({ usd: 2 });
  await new Promise(setImmediate);
  await reservation.settle({ usd: 1 });
});

/** Submits tasks of the tenant concurrently. Resolves to the ids of those that have paid. */
export async function payAll({ client }: Pick<World, 'client'>, count: number): Promise<string[]> {
  const one = async () => client.outcome(await client.submit('pay', {}, { tenant }));
  const ends = await Promise.all(Array.from({ length: count }, one));
  for (const { error } of ends) expect(error?.code ?? 'BUDGET_SPENT').toBe('BUDGET_SPENT');
  return ends.filter(({ status }) => status === 'completed').map(({ id }) => id);
}
