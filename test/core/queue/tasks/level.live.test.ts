// The option `defaults`, and the rules for work that began at level 0.2. test/upgrade/ finishes recordings of such work.
import { Annotation, interrupt, START, StateGraph } from '@langchain/langgraph';
import { agent, type Client, capability, connect, type Offer, workflow } from 'muster';
import { graphCapability } from 'muster/langgraph';
import { agentCard } from '../../../../src/core/queue/registry/contract.js';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';

const STEP = '"Upgrading from level 0.2" in CHANGELOG.md';
const idle = capability('idle').handle(() => null);

let w: DeployedWorld;
let client: Client;
beforeAll(async () => {
  w = await DeployedWorld.open();
  client = w.admin.client;
});
afterAll(() => w.close());

describe.each<[string, (defaults: string) => Promise<unknown>]>([
  ['the option of an agent', async (defaults) => agent('ann', idle, { defaults: defaults as never })],
  [
    'the option of a client',
    async (defaults) => (await connect({ memory: true, defaults: defaults as never })).close(),
  ],
  [
    'the setting',
    async (MUSTER_DEFAULTS) => (await connect({ memory: true, settings: { MUSTER_DEFAULTS } as never })).close(),
  ],
  [
    'the card of an agent',
    async (defaults) => {
      const { error } = agentCard.safeParse({ agent_id: 'ann', agent_name: 'Ann', capabilities: [], defaults });
      if (error !== undefined) throw new Error(error.issues[0]!.message);
    },
  ],
])('%s', (_, use) => {
  it('accepts 0.3', () => expect(use('0.3').then(() => 'accepted')).resolves.toBe('accepted'));
  it('refuses 0.2 with the upgrade step', () => expect(use('0.2')).rejects.toThrow(STEP));
});

it('no new task looks like work of level 0.2, however it starts', async () => {
  const queued = await client.submit('idle');
  await w.join('idler', [idle]);
  await w.admin.assigns('idler', 'idle');
  const assigned = await client.submit('idle');
  const tasks = [{ key: 'a' }, { key: 'b', after: ['a'] }].map((task) => ({ ...task, capability: 'idle' }));
  await client.run({ id: 'chain', tasks });
  for (const id of [queued.id, assigned.id, 'chain.a', 'chain.b']) {
    await client.result(id);
    expect([id, (await client.task(id))!.defaults]).toEqual([id, '0.3']);
  }
});

/** Starts a task, and removes its mark once it is suspended. */
async function suspendedAtLevel02(offer: Offer, options = {}) {
  const running = await w.join(offer.name, [offer]);
  const { id } = await client.submit(offer.name, {}, options);
  await untilSuspended(id);
  expect(await w.admin.redis.hdel(`${w.admin.keyPrefix}:task:{${id}}`, 'df')).toBe(1);
  return { id, running };
}

const untilSuspended = (id: string) =>
  eventually(
    () => client.task(id),
    (task) => task?.status === 'suspended',
  );

describe('work that began at level 0.2', () => {
  it('is held at a renamed step, which does not run again', async () => {
    const ran: string[] = [];
    const order = (step: string) =>
      workflow('order', async (_, flow) => {
        await flow.step(step, () => ran.push(step));
        await flow.approval('ship');
      });
    const { id, running } = await suspendedAtLevel02(order('debit'));
    await running.stop();
    await w.join('order', [order('charge')]);
    await client.approve(id);
    await eventually(
      () => client.task(id),
      (task) => task?.error?.code === 'WORKFLOW_HELD',
    );
    expect(ran).toEqual(['debit']);
    await client.cancel(id);
  });

  it('ends at a refusal that its graph receives after the upgrade', async () => {
    const paid: unknown[] = [];
    const graph = new StateGraph(Annotation.Root({ note: Annotation<string>() }))
      .addNode('pay', () => ({ note: String(paid.push(interrupt('Pay?'))) }))
      .addEdge(START, 'pay');
    const { id } = await suspendedAtLevel02(graphCapability('desk', graph.compile()));
    await client.refuse(id, { reason: 'No' });
    expect([(await client.outcome(id)).error?.code, paid]).toEqual(['QUESTION_REFUSED', []]);
  });

  it('waits for a person when a safe rule refuses it, although its code catches the error', async () => {
    const ran: string[] = [];
    const sale = workflow('sale', async (_, flow) => {
      await flow.step('reserve', () => null, { undo: () => ran.push('undo') });
      await flow.approval('ship');
      const ship = async () => void (await client.submit('idle', { tries: ran.push('try') }));
      await flow.step('submit', ship).catch(() => flow.step('apologize', () => ran.push('apologize')));
    });
    const { id } = await suspendedAtLevel02(sale, { budget: { usd: 1 } });
    await client.approve(id);
    const heldBy = async (earlier?: string) => {
      const find = async () => (await client.approvals()).find(({ task }) => task === id)?.approvals[0];
      const key = await eventually(find, (found) => found?.startsWith('#') === true && found !== earlier);
      await untilSuspended(id);
      return key!;
    };
    const key = await heldBy();
    // A program that approves whatever its task asks does not end the hold.
    expect([await client.approve(id), ran]).toEqual([false, ['try']]);
    await client.approve(id, { key });
    await heldBy(key);
    expect(ran).toEqual(['try', 'try']);
  });
});
