// Equal idempotency keys mean the same effect, also in the replay of a compensated or edited workflow.
import * as fc from 'fast-check';
import { workflow } from 'muster';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { delay, final, offer, outcome, replay, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

/** `fails`: the step that fails after its effect. */
const round = fc.record({ server: fc.constantFrom('a', 'b'), fails: fc.integer({ min: 0, max: 3 }) });

it.each([false, true])('a step has one key for each run of equal values, with renewKeys: %s', async (renewKeys) => {
  let programs = 0;
  const property = fc.property(fc.array(round, { minLength: 2, maxLength: 4 }), async (rounds) => {
    const name = `provision-${++programs}`;
    /** By step: its calls. `since`: the first round from which the server has been the same. */
    const calls: { key: string; since: number }[][] = [[], [], [], []];
    const beside = new Set<string>();
    let [now, since] = [0, 0];
    const code = workflow(
      name,
      async (_, flow) => {
        const book = () => delay(10).then(() => rounds[now]!.server);
        const unrelated = (key: string) => delay(20).then(() => void beside.add(key));
        await Promise.all([flow.step('book', book, { undo() {} }), flow.step('beside', unrelated)]);
        for (const [i, own] of calls.entries())
          await flow.step(`install ${i}`, async (key) => {
            await delay(10);
            own.push({ key, since });
            if (i === rounds[now]!.fails) throw final('down');
          });
      },
      { renewKeys },
    );
    await offer(code);
    const id = await start(name);
    await result(`${id}.undo-1`);
    while (now + 1 < rounds.length) {
      if (rounds[++now]!.server !== rounds[now - 1]!.server || renewKeys) since = now;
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
  await fc.assert(property, { numRuns: 8 });
});

it('with renewKeys, a step runs again with a new key after an undone step that had no result', async () => {
  const keys: string[] = [];
  const provision = workflow(
    'provision',
    async (_, flow) => {
      await flow.step('book', () => delay(10), { undo() {} });
      if ((await flow.step('install', (key) => keys.push(key))) === 1) throw final('declined');
    },
    { renewKeys: true },
  );
  await offer(provision);
  const id = await start('provision');
  await result(`${id}.undo-1`);
  await replay(id);
  await result(id);
  expect(keys).toEqual([`${id}/install`, `${id}/#2 install`]);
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

const deadLetters = () => world.until(DeadLetters.of(world.client.instance));

async function edit(id: string, input: unknown) {
  const letters = await deadLetters();
  return world.until(letters.edit(await world.until(letters.show(id)), input));
}

it('a failed step has a new key exactly when an edit has changed the input', async () => {
  let programs = 0;
  /** Before each replay: the edits, if any. */
  const edits = fc.array(fc.array(fc.constantFrom(1, 2), { maxLength: 2 }), { minLength: 1, maxLength: 4 });
  const property = fc.property(edits, fc.boolean(), async (rounds, hasPolicy) => {
    const name = `pay-${++programs}`;
    const calls: { key: string; version: number }[] = [];
    let [usd, version] = [1, 0];
    const charge = (key: string) => {
      calls.push({ key, version });
      throw new Error('declined');
    };
    const retry = { max_attempts: 2, base_ms: 1 };
    await offer(workflow(name, (_, flow) => flow.step('charge', charge, hasPolicy ? { retry } : {})));
    const id = await start(name, { usd }, { retry });
    for (const amounts of rounds) {
      for (const amount of amounts) await edit(id, { usd: amount });
      if ((amounts.at(-1) ?? usd) !== usd) version += 1;
      usd = amounts.at(-1) ?? usd;
      await world.until(world.client.deadLetters.replay({ task: id }, { force: 'declined' }));
      await world.advance(5000);
    }
    expect(calls).toHaveLength(2 * (rounds.length + 1));
    for (const a of calls) for (const b of calls) expect(a.key === b.key).toBe(a.version === b.version);
  });
  await fc.assert(property, { numRuns: 10, examples: [[[[2], [], [1, 2], [1]], false]] });
});

it.each([
  ['an edit', true],
  ['compensation with renewKeys', false],
])('an interrupted step keeps its key after %s', async (_, isEdited) => {
  const keys: string[] = [];
  const code = workflow(
    'install',
    async (_, flow) => {
      await flow.step('book', () => 'server', isEdited ? {} : { undo() {} });
      await flow.step('install', (key) => (keys.push(key) === 1 ? new Promise(() => undefined) : undefined));
    },
    { renewKeys: true },
  );
  await offer(code);
  const id = await start('install', { size: 1 }, { timeoutMs: 2000, retry: { max_attempts: 1 } });
  await world.advance(60_000);
  if (isEdited) await edit(id, { size: 2 });
  await replay(id);
  await result(id);
  expect(keys).toEqual([`${id}/install`, `${id}/install`]);
});

it('a dead letter names the finished steps that run again, and an edit renews their keys', async () => {
  const keys: string[] = [];
  await offer(
    workflow('provision', async ({ size }: { size: number }, flow) => {
      await flow.step('book', () => 'server', { undo() {} });
      await flow.step('install', (key) => keys.push(key));
      if (size === 1) throw final('too small');
    }),
  );
  const id = await start('provision', { size: 1 });
  await result(`${id}.undo-1`);
  const letters = await deadLetters();
  const { notes } = await world.until(letters.notice(await world.until(letters.show(id))));
  expect(notes).toEqual([expect.stringMatching(/run again.*: 'install'\. A task .* the option renewKeys/)]);
  expect((await edit(id, { size: 2 })).notes![0]).toContain("'install'. They get new idempotency keys");
  await replay(id);
  await result(id);
  expect(new Set(keys).size).toBe(2);
});
