// Every decision is one journal entry, with its question and its customer, however it was made.
import { type Client, capability, type RunningAgent, workflow } from 'muster';
import { labelDigests } from '../../../src/core/journal/label-digests.js';
import { lastEntries } from '../../../src/core/journal/search.js';
import type { JournalFilter } from '../../../src/core/journal/store.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';

export interface DecisionWorld {
  readonly client: Client;
  join(offers: typeof OFFERS): Promise<RunningAgent>;
  close(): Promise<void>;
}

const OFFERS = [
  workflow('refund', (_, flow) =>
    Promise.all(['pay', 'mail'].map((key) => flow.approval(key, { question: `May I ${key}?` }))),
  ),
  capability('spend').handle((_, context) => context.spend({ usd: 1 })),
];
const ACME = { tenant: 'acme', labels: { customer: 'Acme' } };

export function testDecisions(open: () => Promise<DecisionWorld>): void {
  let world: DecisionWorld;
  beforeEach(async () => {
    world = await open();
  });
  afterEach(() => world.close());
  const entries = (filter: JournalFilter = { of: 'decisions' }) =>
    lastEntries(world.client.instance.ports.journal, filter, 100);

  it('records each answered question once, however many callers answer concurrently', async () => {
    const { client } = world;
    const ann = await world.join(OFFERS);
    const task = await client.submit('refund', {}, ACME);
    await eventually(
      () => client.approvals(),
      (waiting) => waiting[0]?.approvals.length === 2,
    );
    const callers = ['a', 'b', 'c'];
    const keys = ['mail', 'pay'];
    const answer = (key: string) => Promise.all(callers.map((by) => client.approve(task, { key, by, note: 'fine' })));
    const results = await Promise.all(keys.map(answer));
    const found = await entries();
    expect(found).toHaveLength(2);
    for (const [i, key] of keys.entries()) {
      const by = callers[results[i]!.indexOf(true)];
      expect(found.find(({ details }) => details?.key === key)).toMatchObject({
        actor: by,
        action: 'task.approve',
        object: task.id,
        reason: 'fine',
        details: { question: `May I ${key}?`, task: task.id, capability: 'refund', ...ACME },
      });
    }
    await client.result(task);
    await ann.stop();
  });

  it('records starts, refusals, raises and session actions, and finds them by customer', async () => {
    const { client } = world;
    const held = { requiresApproval: true, budget: { usd: 1 } };
    const first = await client.submit('spend', { amount: 900, password: 'hunter2' }, { ...ACME, ...held });
    const other = await client.submit('spend', {}, { tenant: 'globex', labels: { customer: 'Globex' }, ...held });
    for (const _ of [1, 2]) {
      await client.budgets.raise(first, { usd: 5 }, { by: 'bea' });
      await client.approve(first, { by: 'al' });
      await client.refuse(other, { by: 'cy', reason: 'no' });
    }
    const session = await client.sessions.start('outage');
    const { id } = await session.propose({ type: 'modify', target: 'db' });
    for (const _ of [1, 2]) await session.approve(id);

    const all = await entries();
    expect(all).toMatchObject([
      { actor: 'bea', action: 'budget.raise', details: { limits: { usd: 5 }, previous_limits: { usd: 1 }, ...ACME } },
      { actor: 'al', action: 'task.approve', details: { input: { amount: 900, password: '[redacted]' }, ...ACME } },
      { actor: 'cy', action: 'task.refuse', reason: 'no', details: { tenant: 'globex' } },
      { action: 'session.approve', details: { question: expect.stringContaining('proposes to modify db') } },
    ]);
    expect(await entries({ tenant: 'globex' })).toEqual([all[2]]);
    expect(await entries({ labels: { customer: 'Acme' }, actor: 'a*' })).toEqual([all[1]]);
    expect(await entries({ labels: { customer: null } })).toEqual(all.slice(0, 3));
    expect(await entries({ tenant: 'acme', until: 1 })).toEqual([]);
  });

  it('finds an action on dead letters by the label of any of them', async () => {
    const details = { label_digests: labelDigests([{ customer: 'Acme' }, { customer: 'Globex' }]) };
    const entry = { actor: 'al', action: 'letter.replay', object: '2 letters', outcome: 'done', details };
    await world.client.instance.ports.journal.append(entry);
    expect(await entries({ labels: { customer: 'Globex' } })).toMatchObject([entry]);
    expect(await entries({ labels: { customer: 'Initech' } })).toEqual([]);
  });

  it("records an operator's request once, and no request of an application", async () => {
    const { client } = world;
    const ann = await world.join(OFFERS);
    const as = (principal: object) =>
      serving(client, {
        authenticator: { authenticate: async () => ({ id: 'k', kind: 'key', ...principal }) as never },
      });
    const [dora, shop] = await Promise.all([
      as({ label: 'Dora', roles: ['operator'] }),
      as({ roles: ['agent'], agent: 'shop' }),
    ]);
    try {
      expect((await shop.ask('POST /api/v1/workflows', { body: { type: 'refund' } })).status).toBe(201);
      const task = await client.submit('spend', {}, { ...ACME, requiresApproval: true });
      await dora.ask(`POST /api/v1/tasks/${task.id}/approve`, { body: {} });
      for (const query of ['of=operators', 'label=customer=Acme&tenant=acme']) {
        expect((await dora.ask(`GET /api/v1/journal?${query}`)).body.items).toMatchObject([
          { actor: 'key:k', actor_label: 'Dora', action: 'task.approve', details: ACME },
        ]);
      }
    } finally {
      await Promise.all([dora.stop(), shop.stop(), ann.stop()]);
    }
  });
}
