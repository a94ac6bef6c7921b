// What a deployment of changed Python code does to a running workflow, and what the check says about it beforehand.
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { eventually } from '../../support/eventually.js';
import { type CodeOptions, Fleet, type Leaf, type Node } from './fleet.js';

jest.setTimeout(120_000);

let fleet: Fleet;
const proxies: ReturnType<typeof createServer>[] = [];
beforeEach(async () => {
  fleet = await Fleet.open();
});
afterEach(async () => {
  await fleet.close();
  for (const proxy of proxies.splice(0)) proxy.close().closeAllConnections();
});

const step = (name: string, options?: Partial<Leaf>): Leaf => ({ kind: 'step', name, ...options });
const event = (name: string): Leaf => ({ kind: 'event', name });
const all = (...blocks: Node[][]): Node => ({ kind: 'all', blocks });
const loop = (...nodes: Node[]): Node => ({ kind: 'loop', name: 'loop', blocks: [nodes] });
const charging = (charge: Leaf): Node[] => [charge, event('shipped'), step('mail'), event('delivered')];
const LIMIT = { timeoutMs: 60_000 };

async function begin(programs: Node[][], options?: CodeOptions): Promise<string[]> {
  await fleet.deploy(programs, options);
  const ids = await Promise.all(programs.map((_, i) => fleet.start(i)));
  for (const id of ids) await fleet.rests(id);
  return ids;
}

async function findings(programs: Node[][], options?: CodeOptions): Promise<Record<string, string[]>> {
  const checked = [...(await fleet.check(programs, options))];
  return Object.fromEntries(
    checked.map(([id, { findings }]) => [id, findings.map(({ kind, step, message }) => `${kind}: ${step ?? message}`)]),
  );
}

/** A proxy for the API. For a turn, `treat` may return a refusal, or 'lose' to drop the API's response. */
async function behind(treat: (turn: Record<string, unknown>) => object | 'lose' | undefined): Promise<string> {
  const proxy = createServer(async (incoming, outgoing) => {
    const { url, method, headers } = incoming;
    const body = url!.endsWith('/steps') ? ((await json(incoming)) as Record<string, unknown>) : undefined;
    const treated = body && treat(body);
    if (typeof treated === 'object') return void outgoing.writeHead(400).end(JSON.stringify(treated));
    const { 'content-length': _, ...others } = headers;
    const sent = request(fleet.http.api.url + url, { method, headers: body ? others : headers }, (response) => {
      if (treated === 'lose') outgoing.destroy();
      else response.pipe(outgoing.writeHead(response.statusCode!, response.headers));
    }).on('error', () => outgoing.destroy());
    if (body === undefined) incoming.pipe(sent);
    else sent.end(JSON.stringify(body));
    outgoing.on('close', () => outgoing.writableFinished || sent.destroy());
  });
  proxies.push(proxy);
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

it('a renamed step is named by the check, runs again, and is logged once although responses are lost', async () => {
  const [old, renamed] = ['debit', 'charge'].map((name) => [charging(step(name)), charging({ kind: 'task', name })]);
  const ids = await begin(old!);
  expect(Object.values(await findings(renamed!))).toEqual(ids.map(() => ['behind: charge', 'unreached: debit']));
  const served = new Set<string>();
  const losesEachFirst = ({ token, turn, fit, trace }: Record<string, unknown>) => {
    const key = JSON.stringify([token, turn, fit, trace]);
    return fit === undefined || served.has(key) ? undefined : served.add(key) && 'lose';
  };
  await fleet.deploy(renamed!, {}, await behind(losesEachFirst));
  await Promise.all(ids.map((id) => fleet.send(id, 'shipped')));
  expect(Object.values(await findings(renamed!))).toEqual([[], []]);
  for (const id of ids) {
    await fleet.send(id, 'delivered');
    await fleet.client.result(id, LIMIT);
    expect(fleet.effects(id)).toEqual(['debit', 'charge', 'mail']);
    expect(fleet.mismatches.filter((each) => each.startsWith(id))).toEqual([
      `${id} behind charge`,
      `${id} unreached debit`,
    ]);
    expect(await fleet.logOf(id)).toEqual([
      expect.stringContaining("step 'charge' is new"),
      expect.stringContaining("no longer reaches the recorded step 'debit'"),
    ]);
  }
});

it('a strict workflow is held, keeps what its running steps return, and continues with the earlier code', async () => {
  const code = (name: string, seconds: number) => [[all([step('label', { seconds })], charging(step(name)))]];
  await fleet.deploy(code('debit', 3600), { strict: true });
  const id = await fleet.start(0);
  await eventually(
    () => fleet.client.instance.ports.workflows.find(id),
    (stored) => stored?.waits?.shipped !== undefined,
  );
  fleet.forgetEffects();
  // The interrupted step runs again, and outlasts the verdict on the renamed one.
  await fleet.deploy(code('charge', 7), { strict: true });
  await eventually(
    () => fleet.mismatches,
    ({ length }) => length === 3,
    { withinMs: 60_000 },
  );
  await fleet.rests(id);
  expect(fleet.mismatches).toEqual(Array(3).fill(`${id} behind charge held`));
  // The hold is logged again only after a step has ended.
  expect(await fleet.logOf(id)).toEqual([
    expect.stringMatching(/'charge' is new.*'debit'.*has not run/),
    expect.stringContaining("'charge' is new"),
  ]);
  await fleet.deploy(code('debit', 0), { strict: true });
  for (const name of ['shipped', 'delivered']) await fleet.client.workflows.send(id, name);
  await fleet.client.result(id, LIMIT);
  expect(fleet.effects(id)).toEqual(['label', 'mail']);
});

it('a patch in a loop applies from the current round on, in every replay and in compensation', async () => {
  const added = step('audit', { ifPatched: true, undo: true });
  const code = (...more: Node[]) => [[loop(...more, step('send', { undo: true }), event('next')), event('end')]];
  const [id] = (await begin(code(), { strict: true })) as [string];
  await fleet.send(id, 'next.1');
  expect(await findings(code(step('audit')))).toEqual({ [id]: ['behind: audit.1', 'behind: audit.2'] });
  expect(await findings(code(added))).toEqual({ [id]: [] });
  await fleet.deploy(code(added), { strict: true });
  await fleet.send(id, 'next.2');
  await fleet.send(id, 'next.3');
  const fresh = await fleet.start(0);
  await fleet.rests(fresh);
  expect(fleet.effects(fresh)).toEqual(['audit.1', 'send.1']);
  await fleet.client.cancel(id);
  const effects = await eventually(
    () => fleet.effects(id),
    (now) => now.includes('undo send.1'),
  );
  const done = ['send.1', 'send.2', 'audit.3', 'send.3'];
  expect(effects).toEqual([...done, ...done.toReversed().map((name) => `undo ${name}`)]);
  expect(fleet.mismatches).toEqual([]);
});

it('unchanged strict code is not reported after a crash, a retry, a restore, a fork, or a history of several pages', async () => {
  const timer = (seconds: number): Leaf => ({ kind: 'timer', name: 'timer', seconds });
  const asks: Node = loop({ kind: 'approval', name: 'ask' }, step('act'));
  const programs: Node[][] = [
    [all([step('slow', { seconds: 4 })], [timer(0.01), step('a'), timer(1), step('b')]), event('end')],
    [all([timer(1), step('broken', { fails: true })], [step('a'), event('end')])],
    [all([{ kind: 'limit', name: 'limit', blocks: [[event('end')]] }], [asks])],
    [
      {
        kind: 'loop',
        name: 'long',
        rounds: 55,
        blocks: [[all(...[...'abcdefghijklmnopqrst'].map((name) => [step(name)]))]],
      },
      event('end'),
    ],
  ];
  await fleet.deploy(programs, { strict: true });
  const ids = await Promise.all(programs.map((_, i) => fleet.start(i)));
  const [crashed, failed, asking, long] = ids as [string, string, string, string];
  await eventually(
    () => fleet.effects(crashed),
    (effects) => effects.includes('b'),
  );
  await fleet.deploy(programs, { strict: true });
  expect(await fleet.client.outcome(failed, LIMIT)).toMatchObject({ error: { message: 'broken is broken' } });
  do await fleet.rests(asking);
  while ((await fleet.answer(asking, (name) => name !== 'end')).length > 0);
  for (const id of [crashed, long]) await fleet.rests(id);
  await fleet.client.workflows.restoreCheckpoint(crashed, 'a');
  await fleet.rests(crashed);
  expect(await findings(programs, { strict: true })).toEqual({ [crashed]: [], [asking]: [], [long]: [] });
  const { id: forked } = await fleet.client.workflows.fork(crashed, 'b');
  await fleet.rests(forked);
  for (const id of [crashed, asking, long, forked]) {
    await fleet.client.workflows.send(id, 'end');
    await fleet.client.result(id, LIMIT);
  }
  expect(fleet.mismatches).toEqual([]);
});

it('the check names a changed approval or kind, a moved timer, code that throws, and a missing version', async () => {
  const ask = (question: string): Leaf => ({ kind: 'approval', name: 'ask', question });
  const nap: Leaf = { kind: 'timer', name: 'nap', seconds: 1 };
  const ids = await begin([
    [ask('Pay?')],
    charging(step('debit')),
    [step('a'), nap, event('end')],
    charging(step('debit')),
  ]);
  const changed: Node[][] = [
    [ask('Pay twice?')],
    charging({ kind: 'task', name: 'debit' }),
    [step('a'), event('end')],
    [step('debit'), { kind: 'throw', name: 'this' }],
  ];
  const found = await findings(changed);
  expect(ids.map((id) => found[id])).toEqual([
    ['approval: ask'],
    [expect.stringMatching(/^kind: .*'debit' was a code step, but is now a task/)],
    ['unreached: #sleep:asyncio.sleep 1 after a'],
    [expect.stringMatching(/^error: .*this is wrong/)],
  ]);
  expect((await findings(changed, { version: '2' }))[ids[0]!]).toEqual([expect.stringContaining("lacks version '1'")]);
});
