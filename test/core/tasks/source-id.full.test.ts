// Operators and API keys find work by the id of its message or its idempotency key, and decide approvals by filter.

import type { ConfirmChannel } from 'amqplib';
import { openAccess } from '../../../src/core/access/open.js';
import { type Client, capability, NonRetryableError, workflow } from '../../../src/index.js';
import { json, muster } from '../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';

jest.setTimeout(120_000);

let w: DeployedWorld;
let operator: Client;
let application: ConfirmChannel;
let queue: string;

const run = (...words: string[]) => muster(words, w.logins.as('operator'));
const document = async (...words: string[]) => (await json(words, w.logins.as('operator'))).document;
const untilTasks = (sourceId: string, holds: (statuses: string) => boolean) =>
  eventually(
    () => operator.tasks({ sourceId }),
    (found) =>
      holds(
        found
          .map(({ status }) => status)
          .sort()
          .join(),
      ),
  );
const publish = (messageId: string, body: string) => application.sendToQueue(queue, Buffer.from(body), { messageId });

beforeAll(async () => {
  w = await DeployedWorld.open();
  queue = `invoices.${w.admin.prefix}`;
  await w.logins.apply({ users: [{ name: 'manager', role: 'manager', queues: [queue] }] });
  const book = capability('book').handle((input) => {
    if (Object(input).fails) throw new NonRetryableError('No such supplier.');
    return input;
  });
  const pay = workflow('pay', async (cents, flow) => [
    await flow.approval('first', { question: `Pay ${cents}?` }),
    await flow.approval('second', { question: 'Really?' }),
  ]);
  await w.join('ann', [book, pay]);
  operator = await w.connect('operator');
  application = await (await w.admin.amqp()).createConfirmChannel();
  await application.assertQueue(queue);
  await operator.triggers.set({ name: 'invoices', when: { queue }, task: { capability: 'book' } });
});
afterAll(async () => {
  await operator.triggers.remove('invoices');
  await application.deleteQueue(queue);
  await w.close();
});

it("finds a trigger's work by the id of its message", async () => {
  publish('2027/001 A', '{"fails":true}');
  const [task] = await untilTasks('2027/001 A', (statuses) => statuses === 'dead');
  const { id } = task!;
  expect(await document('task', 'show', '2027/001 A')).toMatchObject({ id, source_id: '2027/001 A' });
  expect(await document('task', 'why', '2027/001 A')).toMatchObject({ id });
  await w.admin.until('letter.kept', { letter: `${id}:1` });
  expect(await document('dlq', 'show', '2027/001 A')).toMatchObject({ task: id });
  for (const text of ['2027/001 A', '27/001'])
    expect((await document('search', text)).items).toMatchObject([{ id, source_id: '2027/001 A' }]);
  expect((await run('task', 'list')).out).toContain('2027/001 A');
  expect((await run('task', 'show', '2027/none')).err).toContain("No task or run '2027/none'");
});

it('leads to an unreadable message, and after its replay to the work', async () => {
  publish('cut', '{"cut":');
  const [stored] = await untilTasks('cut', (statuses) => statuses === 'dead');
  await w.admin.until('letter.kept', { letter: `${stored!.id}:1` });
  expect(await document('dlq', 'show', 'cut')).toMatchObject({ capability: 'muster-trigger' });
  expect(await run('dlq', 'edit', stored!.id, '--set', 'event={"n":1}', '--replay')).toMatchObject({ code: 0 });
  await untilTasks('cut', (statuses) => statuses === 'completed,completed');
  expect(await document('task', 'show', 'cut')).toMatchObject({ capability: 'book', result: { n: 1 } });
});

it('finds a task through its index, and not by a scan', async () => {
  const { id } = await operator.submit('book', {}, { idempotencyKey: 'indexed' });
  expect(await operator.tasks({ sourceId: 'indexed' })).toMatchObject([{ id }]);
  const { redis, keyPrefix } = w.admin;
  await redis.del(`${keyPrefix}:${await redis.hget(`${keyPrefix}:indexed`, id)}`);
  expect(await operator.tasks({ sourceId: 'indexed' })).toEqual([]);
});

it('finds a run by its idempotency key', async () => {
  const { id } = await operator.run({
    idempotency_key: 'of a run',
    tasks: [{ capability: 'book' }, { capability: 'book' }],
  });
  expect(await document('task', 'show', 'of a run')).toMatchObject({ run: { id } });
});

it('reports a key that two tenants have, and shows each API key only its own work', async () => {
  const [acme, bolt] = await Promise.all(
    ['acme', 'bolt'].map((tenant) => operator.submit('book', tenant, { tenant, idempotencyKey: 'inv/7' })),
  );
  const { code, err } = await run('task', 'show', 'inv/7');
  expect([code === 0, err.includes('several tasks'), err.includes(acme!.id), err.includes(bolt!.id)]).toEqual([
    false,
    true,
    true,
    true,
  ]);
  expect(await document('task', 'show', 'inv/7', '--tenant', 'bolt')).toMatchObject({ id: bolt!.id });

  const server = await w.connect('manager');
  const { config, ports } = server.instance;
  const api = await serving(server, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  const resultFor = async (scope: string[], query = '') => {
    const { key: secret } = await document('access', 'keys', 'create', '--label', 'test', '--role', 'viewer', ...scope);
    const headers = { authorization: `Bearer ${secret}` };
    const response = await fetch(`${api.api.url}/api/v1/tasks/inv%2F7/result?wait=20${query}`, { headers });
    return [response.status, Object(await response.json()).output];
  };
  try {
    expect(await resultFor([])).toEqual([409, undefined]);
    expect(await resultFor([], '&tenant=bolt')).toEqual([200, 'bolt']);
    expect(await resultFor(['--tenant', 'acme'])).toEqual([200, 'acme']);
    expect(await resultFor(['--tenant', 'acme'], '&tenant=bolt')).toEqual([404, undefined]);
    expect(await resultFor(['--tenant', 'other'])).toEqual([404, undefined]);
    expect(await resultFor(['--only', 'pay'])).toEqual([404, undefined]);
  } finally {
    await api.stop();
  }
});

it('decides the questions that it has shown, and no later one', async () => {
  const [acme, bolt] = await Promise.all(
    ['acme', 'bolt'].map((tenant, i) => operator.submit('pay', 100 + i, { tenant })),
  );
  const gated = await operator.submit('book', {}, { tenant: 'acme', requiresApproval: true, risk: 0.5 });
  const untilOpen = (expected: string) =>
    eventually(
      async () => (await document('task', 'approve', '--all', '--dry-run')).questions as { key: string }[],
      (open) =>
        open
          .map(({ key }) => key)
          .sort()
          .join() === expected,
    );
  await untilOpen('#approval,first,first');
  expect((await run('task', 'approve', '--tenant', 'acme')).err).toContain('--yes');
  expect((await run('task', 'approve', '--yes')).err).toContain('it is empty');
  const approved = await run('task', 'approve', '--tenant', 'acme', '--yes');
  expect(approved).toMatchObject({ code: 0, out: '2 questions approved\n', err: expect.stringContaining('Pay 100?') });
  await operator.result(gated);
  await untilOpen('first,second');
  expect(await document('task', 'refuse', '-c', 'pay', '--key', 'second', '--reason', 'No', '--yes')).toMatchObject({
    refused: 1,
  });
  expect(await operator.result(acme!)).toEqual([true, false]);
  expect(await operator.approvals({ tenant: 'bolt' })).toMatchObject([{ task: bolt!.id, approvals: ['first'] }]);
});
