/** An in-memory fleet for each test, with partners that are closed after it. */
import { type RemoteOptions, remote } from 'muster/a2a';
import { agent, type Client, connect, type RunningAgent } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { Partner } from './partner.js';

type Task = { readonly id: string };

export function useFleet() {
  const closers: (() => Promise<unknown>)[] = [];
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });
  const fleet = {
    client: undefined as unknown as Client,
    async partner(streaming = false): Promise<Partner> {
      const partner = await Partner.start(streaming);
      closers.push(() => partner.close());
      return partner;
    },
    async connect(settings: Record<string, string> = {}): Promise<Client> {
      const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settings } });
      closers.push(() => client.close());
      fleet.client = client;
      return client;
    },
    async bridge(url: string, options: Partial<RemoteOptions> = {}): Promise<RunningAgent> {
      const offers = await remote(url, { as: 'translate', pollMs: 100, retry: { base_ms: 10 }, ...options });
      const running = await agent('bridge', [offers], { concurrency: 1 }).start(fleet.client);
      closers.push(() => running.stop());
      return running;
    },
    suspended: (task: Task) =>
      eventually(
        () => fleet.client.task(task.id),
        (seen) => seen?.status === 'suspended',
      ),
  };
  beforeEach(() => fleet.connect());
  return fleet;
}
