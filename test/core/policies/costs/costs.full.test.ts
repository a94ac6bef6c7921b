// The costs of a tree over the SDK, HTTP and the CLI, on real servers.

import { agent } from '../../../../src/app/agent/define.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { serving } from '../../../support/http.js';
import { world } from '../../../support/world.js';

it('sums the usage of descendants by task, step, capability and label', async () => {
  const w = await world();
  const http = await serving(w.client);
  const ask = capability('ask').handle(async (_, { spend }) => void (await spend({ usd: 0.1, tokens: 100 })));
  const research = capability('research').handle(async (count, { client, spend }) => {
    await spend({ usd: 0.05 });
    for (let n = 1; n <= Number(count); n++)
      await client.result(await client.submit('ask', {}, { step: `summarize ${n}` }));
  });
  const running = await agent('ann', [ask, research]).start(w.client);
  try {
    const { client } = w;
    const acme = await client.submit('research', 3, { labels: { customer: 'Acme' } });
    const other = await client.submit('research', 1);
    await Promise.all([client.result(acme), client.result(other)]);

    const byTask = await client.costs({ by: 'task', root: acme });
    expect(byTask.total).toEqual({ usd: 0.35, tokens: 300 });
    expect(byTask.items.map(({ name }) => name).sort()).toEqual([
      'research',
      'summarize 1',
      'summarize 2',
      'summarize 3',
    ]);
    const member = byTask.items[0]!.key!;
    expect(await client.costs({ by: 'task', root: member })).toEqual(byTask);
    expect((await client.costs({ by: 'label:customer' })).items).toEqual([
      { key: 'Acme', cost: { usd: 0.35, tokens: 300 } },
      { key: null, cost: { usd: 0.15, tokens: 100 } },
    ]);

    const bySteps = await client.costs({ by: 'step', label: { customer: 'Acme' } });
    expect(bySteps.items).toEqual([
      { key: 'summarize', cost: { usd: 0.3, tokens: 300 } },
      { key: null, cost: { usd: 0.05 } },
    ]);
    const { total, items } = bySteps;
    expect((await http.ask('GET /api/v1/costs?by=step&label=customer%3DAcme')).body).toMatchObject({ total, items });
    expect((await http.ask(`GET /api/v1/tasks/${member}`)).body.cost).toEqual({ usd: 0.1, tokens: 100 });

    const env = environmentOf(w);
    expect((await json(['cost', '--by', 'step', '-l', 'customer=Acme', '--from', '7d'], env)).document).toMatchObject({
      total,
      items,
    });
    const { out } = await muster(['cost', '--limit', '1'], env);
    expect(
      out
        .trim()
        .split('\n')
        .slice(1)
        .map((line) => line.split(/ {2,}/)),
    ).toEqual([
      ['capability', 'usd', 'tokens'],
      ['ask', '0.4', '400'],
      ['(1 more)', '0.1', '-'],
      ['total', '0.5', '400'],
    ]);
    expect((await muster(['task', 'show', member], env)).out).toMatch(/cost +0\.1 usd, 100 tokens/);
    expect((await muster(['cost', '--by', 'task'], env)).code).toBe(2);
  } finally {
    await running.stop();
    await http.stop();
    await w.close();
  }
}, 60_000);
