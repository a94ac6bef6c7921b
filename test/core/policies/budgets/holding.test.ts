// A budget cannot be escaped by a misspelt unit, or without bound by compensation.
import { agent, type Client, type Context, capability, connect, NonRetryableError, workflow } from 'muster';
import { editScripts, worldOf } from '../../../support/embedded.js';
import { eventually } from '../../../support/eventually.js';

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
afterEach(() => client.close());

it.each([
  ['uds', 'usd'],
  ['dollars', 'usd'],
  ['token', 'tokens'],
  ['tokesn', 'tokens'],
])("a budget in '%s' is refused wherever it is set", async (unit, meant) => {
  const budget = { [unit]: 5 };
  await client.tenants.create({ name: 'acme' });
  const calls = [
    () => client.submit('pay', {}, { budget }),
    () => client.run({ budget, tasks: [{ key: 'a', capability: 'pay' }] }),
    () => client.tenants.create({ name: 'globex', budget }),
    () => client.tenants.set('acme', { budget }),
    async () => capability('pay', { expose: { protocols: ['mcp'], budget } }),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow(`did you mean '${meant}'?`);
});

it('a budget can have units of its own', async () => {
  const budget = { eur: 1, aud: 1, usdc: 1, input_tokens: 1, tickets: 1, users: 1 };
  expect((await client.budgets.get(await client.submit('pay', {}, { budget }))).limits).toEqual(budget);
});

it('an attempt can time out while the store keeps refusing a reservation that fits', async () => {
  editScripts(worldOf(client), 'local fit = fit_of(wanted, compensates)', "local fit = 'spent'");
  const pay = capability('pay').handle(async (_, context) => (await context.reserve({ usd: 1 })).settle());
  const running = await agent('ann', pay).start(client);
  const task = await client.submit('pay', {}, { budget: { usd: 3 }, timeoutMs: 200, retry: { max_attempts: 1 } });
  expect(await client.outcome(task)).toMatchObject({ status: 'dead', error: { code: 'TIMED_OUT' } });
  await running.stop();
});

describe.each([
  ['a tree', { budget: { usd: 3 } }],
  ['a tree that asks for more', { budget: { usd: 3 }, onBudgetSpent: 'ask' }],
  ['a tenant', { tenant: 'acme' }],
] as const)('compensation under the spent budget of %s', (_, options) => {
  it.each([
    ['reserves', async (context: Context) => (await context.reserve({ usd: 1 })).settle()],
    ['reports', (context: Context) => context.spend({ usd: 1 })],
  ])('is stopped when it %s beyond twice the limit', async (_, pay) => {
    let paid = 0;
    let stoppedBy: string | undefined;
    const trip = workflow('trip', async (_, flow) => {
      const book = async () => {
        await flow.context.spend({ usd: 3 });
        return null;
      };
      const undo = async (_: null, context: Context) => {
        try {
          for (; paid < 20; paid++) await pay(context);
          stoppedBy = 'nothing';
        } catch (error) {
          stoppedBy = (error as { code: string }).code;
        }
      };
      await flow.step('book', book, { undo });
      throw new NonRetryableError('no hotel');
    });
    await client.tenants.create({ name: 'acme', budget: { usd: 3 } });
    const running = await agent('ann', trip).start(client);
    await client.submit('trip', {}, options);
    await eventually(
      async () => stoppedBy,
      (code) => code !== undefined,
    );
    await running.stop();
    expect({ paid, stoppedBy }).toEqual({ paid: 3, stoppedBy: 'BUDGET_SPENT' });
  });
});
