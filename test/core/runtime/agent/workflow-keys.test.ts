// Equal idempotency keys mean the same effect, also in the replay of a compensated workflow.
import fc from 'fast-check';
import { workflow } from 'muster';
import { delay, final, offer, outcome, replay, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

/** `fails`: the step that fails after its effect. */
const round = fc.record({ server: fc.constantFrom('a', 'b'), fails: fc.integer({ min: 0, max: 3 }) });

it('a step has one key for each run of equal values', async () => {
  let programs = 0;
  const property = fc.asyncProperty(fc.array(round, { minLength: 2, maxLength: 4 }), async (rounds) => {
    const name = `provision-${++programs}`;
    /** By step: its calls. `since`: the first round from which the server has been the same. */
    const calls: { key: string; since: number }[][] = [[], [], [], []];
    const beside = new Set<string>();
    let [now, since] = [0, 0];
    const code = workflow(name, async (_, flow) => {
      const book = () => delay(10).then(() => rounds[now]!.server);
      const unrelated = (key: string) => delay(20).then(() => void beside.add(key));
      await Promise.all([flow.step('book', book, { undo() {} }), flow.step('beside', unrelated)]);
      for (const [i, own] of calls.entries())
        await flow.step(`install ${i}`, async (key) => {
          await delay(10);
          own.push({ key, since });
          if (i === rounds[now]!.fails) throw final('down');
        });
    });
    await offer(code);
    const id = await start(name);
    await result(`${id}.undo-1`);
    while (now + 1 < rounds.length) {
      if (rounds[++now]!.server !== rounds[now - 1]!.server) since = now;
      await replay(id);
      await world.advance(5000);
      await outcome(id);
      await result(`${id}.undo-${now + 1}`);
    }
    expect(beside.size).toBe(1);
    for (const own of calls)
      for (const [a, b] of own.flatMap((a) => own.map((b) => [a, b] as const)))
        expect(a.key === b.key).toBe(a.since === b.since);
  });
  await fc.assert(property, { numRuns: 12 });
});

it('a step that has been given a new key keeps it in its retries', async () => {
  const keys: string[] = [];
  let servers = 0;
  await offer(
    workflow('provision', async (_, flow) => {
      const server = await flow.step('book', () => ++servers, { undo() {} });
      await flow.step('install', (key) => (keys.push(key) === 2 ? Promise.reject(new Error('down')) : undefined));
      if (server === 1) throw final('declined');
    }),
  );
  const id = await start('provision');
  await result(`${id}.undo-1`);
  await replay(id);
  await result(id);
  expect(keys).toEqual([`${id}/install`, `${id}/#2 install`, `${id}/#2 install`]);
});
