// Limits in a fleet of two versions. Release 566a41e1 takes slots and tokens when a task becomes ready, and knows
// neither invitations nor side lines. It needs that commit, and is skipped in a shallow clone.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Client } from '../../src/app/client/client.js';
import { capability } from '../../src/core/runtime/agent/capability.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { step, type World, world } from '../support/world.js';
import { limitResidue } from './limit-residue.js';
import { sourcesOf } from './releases.js';

jest.setTimeout(120_000);

// No later release uses the scripts for mixed fleets.
const from = sourcesOf('566a41e1', { inEveryRun: true });

/** What the handlers call. It holds their requests until it is opened, and counts the concurrent ones. */
class Provider {
  readonly server: Server = createServer((_, response) => this.#take(response));
  readonly held: ServerResponse[] = [];
  peak = 0;
  #isOpen = false;

  open(): void {
    this.#isOpen = true;
    for (const response of this.held.splice(0)) response.end();
  }

  untilHolding(count: number): Promise<unknown> {
    return eventually(
      () => this.held.length,
      (held) => held >= count,
    );
  }

  #take(response: ServerResponse): void {
    this.peak = Math.max(this.peak, this.held.push(response));
    if (this.#isOpen) setImmediate(() => this.open());
  }
}

(from === undefined ? describe.skip : describe)('limits beside release 566a41e1', () => {
  let w: World;
  let provider: Provider;
  let ids: string[];
  beforeEach(async () => {
    [w, provider, ids] = [await world(), new Provider(), []];
    await once(provider.server.listen(0, '127.0.0.1'), 'listening');
  });
  afterEach(async () => {
    await w.close();
    provider.server.close().closeAllConnections();
  });

  const call = () => step({ asks: { port: (provider.server.address() as AddressInfo).port } });
  const work = capability('work').handle(async () => void (await fetch(`http://127.0.0.1:${call().asks!.port}`)));

  async function submit(count: number, limits: string[], client: Client = w.client): Promise<void> {
    for (let n = 0; n < count; n++) ids.push((await client.submit('work', call(), { limits })).id);
  }

  const untilSideLine = (limit: string) =>
    eventually(() => w.redis.exists(`${w.keyPrefix}:turns:side:${limit}`), Boolean);

  async function finishes(): Promise<void> {
    provider.open();
    await Promise.all(ids.map((id) => w.client.result(id, { timeoutMs: 20_000 })));
    await eventually(
      () => limitResidue(w),
      (keys) => keys.length === 0,
    );
    expect((await audit(w.client.instance, { queues: false })).findings).toEqual([]);
  }

  it('hold with an earlier agent, for the tasks of both versions', async () => {
    await w.client.limits.set('api', { concurrency: 2 });
    const [client] = await Promise.all([w.spawnClient({ from }), w.spawnAgent('ann', { from })]);
    // Large tasks go through the queue, so the agent's own claim starts them.
    const large = { ...call(), say: 'x'.repeat(70_000) };
    for (const _ of [1, 2]) ids.push((await w.client.submit('work', large, { limits: ['api'] })).id);
    await provider.untilHolding(2);
    client.send({ id: 'run', tasks: [{ key: 'a', capability: 'work', parameters: call() as never, limits: ['api'] }] });
    ids.push('run.a');
    expect(await eventually(() => w.client.task('run.a'), Boolean)).toMatchObject({ status: 'limited' });
    await w.manager();
    await submit(20, ['api']);
    await finishes();
    expect(provider.peak).toBe(2);
  });

  it('charge the invited tasks that an earlier agent starts, and admit the side line behind them', async () => {
    await w.client.limits.set('api', { concurrency: 2 });
    await w.manager();
    await submit(12, ['api']);
    await untilSideLine('api');
    await w.spawnAgent('ann', { from });
    await eventually(
      () => w.client.limits.get('api'),
      (limit) => limit?.in_use === 2,
    );
    await finishes();
    expect(provider.peak).toBe(2);
  });

  it('charge the tokens of invited tasks that an earlier agent has completed', async () => {
    await w.client.limits.set('api', { rate: '2/day' });
    await w.manager();
    await submit(3, ['api']);
    provider.open();
    await w.spawnAgent('ann', { from });
    for (const id of ids.slice(0, 2)) await w.client.result(id, { timeoutMs: 20_000 });
    await eventually(
      () => w.redis.exists(`${w.keyPrefix}:turns:invited:api`),
      (count) => count === 0,
    );
    expect(await w.client.limits.get('api')).toMatchObject({ in_use: 0, waiting: 1 });
    await w.client.limits.clear('api');
    await finishes();
  });

  it('refill a rate for a side line under an earlier manager', async () => {
    await w.client.limits.set('api', { rate: '10/s' });
    await Promise.all([w.spawnManager({ from }), w.join('ann', work, { concurrency: 1 })]);
    await submit(25, ['api']);
    await untilSideLine('api');
    await finishes();
  });

  it('work with the Redis users of that release', async () => {
    const roster = { agents: [{ id: 'ann', kind: 'full' }], users: [{ name: 'shop', role: 'publisher' }] };
    const program = `console.log(JSON.stringify(require('./src/features/access/redis-users.ts')
      .redisUsers('${w.prefix}', ${JSON.stringify(roster)})))`;
    const printed = execFileSync(process.execPath, ['-r', './test/support/register.cjs', '-e', program], { cwd: from });
    const users = JSON.parse(printed.toString()) as { name: string; rules: string[] }[];
    for (const { name, rules } of users) await w.redis.call('ACL', 'SETUSER', name, 'on', '>secret', ...rules);
    const [agent, publisher] = users.map(({ name }) => ({
      REDIS_URL: Object.assign(new URL(String(w.settings.REDIS_URL)), { username: name, password: 'secret' }).href,
    }));
    await w.client.limits.set('api', { concurrency: 6, rate: '100/s' });
    await w.client.limits.set('customer:*', { concurrency: 2 });
    await Promise.all([w.manager(), w.join('ann', work, { concurrency: 1 }, agent)]);
    const client = await w.connect('shop', publisher);
    await submit(10, ['api'], client);
    await submit(5, ['api', 'customer:Acme'], client);
    await untilSideLine('api');
    await finishes();
    await w.endMembers();
    await w.redis.call('ACL', 'DELUSER', ...users.map(({ name }) => name));
  });
});
