// A Python agent marks its work as untrusted, passes the mark on, and guards a capability.

import { agent } from '../../src/app/agent/define.js';
import type { Client } from '../../src/app/client/client.js';
import { connect } from '../../src/app/client/connect.js';
import { capability } from '../../src/core/worker/capability.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { killPythons, startAgent } from './support.js';

let client: Client;
let http: Caller;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  http = await serving(client);
  await startAgent('guarded.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await client.close();
});

it.each([
  ['a task that has read a marked result', async () => client.result(await client.submit('relay'))],
  ['a request that has read a marked response', () => client.request('any', 'ask')],
])('holds what %s submits', async (_, submit) => {
  const id = String(await submit());
  await eventually(() => client.approve(id), Boolean);
  expect(await client.result(id)).toBe('web');
});

it('marks the events that a workflow sends after a marked step', async () => {
  const ann = await agent(
    'ann',
    workflow('wait', (_, flow) => flow.event('go')),
  ).start(client);
  const waiting = await client.submit('wait');
  const sender = await client.submit('notify', { workflow: waiting.id });
  await client.result(sender);
  expect((await client.outcome(waiting)).untrusted).toEqual({
    source: 'web',
    read_by: expect.any(String),
    via: [expect.any(String), sender.id],
  });
  await ann.stop();
});

it.each(['stream', 'tree', 'artifact'])('marks a handler that reads the %s of a marked task', async (channel) => {
  const write = capability('write').handle(async (isFromOutside, context) => {
    if (isFromOutside === true) await context.markUntrusted('web');
    await context.emit('page');
    await context.artifact('page.txt', 'page');
    return null;
  });
  const delegate = capability('delegate').handle(async (input, { client }) => (await client.submit('write', input)).id);
  const ann = await agent('ann', [write, delegate]).start(client);
  const sources = [];
  for (const isFromOutside of [false, true]) {
    const top = await client.submit('delegate', isFromOutside);
    const writer = String(await client.result(top));
    await client.result(writer);
    const task = channel === 'tree' ? top.id : writer;
    sources.push(await client.result(await client.submit('read', { task, channel })));
  }
  expect(sources).toEqual([null, 'web']);
  await ann.stop();
});

it('marks a handler that reads with a blocking client of its own, and what that client submits', async () => {
  const page = capability('write-page').handle((_, context) => context.markUntrusted('web').then(() => 'page'));
  const ann = await agent('ann', page).start(client);
  const outcome = await client.outcome(await client.submit('outer'));
  const id = String(outcome.output);
  await eventually(() => client.approve(id), Boolean);
  expect([outcome.untrusted?.source, await client.result(id)]).toEqual(['web', 'web']);
  await ann.stop();
});

it('passes the mark through a thread, to a listener and to a reader', async () => {
  const thread = await client.result(await client.submit('talk'));
  const [held] = await eventually(
    () => client.approvals(),
    (found) => found.length > 0,
  );
  await client.approve(held!.task);
  expect(await client.result(held!.task)).toBe('web');
  expect(await client.result(await client.submit('listen', { thread }))).toBe('web');
});

it('lets a marked handler cancel only its subtasks', async () => {
  const other = await client.submit('unoffered');
  expect(await client.result(await client.submit('cancel', { task: other.id }))).toEqual([true, 'FORBIDDEN']);
});
