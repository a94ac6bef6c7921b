// Threads: messages are pushed to agents, and every participant posts under its own identity.

import { keysFor } from '../../../../src/app/catalog.js';
import { ApiKeys } from '../../../../src/core/access/api-keys.js';
import { Access } from '../../../../src/core/access/authenticator.js';
import { RedisKeyStore } from '../../../../src/core/access/redis-store.js';
import { capability } from '../../../../src/core/worker/capability.js';
import type { Message } from '../../../../src/modules/collaboration/threads/client.js';
import { VirtualWorld } from '../../../core/virtual-world.js';
import { serving } from '../../../support/http.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: { MUSTER_ACTOR: 'dora@desk', MUSTER_THREAD_IDLE_MS: 1000 } });
});
afterEach(() => w.close());

const idle = capability('idle').handle(() => null);

it('an agent receives pending messages and then new ones, and its replies reach the sender', async () => {
  const thread = await w.client.threads.open('Release 42', { with: ['reviewer', 'deployer'] });
  await thread.send('Are the tests green?', { to: 'reviewer', type: 'question' });
  const [reviewer, deployer] = await Promise.all([w.join('reviewer', idle), w.join('deployer', idle)]);
  const heard: string[] = [];
  const listenAs = (agent: typeof reviewer) =>
    agent.client.threads.listen(async (message) => {
      heard.push(`${agent.id}: ${message.text}`);
      if (message.type === 'question') await message.reply('All green.');
      await message.read();
    });
  const subscriptions = await Promise.all([listenAs(reviewer), listenAs(deployer)]);
  const [answer] = await w.eventually(
    () => w.client.threads.unread(),
    (messages) => messages.length > 0,
  );
  expect(answer).toMatchObject({ from: 'reviewer', to: 'dora@desk', text: 'All green.' });
  await answer!.read();
  await thread.send('Then deploy.');
  const messages = await w.eventually(
    () => thread.messages(),
    (all) => all[2]?.read_by.length === 2 && all[0]?.read_by.length === 1,
  );
  expect(messages[2]!.read_by.map(({ by }) => by).sort()).toEqual(['deployer', 'reviewer']);
  // A receipt is not a message, so no handler was called for it.
  expect(heard.sort()).toEqual(['deployer: Then deploy.', 'reviewer: Are the tests green?', 'reviewer: Then deploy.']);
  expect(w.seen('agent.message.sent', { thread: thread.id }).map(({ from, to }) => [from, to])).toEqual([
    ['dora@desk', 'reviewer'],
    ['reviewer', 'dora@desk'],
    ['dora@desk', undefined],
  ]);
  for (const subscription of subscriptions) subscription.cancel();
  await thread.send('Anybody there?');
  expect(await reviewer.client.threads.unread()).toHaveLength(1);
});

it('publishes an event for each message, without its text', async () => {
  const events: object[] = [];
  const subscribed = await w.client.subscribe('agent.message.sent', (event) => void events.push(event));
  const thread = await w.client.threads.open('Release 42', { with: ['ann'] });
  const { id } = await thread.send('The password is swordfish.', { to: 'ann' });
  await w.eventually(
    () => events,
    (all) => all.length === 1,
  );
  expect(events[0]).toMatchObject({ thread: thread.id, message: id, from: 'dora@desk', to: 'ann', type: 'message' });
  expect(JSON.stringify(events)).not.toContain('swordfish');
  await subscribed.cancel();
});

it('rejects an invalid message with a reason, and stores nothing', async () => {
  const { threads } = w.client;
  const thread = await threads.open('Release 42', { with: ['ann'] });
  const refused: readonly (readonly [Promise<unknown>, string])[] = [
    [thread.send(''), 'INVALID_INPUT'],
    [thread.send('x'.repeat(32_769)), 'INVALID_INPUT'],
    [thread.send('x', { metadata: { x: 'x'.repeat(16_385) } }), 'INVALID_INPUT'],
    [thread.send('x', { type: 'Not a name' }), 'INVALID_INPUT'],
    [thread.send('x', { to: 'bob' }), 'NOT_IN_THREAD'],
    [threads.send('nothing', 'x'), 'THREAD_NOT_FOUND'],
    [threads.open(' '), 'INVALID_INPUT'],
    [threads.open('x', { with: ['two\nlines'] }), 'INVALID_INPUT'],
    [threads.read(`${thread.id}.1`), 'MESSAGE_NOT_FOUND'],
    [threads.unread({ limit: 0 }), 'INVALID_INPUT'],
  ];
  for (const [call, code] of refused) await expect(call).rejects.toMatchObject({ code });
  await thread.close();
  await thread.close();
  await expect(thread.send('x')).rejects.toMatchObject({ code: 'THREAD_CLOSED' });
  expect(await threads.get(thread.id)).toMatchObject({ sent: 0, status: 'closed', ended_by: 'dora@desk' });
  await w.until('thread.ended', { thread: thread.id, status: 'closed' });
  expect(w.seen('thread.ended')).toHaveLength(1);
});

it('redelivers a message after a handler failure', async () => {
  const thread = await w.client.threads.open('Release 42', { with: ['ann'] });
  await thread.send('one');
  const ann = await w.join('ann', idle);
  const heard: Message[] = [];
  const first = await ann.client.threads.listen((message) => {
    heard.push(message);
    throw new Error('out of tokens');
  });
  await w.until('loop.failed', ({ error }) => error === 'out of tokens');
  first.cancel();
  const second = await ann.client.threads.listen((message) => void heard.push(message));
  await w.eventually(
    () => heard,
    (all) => all.length === 2,
  );
  expect(heard.map(({ text }) => text)).toEqual(['one', 'one']);
  second.cancel();
});

it('a manager archives an inactive thread', async () => {
  await w.manager();
  const thread = await w.client.threads.open('Release 42');
  await w.until('thread.ended', { thread: thread.id, status: 'archived' });
  expect(await w.client.threads.list({ status: 'archived' })).toMatchObject([{ id: thread.id }]);
  await expect(thread.send('x')).rejects.toMatchObject({ code: 'THREAD_CLOSED' });
});

it('over HTTP, the credentials determine the sender', async () => {
  const { ports, config } = w.client.instance;
  const store = new RedisKeyStore(w.redis, keysFor(config.MUSTER_PREFIX));
  const desk = new ApiKeys({ store, ...ports, actor: 'dora@desk' });
  const key = async (agent: string) =>
    (await desk.create({ label: 'test', role: 'agent', agent, capabilities: ['*'] })).key;
  const [ann, bob] = await Promise.all([key('ann'), key('bob')]);
  w.followRealTime();
  const http = await serving(w.client, {
    authenticator: new Access({ keys: store, clock: ports.clock, open: 'always' }),
  });
  const root = '/api/v1/collaboration';
  const as = (who: string, what: string, body?: unknown, headers = {}) => {
    const [method, path] = what.split(' ');
    return http.ask(`${method} ${root}${path}`, { headers: { authorization: `Bearer ${who}`, ...headers }, body });
  };
  try {
    const opened = await as(ann, 'POST /threads', { subject: 'Release 42', with: ['bob'], ticket: 'OPS-42' });
    expect(opened).toMatchObject({ status: 201, body: { opened_by: 'ann', participants: ['ann', 'bob'] } });
    const { id: thread } = opened.body;
    const send = () =>
      as(ann, 'POST /messages', { thread, text: 'Ready?', to: 'bob', metadata: { n: 1 } }, { 'idempotency-key': 'k' });
    const sent = await send();
    expect(sent).toMatchObject({ status: 201, body: { from: 'ann', to: 'bob', type: 'message', metadata: { n: 1 } } });
    expect((await send()).body).toEqual(sent.body);
    expect(await as(ann, 'POST /messages', { thread, text: 'x', from: 'bob' })).toMatchObject({ status: 422 });

    expect((await as(bob, 'GET /messages')).body.items).toEqual([sent.body]);
    expect(await as(ann, `POST /messages/${sent.body.id}/read`)).toMatchObject({
      status: 403,
      body: { code: 'NOT_A_RECIPIENT' },
    });
    expect(await as(bob, `POST /messages/${sent.body.id}/read`)).toMatchObject({ status: 204 });
    expect((await as(bob, 'GET /messages')).body.items).toEqual([]);
    for (let n = 0; n < 3; n++) await as(bob, 'POST /messages', { thread, text: `part ${n}` });
    const first = (await as(ann, `GET /threads/${thread}/messages?limit=3`)).body;
    expect(first.items.map(({ text }: { text: string }) => text)).toEqual(['Ready?', 'part 0', 'part 1']);
    expect(first.items[0].read_by).toEqual([{ by: 'bob', at: expect.any(String) }]);
    const second = (await as(ann, `GET /threads/${thread}/messages?limit=3&cursor=${first.next}`)).body;
    expect(second).toEqual({ items: [expect.objectContaining({ text: 'part 2' })] });

    expect((await as(ann, 'GET /threads?agent=bob&status=open&ticket=OPS-42')).body.items).toHaveLength(1);
    expect((await as(bob, `POST /threads/${thread}/close`)).body).toMatchObject({ status: 'closed', ended_by: 'bob' });
    expect((await as(ann, 'GET /threads?status=open')).body.items).toEqual([]);
    expect(await as(ann, 'POST /messages', { thread, text: 'x' })).toMatchObject({ status: 409 });
    // The journal is for changes by people.
    expect((await ports.journal.read({ limit: 100 })).filter(({ action }) => /thread/.test(action))).toEqual([]);
  } finally {
    await http.stop();
  }
});
