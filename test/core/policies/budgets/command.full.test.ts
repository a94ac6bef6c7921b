// Budgets in the CLI.
import { json } from '../../../interfaces/cli/terminal.js';
import { world } from '../../../support/world.js';

it('is set with --budget, shown, raised, and kept for 30 days; invalid values are rejected before anything is stored', async () => {
  const w = await world();
  try {
    const env = w.settings as never;
    const { document } = await json(['submit', 'work', '{}', '--budget', 'usd=5', '--budget', 'tokens=1000.5'], env);
    expect((await json(['budget', 'show', document.id], env)).document).toMatchObject({
      limits: { usd: 5, tokens: 1000.5 },
      descendants: 0,
    });
    expect((await json(['budget', 'raise', document.id, 'usd=7.5', 'tokens=2000'], env)).document).toMatchObject({
      limits: { usd: 7.5, tokens: 2000 },
    });
    expect(await json(['budget', 'raise', document.id, 'usd=1'], env)).toMatchObject({ code: 2 });
    expect(await json(['submit', 'work', '{}', '--on-budget-spent', 'ask'], env)).toMatchObject({ code: 2 });
    const days = (await w.redis.pttl(`${w.prefix}:budget:{${document.id}}`)) / 86_400_000;
    expect([days > 29.9, days <= 30]).toEqual([true, true]);
    expect(await json(['submit', 'work', '{}', '--budget', 'five dollars'], env)).toMatchObject({ code: 2 });
    expect(await w.client.tasks()).toHaveLength(1);
  } finally {
    await w.close();
  }
}, 60_000);
