// Without `limit`, every list of the SDK is complete, however many pages that takes.
import { type Client, connect } from '../../../src/index.js';

/** More than one page. */
const COUNT = 1005;
const many = <T>(make: (n: number) => Promise<T>) => Promise.all(Array.from({ length: COUNT }, (_, n) => make(n)));

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_ACTOR: 'ann', MUSTER_LOG_LEVEL: 'silent' } });
});
afterEach(() => client.close());

type List = (options?: { limit: number }) => Promise<readonly object[]>;

it.each<[string, () => Promise<List[]>]>([
  [
    'tasks',
    async () => {
      await many(() => client.submit('mail', {}, { labels: { user: 'ann' } }));
      return [
        (options) => client.tasks(options),
        (options) => client.tasks({ states: ['ready', 'dispatched'], ...options }),
        (options) => client.tasks({ labels: { user: 'ann' }, ...options }),
        (options) => client.getReadyTasks(options),
      ];
    },
  ],
  [
    'approvals',
    async () => {
      await many(() => client.submit('pay', {}, { requiresApproval: true }));
      return [(options) => client.approvals(options)];
    },
  ],
  [
    'workflows',
    async () => {
      await many(() => client.workflows.createWorkflow('order'));
      return [(options) => client.workflows.list(options)];
    },
  ],
  [
    'sessions and votes',
    async () => {
      await many((n) => client.sessions.start(`incident-${n}`));
      await many((n) => client.votes.open(`Release ${n}?`, { voters: ['ann'] }));
      return [
        (options) => client.sessions.list(options),
        (options) => client.votes.list(options),
        (options) => client.votes.waiting(options),
      ];
    },
  ],
  [
    'threads and messages',
    async () => {
      const [thread] = await many((n) => client.threads.open(`Topic ${n}`));
      await many((n) => thread!.send(`Message ${n}`));
      return [(options) => client.threads.list(options), (options) => thread!.messages(options)];
    },
  ],
])(
  'lists all %s',
  async (_, prepare) => {
    for (const list of await prepare()) {
      const all = await list();
      expect([all.length, new Set(all.map((item) => JSON.stringify(item))).size]).toEqual([COUNT, COUNT]);
      expect(await list({ limit: 7 })).toHaveLength(7);
    }
  },
  60_000,
);
