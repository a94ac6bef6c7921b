// Repairs and dead letters with the shipped logins, through the SDK, the CLI and the API.

import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { type Client, capability, NonRetryableError, type SubmitOptions, workflow } from '../../../src/index.js';
import { audit } from '../../../src/modules/views/audit/run.js';
import { type Environment, muster } from '../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { postgresSettings } from '../../support/postgres.js';

jest.setTimeout(120_000);

let w: DeployedWorld;
let operator: Client;
beforeAll(async () => {
  w = await DeployedWorld.open({ settings: await postgresSettings() });
  operator = await w.connect('operator');
});
afterAll(() => w.close());

const OPTIONS: SubmitOptions[] = [
  { limits: ['one'] },
  { locks: ['file:a'] },
  { orderKey: 'k' },
  { delayMs: 3_600_000 },
];

it('runs each moved task once, on its last capability, whatever it waited for', async () => {
  const runs: string[] = [];
  const offer = (name: string) => capability(name).handle((input) => runs.push(`${name} ${input}`));
  const { ports } = w.admin.client.instance;
  const body = Buffer.from('{"id":"published","capability":"old","parameters":0}');
  const publish = () => ports.bus.publish({ exchange: `${w.admin.prefix}.task`, routingKey: 'task.old.p2', body });
  await operator.limits.set('one', { concurrency: 1 });
  await publish();
  await eventually(() => operator.task('published'), Boolean);
  const ids = ['published'];
  for (let n = 1; n <= 2 ** OPTIONS.length; n++) {
    const options = Object.assign({}, ...OPTIONS.filter((_, bit) => n & (1 << bit)));
    ids.push((await operator.submit('old', n, options)).id);
  }
  await operator.queues.pause('between');
  for (const [capability, to] of [
    ['old', 'between'],
    ['between', 'new'],
  ] as const)
    expect(await operator.backlog.move({ capability }, to)).toMatchObject({ changed: ids.length, refusals: [] });
  await operator.queues.resume('between');
  await publish();
  await w.join('former', [offer('old'), offer('between')], { concurrency: 1 });
  await operator.result(await operator.submit('old', 'last'));
  expect((await audit(w.admin.client.instance)).findings).toEqual([]);
  await w.join('ann', [offer('new')]);
  const runNow = async () => (await operator.backlog.runNow({ capability: 'new' })) && runs.length;
  await eventually(runNow, (count) => count > ids.length, { withinMs: 60_000 });
  expect(runs.sort()).toEqual([...ids.map((_, n) => `new ${n}`), 'old last'].sort());
  expect(await operator.task('published')).not.toHaveProperty('deaths');
  expect((await operator.deadLetters.list()).items).toEqual([]);
});

it('lists, replays and discards the dead letters of moved tasks', async () => {
  const fail = capability('fail').handle(() => Promise.reject(new NonRetryableError('no')));
  await w.join('bob', [fail]);
  const tasks = [await operator.submit('typo', 1), await operator.submit('typo', 2)];
  const cli = (line: string) => muster(line.split(' '), w.logins.as('operator') as Environment);
  for (const line of ['task move -c typo --to fail', `task cancel ${tasks[0]} --dry-run`, 'task cancel --yes'])
    expect((await cli(line)).code).toBe(2);
  expect((await cli('task cancel -c typo --status queued --dry-run')).out).toMatch('2 tasks would be cancelled');
  expect((await cli('task move -c typo --to fail --yes')).out).toMatch("2 tasks moved to 'fail'");
  for (const task of tasks) await operator.outcome(task);
  const filter = { capability: 'fail' };
  expect((await operator.deadLetters.list(filter)).items).toHaveLength(2);
  expect((await cli('dlq replay --capability fail --canary 1')).out).toMatch('fix the cause');
  expect(await operator.deadLetters.replay(filter)).toMatchObject({ redriven: 2 });
  for (const task of tasks) await operator.outcome(task);
  expect((await operator.deadLetters.discard(filter, { reason: 'a test' })).discarded).toHaveLength(2);
});

it('keeps to the scopes of the caller and the submitter', async () => {
  const { ports, config } = operator.instance;
  const keys = new ApiKeys({ ...ports, store: ports.apiKeys, actor: 'test' });
  const http = await serving(await w.connect('manager'), {
    authenticator: openAccess(config, ports.apiKeys, ports.clock, false),
  });
  const post = async (role: 'agent' | 'operator', path: string, body: object) => {
    const { key } = await keys.create({ role, label: role, scope: { tenants: ['acme'], capabilities: ['shared'] } });
    return http.ask(`POST /api/v1/${path}`, { body, headers: { authorization: `Bearer ${key}` } });
  };
  try {
    await post('agent', 'tasks', { capability: 'shared' });
    const other = await operator.submit('shared', {}, { tenant: 'other' });
    expect((await operator.backlog.move({ tenant: 'acme' }, 'new')).refusals).toMatchObject([{ code: 'SCOPE' }]);
    expect((await post('operator', 'backlog/move', { select: { all: true }, to: 'new' })).status).toBe(403);
    expect((await post('operator', 'backlog/cancel', { select: {} })).status).toBe(422);
    expect((await post('operator', 'backlog/cancel', { select: { all: true } })).body).toMatchObject({
      selected: 1,
      changed: 1,
    });
    expect((await operator.cancel(other)).cancelled).toBe(true);
  } finally {
    await http.stop();
  }
});

it('recovers a moved workflow on its new capability after the loss of Redis', async () => {
  const task = await operator.submit('lost', {});
  await w.join('cat', [workflow('found', (_, flow) => flow.approval('continue'))]);
  await operator.backlog.move({ capability: 'lost' }, 'found');
  const suspended = () =>
    eventually(
      () => operator.task(task),
      (found) => found?.status === 'suspended',
      { withinMs: 90_000 },
    );
  await suspended();
  await w.admin.redis.del(await w.admin.redis.keys(`${w.admin.keyPrefix}:*`));
  expect(await suspended()).toMatchObject({ capability: 'found' });
});
