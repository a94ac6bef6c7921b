// Who decides about the actions and findings of a session.
import type { Client } from '../../../../src/app/client/client.js';
import { agent, capability, connect } from '../../../../src/index.js';

const drop = { type: 'modify', target: 'database', parameters: { sql: 'drop table orders' } } as const;
const codeOf = ({ code }: { code: string }): string => code;

let client: Client;
let closing: (() => Promise<unknown>)[];
beforeEach(async () => {
  client = await connect({ memory: true });
  closing = [() => client.close()];
  await client.sessions.start('s');
});
afterEach(async () => {
  for (const close of closing.reverse()) await close();
});

async function start(id: string, ...offers: Parameters<typeof agent>[1][]) {
  const running = await agent(id, offers.flat() as never).start(client);
  closing.push(() => running.stop());
  return running;
}

it('a task cannot approve its own action, on its agent or on another', async () => {
  const approve = capability('approve', { mayDecide: true }).handle((_, context) =>
    context.client.sessions.at('s').approve('1').catch(codeOf),
  );
  const propose = capability('propose', { mayDecide: true }).handle(async (_, context) => {
    const session = context.client.sessions.at('s');
    const reason = await session.approve((await session.propose(drop)).id).then(String, codeOf);
    return context.handOff('approve', { reason });
  });
  await start('ann', propose);
  await start('ben', approve);
  const task = await client.submit('propose', {});
  expect(await client.result(task)).toBe('OWN_ACTION');
  expect(await client.handoffs.list(task)).toMatchObject([{ reason: 'OWN_ACTION' }]);
  expect(await client.sessions.at('s').approve('1')).toMatchObject({ status: 'approved', task: task.id });
});

it('only a person can start a session that waives approval', async () => {
  const { sessions } = (
    await start(
      'ann',
      capability('idle').handle(() => null),
    )
  ).client;
  await expect(sessions.start('lax', { requireApproval: [] })).rejects.toMatchObject({ code: 'FORBIDDEN' });
  expect(await sessions.at('s').propose({ ...drop, requires_approval: false })).toMatchObject({ status: 'proposed' });
  await client.sessions.start('lax', { requireApproval: [] });
  expect(await sessions.at('lax').propose(drop)).toMatchObject({ status: 'approved' });
});

it('only one of several tasks can use an approval', async () => {
  await start(
    'ann',
    capability('act').handle(async (_, context) => (await context.client.sessions.at('s').propose(drop)).status),
  );
  const act = async () => client.result(await client.submit('act', {}));
  expect(await act()).toBe('proposed');
  await client.sessions.at('s').approve('1');
  expect((await Promise.all([act(), act(), act()])).sort()).toEqual(['approved', 'proposed', 'proposed']);
});

it.each([
  ['the proposer asks for approval', true],
  ['an action on its target was rejected', false],
])('an action that once needed no approval needs one when %s', async (_, asks) => {
  const session = client.sessions.at('s');
  const read = { ...drop, type: 'query' } as const;
  expect(await session.propose(read)).toMatchObject({ id: '1', status: 'approved' });
  if (!asks) await session.reject((await session.propose(drop)).id, 'hands off');
  const again = { ...read, requires_approval: asks };
  const { id, status } = await session.propose(again);
  expect(status).toBe('proposed');
  await session.approve(id);
  expect(await session.propose(again)).toMatchObject({ id, status: 'approved' });
});

it('a hypothesis has the result of its latest test', async () => {
  const session = client.sessions.at('s');
  const guess = await session.post({ category: 'hypothesis', content: 'the replica lags', confidence: 0.5 });
  for (const holds of [true, false, true, true]) {
    await session.validate(guess, {
      holds,
      content: String(holds),
      confidence: 1,
      evidence: [{ source: 'replica' }],
    });
    expect((await session.findings()).findings[0]!.status).toBe(holds ? 'validated' : 'refuted');
  }
  expect(await session.read()).toMatchObject({ findings: 4 });
});

it('the maximum number of findings can be marked as correct', async () => {
  const session = client.sessions.at('s');
  const posts = Array.from({ length: 1100 }, (_, i) =>
    session.post({ category: 'observation', content: `host ${i}`, confidence: 1 }),
  );
  const right = await Promise.all(posts);
  const all = Array.from({ length: 100_000 }, (_, i) => String(i + 1));
  await expect(session.complete({ outcome: 'up', right: all })).rejects.toThrow("no finding '1101'");
  await session.complete({ outcome: 'up', right });
  const { expertise } = (await client.instance.ports.sessions.find('s'))!;
  expect(expertise.get(client.identity)).toEqual({ observation: { judged: 1100, right: 1100 } });
});
