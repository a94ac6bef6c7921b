// Agents that are killed between receiving an answer, charging it and recording the step.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { REPEAT_WINDOW_MS } from '../../../src/core/policies/costs/rules.js';
import { eventually, WITHIN_MS } from '../../support/eventually.js';
import { modelServer } from '../../support/model-server.js';
import { world } from '../../support/world.js';
import { PRICES } from './fleet.js';

// The test starts four processes.
jest.setTimeout(180_000);

it('buys and charges each answer of an escalation once, and then deletes its receipts', async () => {
  const w = await world();
  // The installation has no blob store, and once() could not record so large a value.
  const server = await modelServer(({ model }) => (model === 'large' ? '{"stars":4}' : 'Good').padEnd(100_000));
  expect(await w.client.instance.values.maxInStore()).toBeUndefined();
  let child: ChildProcess | undefined;
  const start = (kill: object): ChildProcess => {
    const given = JSON.stringify({ settings: w.settings, baseURL: server.url, prices: PRICES, ...kill });
    child = fork(join(__dirname, 'paying-agent.mjs'), [given], { execArgv: [] });
    return child;
  };
  try {
    await w.manager();
    const task = await w.client.submit('rate', {}, { budget: { usd: 1 } });
    const progress = [];
    // Each later agent first repeats the charge of the small model.
    for (const kill of [{ before: 'spend' }, { after: 'spend' }, { after: 'spend', skip: 1 }]) {
      await once(start(kill), 'exit', { signal: AbortSignal.timeout(WITHIN_MS) });
      progress.push([server.calls.length, (await w.client.budgets.get(task)).spent.tokens ?? 0]);
    }
    expect(progress).toEqual([
      [1, 0],
      [1, 15],
      [2, 30],
    ]);
    start({});
    expect([await w.client.result(task), server.calls.length]).toEqual([{ stars: 4 }, 2]);
    const cost = { tokens: 30, usd: 0.00022 };
    expect((await w.client.budgets.get(task)).spent).toEqual(cost);
    expect(await w.client.workflows.steps(task)).toMatchObject([{ output: { cost } }]);
    const marks = await w.redis.keys(`${w.keyPrefix}:budget:charge:*`);
    await eventually(
      () => Promise.all(marks.map((mark) => w.redis.pttl(mark))),
      (left) => left.length === 2 && left.every((ms) => ms <= REPEAT_WINDOW_MS),
    );
    const effects = await w.redis.keys(`${w.keyPrefix}:once:*`);
    const fields = await Promise.all(effects.map((key) => w.redis.hkeys(key)));
    expect(fields.flat().filter((field) => field.startsWith('#call:'))).toEqual([]);
  } finally {
    if (child?.kill('SIGKILL')) await once(child, 'exit');
    await w.close();
    await server.stop();
  }
});
