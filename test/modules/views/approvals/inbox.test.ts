// The approvals inbox and the history of decisions, through the HTTP API of an in-memory fleet.
import * as fc from 'fast-check';
import { agent, type Client, capability, connect, workflow } from 'muster';
import { z } from 'zod';
import { storeReader } from '../../../../src/app/stores.js';
import type { InboxItem } from '../../../../src/modules/views/approvals/contract.js';
import { readDecisions } from '../../../../src/modules/views/approvals/decisions.js';
import { readInbox } from '../../../../src/modules/views/approvals/inbox.js';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';
import { caseCount } from '../../../support/seeds.js';

const open = (): Promise<Client> => connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
const restart = (target: string) => ({ type: 'modify', target }) as const;

it('lists each waiting task and action once, oldest first, with any page size', async () => {
  const request = fc.record({ isTask: fc.boolean(), isDecided: fc.boolean() });
  const property = fc.property(
    fc.array(request, { maxLength: 12 }),
    fc.integer({ min: 1, max: 5 }),
    async (requests, limit) => {
      const client = await open();
      const stores = storeReader(client.instance);
      try {
        const session = await client.sessions.start('outage');
        const expected: string[] = [];
        for (const [i, { isTask, isDecided }] of requests.entries()) {
          const { id } = await (isTask
            ? client.submit('deploy', {}, { requiresApproval: true })
            : session.propose(restart(`db${i}`)));
          // A read in between must not hide later changes.
          await readInbox(stores, 1);
          if (isDecided) await (isTask ? client.approve(id) : session.reject(id, 'no'));
          else expected.push(isTask ? id : `outage/${id}`);
        }
        const found: InboxItem[] = [];
        let after: string | undefined;
        do {
          const { items, total, next } = await readInbox(stores, limit, after);
          expect([items.length <= limit, total]).toEqual([true, expected.length]);
          found.push(...items);
          after = next;
        } while (after !== undefined);
        expect(found.map(({ id }) => id).sort()).toEqual(expected.sort());
        expect(found.map(({ since }) => since)).toEqual(found.map(({ since }) => since).sort());
      } finally {
        await client.close();
      }
    },
  );
  await fc.assert(property, { numRuns: caseCount(30) });
});

describe('over HTTP', () => {
  let client: Client;
  let http: Caller;
  beforeEach(async () => {
    client = await open();
    const principal = { id: 'k1', kind: 'key', label: 'Dora', roles: ['operator'] } as const;
    http = await serving(client, { authenticator: { authenticate: async () => principal } });
  });
  afterEach(async () => {
    await http.stop();
    await client.close();
  });
  const get = async (list: string) => (await http.ask(`GET /api/v1/approvals/${list}`)).body;

  it('names the caller by label, in the journal too', async () => {
    await http.ask('POST /api/v1/queues/deploy/pause');
    expect((await http.ask('GET /api/v1/me')).body).toMatchObject({ name: 'key:k1', label: 'Dora' });
    const { items } = (await http.ask('GET /api/v1/journal?of=operators')).body;
    expect(items).toMatchObject([{ actor: 'key:k1', actor_label: 'Dora', action: 'queue.pause' }]);
  });

  it('does not count index entries that no longer wait', async () => {
    await client.submit('deploy', {}, { requiresApproval: true });
    const stores = storeReader(client.instance);
    // Redis keeps the entry of an expired question until a read reaches it.
    const overviews = Object.assign(Object.create(stores.overviews), { countApprovals: async () => 2 });
    expect((await readInbox({ ...stores, overviews }, 1)).total).toBe(1);
  });

  it('gives the open questions with their schemas, and records only decisions that had an effect', async () => {
    const publish = workflow('publish', (_, flow) =>
      Promise.all([
        flow.decision('legal', { question: 'Publish?', risk: 0.4, schema: z.object({ channel: z.string() }) }),
        flow.approval('press', { expiresMs: 600_000 }),
      ]),
    );
    const ann = await agent('ann', [publish]).start(client);
    const { id } = await client.submit(publish, {});
    const questions = async () => (await get('inbox')).items[0]?.questions ?? [];
    expect(await eventually(questions, (found) => found.length === 2)).toMatchObject([
      {
        kind: 'question',
        key: 'legal',
        question: 'Publish?',
        risk: 0.4,
        needs_data: true,
        schema: { required: ['channel'] },
      },
      { key: 'press', expires_at: expect.any(String) },
    ]);

    const shown = { key: 'legal', question: 'Publish?', risk: 0.4, data: { channel: 'blog' } };
    const approve = async (body: object) =>
      (await http.ask(`POST /api/v1/tasks/${id}/approve`, { body })).body.approved;
    expect(await approve({ ...shown, question: 'Delete?' })).toBe(false);
    expect(await approve({ ...shown, risk: 0.1 })).toBe(false);
    expect(await approve({ ...shown, note: 'checked' })).toBe(true);
    expect(await approve(shown)).toBe(false);
    expect(await questions()).toMatchObject([{ key: 'press' }]);
    expect((await http.ask(`GET /api/v1/tasks/${id}/details`)).body.questions).toEqual(await questions());
    await http.ask(`POST /api/v1/tasks/${id}/refuse`, { body: { key: 'press', reason: 'too early' } });
    const session = await client.sessions.start('outage', { topic: 'The outage' });
    await session.propose(restart('db'));
    await http.ask('POST /api/v1/collaboration/sessions/outage/actions/1/approve', { body: { note: 'go' } });

    const first = await get('decisions?limit=2');
    expect([...first.items, ...(await get(`decisions?cursor=${first.next}`)).items]).toMatchObject([
      {
        outcome: 'approved',
        by_label: 'Dora',
        name: 'The outage',
        question: expect.stringContaining('modify db'),
        comment: 'go',
      },
      {
        outcome: 'refused',
        by: 'key:k1',
        by_label: 'Dora',
        name: 'publish',
        task: id,
        key: 'press',
        comment: 'too early',
      },
      { outcome: 'approved', key: 'legal', question: 'Publish?', comment: 'checked' },
    ]);
    await ann.stop();
  });

  it('lists the request of a spent budget', async () => {
    const pay = capability('pay').handle((_, context) => context.spend({ usd: 1 }));
    const both = workflow('both', async (_, flow) => [
      await flow.task('a', 'pay', {}),
      await flow.task('b', 'pay', {}),
    ]);
    const ann = await agent('ann', [pay, both]).start(client);
    await client.submit(both, {}, { budget: { usd: 1 }, onBudgetSpent: 'ask' });
    const { items } = await eventually(
      () => get('inbox'),
      ({ total }) => total > 0,
    );
    expect(items).toMatchObject([
      { questions: [{ kind: 'budget', needs_data: false, schema: { properties: { usd: {} } } }] },
    ]);
    await ann.stop();
  });

  it('finds a decision behind more journal entries than one call reads', async () => {
    const { ports } = client.instance;
    const entry = { actor: 'ann', object: 'gone', outcome: 'done' };
    await ports.journal.append({ ...entry, action: 'task.approve' });
    for (let i = 0; i < 10_000; i++) await ports.journal.append({ ...entry, action: 'agent.join' });
    const first = await readDecisions(ports, 5);
    expect(first.items).toEqual([]);
    expect(await readDecisions(ports, 5, first.next)).toEqual({ items: [expect.objectContaining({ name: 'gone' })] });
  });
});
