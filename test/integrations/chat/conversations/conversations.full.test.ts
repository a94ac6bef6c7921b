// Conversations through the SDK, HTTP and the CLI.
import { ApiKeys, type KeyRequest } from '../../../../src/core/access/api-keys.js';
import { openAccess } from '../../../../src/core/access/open.js';
import { capability } from '../../../../src/index.js';
import type { ConversationStore } from '../../../../src/integrations/chat/conversations/store.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { type Caller, serving } from '../../../support/http.js';
import { type World, world } from '../../../support/world.js';
import { addAnswered, completed, KEPT, named, newTurn, said } from './stored.js';

let w: World;
let http: Caller;
let store: ConversationStore;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_API_RATE: 0 } });
  const { config, ports } = w.client.instance;
  store = ports.conversations;
  http = await serving(w.client, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  await addAnswered(store, named('of-acme', { tenant: 'acme' }), 'a1');
  await addAnswered(store, named('of-bits', { tenant: 'bits', chat: 'sales', owner: 'ben' }), 'b1');

  const name = named('long', { owner: 'eve' });
  await addAnswered(store, name, 'l1', 'First try');
  await store.append(name, newTurn('l2', 'Refund\nplease'), { ...KEPT, replaces: 1 });
  const parts = [
    { type: 'step-start' },
    { type: 'tool-find', state: 'output-available', input: { password: 'hunter2' }, output: { order: 7 } },
    { type: 'data-agent', data: { task: 'sub', parts: [said('Checked.')] } },
    { type: 'tool-refund', state: 'output-error', input: { order: 7 }, errorText: 'The bank is down.' },
  ];
  const error = { code: 'MODEL_FAILED', message: 'Overloaded.' };
  await store.change('long', 2, 'open', { ...completed('l2', ...parts), state: 'failed', error });
});
afterAll(async () => {
  await http.stop();
  await w.close();
});

async function withKey(request: Omit<KeyRequest, 'label'>) {
  const { ports } = w.client.instance;
  const { key } = await new ApiKeys({ ...ports, store: ports.apiKeys, actor: 'test' }).create({
    label: 'k',
    ...request,
  });
  return (method: string, path = '') =>
    http.ask(`${method} /api/v1/conversations${path}`, { headers: { authorization: `Bearer ${key}` } });
}
const idsOf = ({ items }: { items: readonly { id: string }[] }) => items.map(({ id }) => id);

it('the SDK filters conversations, pages turns, and refuses a misspelled filter', async () => {
  const { conversations } = w.client;
  expect(idsOf(await conversations.list({ chat: 'support', tenant: 'acme', owner: 'ann' }))).toEqual(['of-acme']);
  expect(await conversations.get('long', { limit: 1 })).toMatchObject({ turns: 2, items: [{ number: 2 }] });
  const earlier = await conversations.get('long', { before: 2 });
  expect(earlier?.items).toMatchObject([{ number: 1, replaced: true }]);
  expect(earlier?.items[0]).not.toHaveProperty('submission');
  expect([await conversations.get('missing'), await conversations.delete('missing')]).toEqual([undefined, false]);
  await expect(conversations.list({ user: 'ann' } as object)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it.each(['list', 'get'])('a handler that calls %s() becomes untrusted', async (method) => {
  const read = capability(method).handle(async (_, { client: { conversations } }) => {
    await (method === 'list' ? conversations.list({ owner: 'eve' }) : conversations.get('long'));
    return conversations.delete('long').catch(({ code }) => code);
  });
  await w.join(`reader-${method}`, [read]);
  expect(await w.client.result(await w.client.submit(method))).toBe('FORBIDDEN');
});

it.each([{ tenants: ['bits'] }, { capabilities: ['sales'] }])('the scope %j hides all others', async (scope) => {
  const ask = await withKey({ role: 'operator', scope });
  expect(idsOf((await ask('GET')).body)).toEqual(['of-bits']);
  expect((await ask('GET', '/of-bits')).body.items).toHaveLength(1);
  expect((await ask('GET', '?tenant=acme&chat=support')).status).toBe(403);
  for (const method of ['GET', 'DELETE'])
    for (const id of ['of-acme', 'long', 'missing'])
      expect((await ask(method, `/${id}`)).body).toMatchObject({ status: 404, code: 'CONVERSATION_NOT_FOUND' });
});

it('a viewer sees no secrets, and cannot delete', async () => {
  const [viewer, operator] = [await withKey({ role: 'viewer' }), await withKey({ role: 'operator' })];
  const { text, body } = await viewer('GET', '/long');
  expect([text.includes('hunter2'), body.key]).toEqual([false, 'page-long']);
  expect((await operator('GET', '/long')).text).toContain('hunter2');
  expect((await viewer('DELETE', '/long')).status).toBe(403);
});

it('the CLI lists conversations and prints a transcript', async () => {
  const env = environmentOf(w);
  const [list, all, last] = await Promise.all([
    muster(['conversation', 'list', '--owner', 'ben'], env),
    muster(['conversation', 'show', 'long'], env),
    muster(['conversation', 'show', 'long', '-n', '1'], env),
  ]);
  expect(list.out.trimEnd().split('\n').slice(1)).toEqual([
    expect.stringMatching(/^of-bits +sales +bits +ben +1 .*Hello$/),
  ]);
  expect(all.out.slice(all.out.indexOf('turn 1')).replace(/\S+Z/g, 'TIME').split('\n')).toEqual([
    'turn 1  completed (replaced)  TIME  task l1',
    '  ann:',
    '    First try',
    '  assistant:',
    '    First try',
    '',
    'turn 2  failed  TIME  task l2',
    '  ann:',
    '    Refund',
    '    please',
    '  assistant:',
    '    tool find {"password":"[redacted]"}',
    '      result {"order":7}',
    '    agent {"task":"sub"}',
    '      Checked.',
    '    tool refund {"order":7}',
    '      error The bank is down.',
    '  error MODEL_FAILED: Overloaded.',
    '',
  ]);
  expect([all.err, last.err]).toEqual(['', 'There are earlier turns: --before 2\n']);
});

it('the CLI deletes only with confirmation, cancels the open turn, and writes the journal', async () => {
  const env = environmentOf(w);
  const task = await w.client.submit('support');
  await store.append(named('doomed'), newTurn(task.id), KEPT);
  expect((await muster(['conversation', 'delete', 'doomed'], env)).err).toContain('confirm it with --yes');
  expect((await json(['conversation', 'delete', 'doomed', '--yes'], env)).document).toEqual({
    id: 'doomed',
    deleted: true,
  });
  expect([await store.find('doomed'), (await w.client.task(task.id))?.status]).toEqual([undefined, 'cancelled']);
  expect((await muster(['journal'], env)).out).toMatch(/conversation\.delete +doomed/);
});

it('a purge keeps conversations', async () => {
  expect((await muster(['purge', '--before', 'now'], environmentOf(w))).code).toBe(0);
  expect((await w.client.conversations.get('long'))?.items).toHaveLength(2);
});
