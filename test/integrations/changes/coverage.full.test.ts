// A check accounts for all unfinished and scheduled work, and claims only what it has compared.
import * as fc from 'fast-check';
import { agent, capability, type Flow, type Offer, workflow } from 'muster';
import { checkWorkflows } from 'muster/testing';
import { startTrialAgent } from '../../../src/app/agent/agent.js';
import { exportLines } from '../../../src/core/workflows/histories/export-lines.js';
import { exportedRecords } from '../../../src/core/workflows/histories/file-records.js';
import { storedRecords } from '../../../src/core/workflows/histories/stored-records.js';
import { checkRecords } from '../../../src/integrations/changes/check.js';
import { DAY, offer, start, stopAgents, useManualWorld, world } from '../../core/worker/manual-workflows.js';

useManualWorld();

const check = (...offers: Offer[]) => checkWorkflows(agent('next', offers), { from: world.client });
const order = (code: (flow: Flow) => Promise<unknown>, name = 'order') =>
  workflow(name, (_, flow) => code(flow).then(() => flow.approval('close')));

it('counts each item once, and finds those that a deployment strands, also in an export', async () => {
  const [kept, ...optional] = [
    ...['order', 'refund'].map((name) => order((flow) => flow.step('book', () => 1, { undo() {} }), name)),
    capability('mail').handle((_, context) => context.approval('send')),
    order(async () => null, 'nightly'),
  ];
  await offer(kept!, ...optional);
  await offer(order(async () => null, 'foreign'));
  for (const name of ['order', 'refund', 'mail', 'foreign']) await start(name);
  await world.until(world.client.schedules.add({ name: 'night', every_ms: DAY, task: { capability: 'nightly' } }));
  const { ports, config } = world.client.instance;
  async function* chunks() {
    for await (const line of exportLines(storedRecords(ports, { config }), {}, ports.clock))
      yield Buffer.from(`${JSON.stringify(line)}\n`);
  }
  const exported = exportedRecords(() => [{ name: 'export', chunks: chunks() }]);
  const property = fc.property(fc.subarray(optional), async (offered) => {
    const dropped = optional.filter((each) => !offered.includes(each)).map(({ name }) => name);
    for (const report of [
      await check(kept!, ...offered),
      await checkRecords(startTrialAgent, [kept!, ...offered], exported),
    ]) {
      expect(report.findings.map(({ type }) => type).sort()).toEqual(dropped.sort());
      const fits = 3 - dropped.filter((name) => name !== 'mail').length;
      expect(report).toMatchObject({
        complete: false,
        fits,
        unsafe: dropped.length,
        unchecked: 5 - fits - dropped.length,
      });
    }
  });
  await fc.assert(property, { numRuns: 6 });
  expect(await checkWorkflows(kept!, { from: world.client })).toMatchObject({ safe: true, unchecked: 4 });
  await stopAgents();
  expect((await check(kept!)).findings.map(({ type }) => type).sort()).toEqual(['foreign', 'refund']);
  expect(await checkWorkflows(kept!, { from: world.client, types: ['order'] })).toMatchObject({ complete: true });
});

it('says where a recorded result may lack a field', async () => {
  type Quote = { items: { usd?: number; cents?: number }[] };
  const release = (read: (quote: Quote) => unknown, quote = (): Quote => ({ items: [{ usd: 5 }] })) =>
    order(async (flow) => read(await flow.step('quote', quote)));
  await offer(release(Boolean));
  await start('order');
  const gapsOf = async (code: Offer) => {
    const { findings, gaps } = await check(code);
    expect(findings).toEqual([]);
    return gaps.map(({ message }) => message).join();
  };
  expect(await gapsOf(release(({ items }) => items[0]!.usd))).toBe('');
  for (const copy of [
    (item: object) => ({ ...item }),
    (item: object) => Object.assign({}, item),
    (item: object) => Object.fromEntries(Object.entries(item)),
    (item: object) => JSON.parse(JSON.stringify(item)),
  ])
    expect(await gapsOf(release(({ items }) => copy(items[0]!).cents))).toContain('the code copies');
  expect(await gapsOf(release(({ items }) => items[0]!.cents))).toContain("reads the field 'items[].cents'");
  expect(await gapsOf(release(Boolean, () => ({ items: [{ cents: 500 }] })))).toContain(
    "function of step 'quote' has changed",
  );
  expect(await gapsOf(release((quote) => structuredClone(quote)))).toContain('structuredClone()');
});

it.each<[string, (flow: Flow, to: string, input: object) => Promise<unknown>]>([
  ['task()', (flow, to, input) => flow.task('pay', to, input)],
  ['all()', (flow, to, input) => flow.all('pay', [[to, input]])],
  ['subtask()', (flow, to, input) => flow.context.subtask('pay', to, input)],
])('compares the finished and the open tasks of %s with those that the code would submit', async (_, submit) => {
  const release = (name: string, to: string, more = {}) =>
    order(async (flow) => {
      const account = await flow.step('load', () => ({ id: 7, since: new Date(0) }));
      await submit(flow, to, { account, ...more });
    }, name);
  await offer(
    release('done', 'bank'),
    release('open', 'closed'),
    capability('bank').handle(() => null),
  );
  for (const [name, to] of [
    ['done', 'bank'],
    ['open', 'closed'],
  ] as const) {
    await start(name);
    const textOf = async (code: Offer) =>
      (await checkWorkflows(code, { from: world.client, types: [name] })).text.replace(/\s+/g, ' ');
    expect(await textOf(release(name, to))).toContain('Safe to deploy');
    expect(await textOf(release(name, to, { usd: 5 }))).toMatch(/its input was .* and is now .*"usd":5.*incomplete/);
    expect(await textOf(release(name, 'other'))).toMatch(/is now 'other'.*incomplete/);
  }
});

it('does not claim to have compared the steps inside a step', async () => {
  const code = order(({ step, context }) =>
    step('outer', () => context.once('inner', () => 1).then(() => context.sleep('wait', DAY))),
  );
  await offer(code);
  await start('order');
  const { gaps, text } = await check(code);
  expect(gaps).toMatchObject([{ kind: 'nested', step: 'outer' }]);
  expect(text).not.toContain('Safe to deploy');
});

it.each(['check', 'report', 'tool', 'model'])(
  "holds a renamed step of the application that begins with '%s'",
  async (verb) => {
    let runs = 0;
    const release = (noun: string) => order((flow) => flow.step(`${verb} ${noun} 1/2`, () => ++runs));
    await offer(release('usage'));
    const id = await start('order');
    await stopAgents();
    await offer(release('hours'));
    await world.until(world.client.approve(id));
    await world.advance(30_000);
    expect([runs, (await world.client.task(id))?.error?.code]).toEqual([1, 'WORKFLOW_HELD']);
  },
);
