// Tenants with a budget, spending, a limit and a key.
import { openAccess } from '../../../src/core/access/open.js';
import { serving } from '../../support/http.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const spendsTwoDollars: Scenario['handler'] = async (context, { effect }) => {
  const reservation = await context.reserve({ usd: 2 });
  const result = effect('call');
  await reservation.settle({ usd: 2 });
  return result;
};

const submitFor = async (s: Stage, tenant: string): Promise<string> =>
  (await s.client.submit('handler', { scenario: s.scenario }, { tenant })).id;

/** The HTTP status of reading a task with the tenant's key. */
async function statusWithKey({ client, notes }: Stage, task: string): Promise<number> {
  const { config, ports } = client.instance;
  const http = await serving(client, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  try {
    return (await http.ask(`GET /api/v1/tasks/${task}`, { headers: { authorization: `Bearer ${notes.key}` } })).status;
  } finally {
    await http.stop();
  }
}

export const spendingTenant: Scenario = {
  name: 'a tenant with a key, a limit and a budget that is partly spent',
  handler: spendsTwoDollars,
  async arrange(s) {
    s.notes.key = (await s.client.tenants.create({ name: 'initech', budget: { usd: 5 }, concurrency: 3 })).key!;
    s.notes.own = await submitFor(s, 'initech');
    s.notes.foreign = await submitFor(s, 'hooli');
    for (const id of [s.notes.own, s.notes.foreign]) await s.untilStatus('completed', id);
  },
  async check(s) {
    expect(await s.client.tenants.get('initech')).toMatchObject({
      budget: { usd: 5 },
      per: 'month',
      spent: { usd: 2 },
      limit: { concurrency: 3 },
    });
    expect(await s.client.tasks({ tenant: 'initech' })).toMatchObject([{ id: s.notes.own }]);
    expect(await statusWithKey(s, s.notes.own!)).toBe(200);
    expect(await statusWithKey(s, s.notes.foreign!)).toBe(404);
    expect(await s.result(await submitFor(s, 'initech'))).toBe('call done');
    await expect(s.result(await submitFor(s, 'initech'))).rejects.toMatchObject({ cause: { code: 'BUDGET_SPENT' } });
    expect(s.effects).toEqual(['call']);
    expect(await s.client.tenants.get('initech')).toMatchObject({ spent: { usd: 4 }, remaining: { usd: 1 } });
  },
};

export const tenants: Scenario[] = [
  spendingTenant,
  {
    name: "a task that waits for a raise of its tenant's budget",
    handler: spendsTwoDollars,
    async arrange(s) {
      await s.client.tenants.create({ name: 'umbrella', budget: { usd: 3 }, on_budget_spent: 'wait' });
      await s.untilStatus('completed', await submitFor(s, 'umbrella'));
      await s.startUntilSuspended('handler', { tenant: 'umbrella' });
    },
    async check(s) {
      await s.untilStatus('suspended');
      expect(s.effects).toEqual([]);
      await s.client.tenants.set('umbrella', { budget: { usd: 10 } });
      await s.completes('call done', ['call']);
      expect(await s.client.tenants.get('umbrella')).toMatchObject({ spent: { usd: 4 } });
    },
  },
];
