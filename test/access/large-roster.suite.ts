// Rosters with more names than a permission pattern of current RabbitMQ can hold, and the prefixes that replace them.
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { capability } from '../../src/core/worker/capability.js';
import { deliveryOf } from '../../src/index.js';
import { json, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { LockedWorld } from './locked-world.js';

jest.setTimeout(300_000);

describe('a large roster', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-large-'));
  const [roster, secrets] = [join(folder, 'roster.json'), join(folder, 'secrets.json')];
  const capabilities = Array.from({ length: 200 }, (_, i) => `billing-invoice-step-${i}`);
  const named = expect.stringMatching(/1,024 bytes.*pool\.desk \(\d+ bytes\).*'billing-\*'/);
  let locked: LockedWorld;
  let version: string;
  let changes: string[];

  /** The real management API, which reports `version`. */
  const proxy = createServer((incoming, response) => {
    const { method, url: path, headers } = incoming;
    if (method !== 'GET') changes.push(`${method} ${path}`);
    if (path === '/api/overview') return void response.end(JSON.stringify({ rabbitmq_version: version }));
    const { hostname, port } = new URL(locked.services.managementUrl!);
    const forwarded = request({ hostname, port, method, path, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(forwarded);
  });
  beforeAll(async () => {
    locked = await LockedWorld.start();
    writeFileSync(roster, JSON.stringify({ agents: [{ id: 'desk', pool: true, capabilities }], users: [] }));
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  });
  afterAll(async () => {
    proxy.close().closeAllConnections();
    rmSync(folder, { recursive: true });
    await locked.stop();
  });

  function applyOn(reported: string, ...more: string[]) {
    version = reported;
    changes = [];
    const url = Object.assign(new URL(locked.services.managementUrl!), { port: (proxy.address() as AddressInfo).port });
    const words = ['--agents', roster, '--secrets', secrets, '--redis', '--management', url.href, ...more];
    return muster(['access', 'apply', ...words], locked.environment);
  }

  it.each(['4.2.8', '4.3.2', '4.4.0', '4.4.2'])('is refused before any change on RabbitMQ %s', async (reported) => {
    expect(await applyOn(reported)).toMatchObject({ code: 2, err: named });
    const redis = new Redis(locked.services.redisUrl!);
    const user = await redis.call('ACL', 'GETUSER', `${locked.prefix}.pool.desk`).finally(() => redis.disconnect());
    expect([changes, user, existsSync(secrets)]).toEqual([[], null, false]);
  });

  it.each(['3.10.8', '4.2.7', '4.3.1'])('is only warned about on RabbitMQ %s', async (reported) => {
    expect(await applyOn(reported, '--dry-run')).toMatchObject({ code: 0, out: named });
  });

  it.each([
    ['4.3.7', 2],
    ['4.3.8', 0],
    ['4.4.1', 2],
    ['4.4.2', 0],
  ])('with 60 capabilities, on RabbitMQ %s, exits with %i', async (reported, code) => {
    const smaller = join(folder, 'smaller.json');
    writeFileSync(smaller, JSON.stringify({ agents: [{ id: 'desk', capabilities: capabilities.slice(0, 60) }] }));
    expect(await applyOn(reported, '--dry-run', '--agents', smaller)).toMatchObject({ code });
  });

  it('stays applied after an upgrade of RabbitMQ, as long as its permissions do not change', async () => {
    expect(await applyOn('4.2.5')).toMatchObject({ code: 0, out: expect.stringContaining('changes made') });
    expect(await applyOn('4.3.5')).toMatchObject({ code: 0, out: named });
  });

  it('is rendered with a warning that does not spoil the output', async () => {
    const { code, out, err } = await muster(
      ['access', 'render', '--agents', roster, '--secrets', secrets],
      locked.environment,
    );
    expect([code, JSON.parse(out).users.length, err]).toEqual([0, 1, named]);
  });

  describe('with prefixes', () => {
    beforeAll(async () => {
      const desk = { id: 'desk', pool: true, capabilities: ['billing-*', 'greet'], subscriptions: ['billing-*'] };
      writeFileSync(roster, JSON.stringify({ agents: [desk] }));
      locked.writeRoster({ agents: [desk] });
      expect(await locked.apply('--rotate')).toMatchObject({ code: 0 });
      await locked.startManager();
    });

    it('has only its named capabilities declared in advance', async () => {
      const { document } = await json(['topology', 'apply', '--agents', roster], locked.environment);
      expect(document.capabilities).toEqual(['greet']);
    });

    it('lets an agent run and retry the tasks of a matching capability', async () => {
      const refund = capability('billing-refund').handle((_, { attempt }) => {
        if (attempt === 1) throw new Error('not yet');
        return attempt;
      });
      await locked.w.join('desk-1', refund, {}, locked.settings('pool.desk'));
      const { client } = locked.w;
      expect(await client.result(await client.submit('billing-refund', {}), { timeoutMs: 60_000 })).toBe(2);
    });

    it('lets an agent retry the events of a matching subscription, and denies it any other', async () => {
      const subscriber = await locked.w.connect('desk-2', locked.settings('pool.desk'));
      const attempts: number[] = [];
      const handler = (event: Parameters<typeof deliveryOf>[0]): void => {
        if (attempts.push(deliveryOf(event).attempt) === 1) throw new Error('not yet');
      };
      await subscriber.subscribe('order.paid', handler, { durable: 'billing-orders' });
      await locked.w.client.publish('order.paid', {});
      expect(
        await eventually(
          () => attempts,
          ({ length }) => length === 2,
        ),
      ).toEqual([1, 2]);
      await expect(subscriber.subscribe('order.paid', handler, { durable: 'billing' })).rejects.toMatchObject({
        code: 'FORBIDDEN',
      });
    });
  });
});
