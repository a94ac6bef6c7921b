// The Redis users that the previous release created keep working. It needs that commit, and is skipped in a shallow
// clone.
// As an administrator: the test creates those users itself.
import { execFileSync } from 'node:child_process';
import { capability } from '../../src/core/worker/capability.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';
import { limitResidue } from './limit-residue.js';
import { LATEST, sourcesOf } from './releases.js';

const from = sourcesOf(LATEST);

(from === undefined ? describe.skip : describe)(`the Redis users of release ${LATEST}`, () => {
  let w: World;
  let users: { name: string; rules: string[] }[];
  beforeEach(async () => {
    w = await world();
    const roster = { agents: [{ id: 'ann', kind: 'full' }], users: [{ name: 'shop', role: 'publisher' }] };
    const program = `console.log(JSON.stringify(require('./src/modules/tenancy/server-users/redis-users.ts')
      .redisUsers('${w.prefix}', ${JSON.stringify(roster)})))`;
    const printed = execFileSync(process.execPath, ['-r', './test/support/register.cjs', '-e', program], { cwd: from });
    users = JSON.parse(printed.toString());
    for (const { name, rules } of users) await w.redis.call('ACL', 'SETUSER', name, 'on', '>secret', ...rules);
  });
  afterEach(async () => {
    await w.endMembers();
    await w.redis.call('ACL', 'DELUSER', ...users.map(({ name }) => name));
    await w.close();
  });

  it('refuse to start beside an agent of that release', async () => {
    await w.spawnAgent('bob', { from });
    const login = { username: users[0]!.name, password: 'secret' };
    const REDIS_URL = Object.assign(new URL(String(w.settings.REDIS_URL)), login).href;
    await expect(w.connect('ann', { REDIS_URL })).rejects.toMatchObject({ code: 'EARLIER_VERSION' });
  });

  it('submit and run tasks with limits', async () => {
    const [agent, publisher] = users.map(({ name }) => ({
      REDIS_URL: Object.assign(new URL(String(w.settings.REDIS_URL)), { username: name, password: 'secret' }).href,
    }));
    await w.client.limits.set('api', { concurrency: 6, rate: '100/s' });
    await w.client.limits.set('customer:*', { concurrency: 2 });
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    const work = capability('work').handle(() => released);
    await Promise.all([w.manager(), w.join('ann', work, { concurrency: 1 }, agent)]);
    const client = await w.connect('shop', publisher);
    const ids: string[] = [];
    for (let n = 0; n < 15; n++)
      ids.push((await client.submit('work', {}, { limits: n < 10 ? ['api'] : ['api', 'customer:Acme'] })).id);
    await eventually(() => w.redis.exists(`${w.keyPrefix}:turns:side:api`), Boolean);

    release();
    await Promise.all(ids.map((id) => w.client.result(id, { timeoutMs: 20_000 })));
    await eventually(
      () => limitResidue(w),
      (keys) => keys.length === 0,
    );
    expect((await audit(w.client.instance, { queues: false })).findings).toEqual([]);
  });
});
