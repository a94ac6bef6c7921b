// Threads across an outage of Redis, and in the CLI.

import { capability } from '../../../../src/core/worker/capability.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { TcpProxy } from '../../../support/tcp-proxy.js';
import { type World, world } from '../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_ACTOR: 'dora@desk', MUSTER_THREAD_IDLE_MS: 1000 } });
});
afterEach(() => w.close());

const idle = capability('idle').handle(() => null);

it('delivers messages and results from a Redis outage soon after recovery', async () => {
  const proxy = await TcpProxy.start(String(w.settings.REDIS_URL));
  const far = await w.connect('far', { REDIS_URL: proxy.url, MUSTER_ACTOR: 'far@away' });
  const heard: string[] = [];
  await far.threads.listen(({ text }) => void heard.push(text));
  const thread = await w.client.threads.open('Release 42', { with: ['far@away'] });
  const vote = await w.client.votes.open('Release?', { voters: ['dora@desk'] });
  const result = far.votes.result(vote);
  await thread.send('before');
  await eventually(
    () => heard,
    (all) => all.length === 1,
  );
  proxy.refuse(true);
  proxy.cut();
  await w.until('store.state', { state: 'down' });
  await thread.send('meanwhile');
  await w.client.votes.cast(vote, { choice: 'yes' });
  proxy.refuse(false);
  expect(await result).toMatchObject({ decision: 'approved' });
  await eventually(
    () => heard,
    (all) => all.length === 2,
  );
  expect(heard).toEqual(['before', 'meanwhile']);
  await far.close();
  await proxy.stop();
});

it('a person can read and reply from the CLI', async () => {
  const env = environmentOf(w);
  const { document: opened } = await json(['thread', 'open', 'Deploy on Friday?', '--with', 'deployer'], env);
  const deployer = await w.join('deployer', idle);
  const question = await deployer.client.threads.send(opened.id, 'May I?\nIt is late.', { type: 'question' });
  const unread = await muster(['thread', 'unread'], env);
  expect(unread.out).toMatch(/deployer to everybody \(question\).*\n {2}May I\?\n {2}It is late\./);
  expect((await muster(['thread', 'read', question.id], env)).code).toBe(0);
  expect((await muster(['thread', 'unread'], env)).out).toContain('No unread messages');
  const sent = await muster(['thread', 'send', opened.id, 'No.', '--to', 'deployer'], env);
  expect([sent.code, sent.out.trim()]).toEqual([0, `${opened.id}.2`]);
  expect((await deployer.client.threads.unread())[0]).toMatchObject({ from: 'dora@desk', text: 'No.' });
  expect((await muster(['thread', 'show', opened.id], env)).out).toContain('read by dora@desk');
  expect((await muster(['thread', 'list', '--agent', 'deployer'], env)).out).toContain('Deploy on Friday?');
  expect((await muster(['thread', 'close', opened.id], env)).out).toContain('closed');
  const late = await muster(['thread', 'send', opened.id, 'Sorry.'], env);
  expect([late.code, late.err]).toEqual([5, expect.stringContaining('Open another thread')]);
  const entries = await w.client.instance.ports.journal.read({ limit: 10 });
  expect(entries.map(({ actor, action }) => `${actor} ${action}`)).toEqual([
    'dora@desk thread.open',
    'dora@desk thread.close',
  ]);
});
