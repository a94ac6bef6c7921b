// An A2A caller loses nothing when the API process that serves it, or the agent, is killed.
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { resolve } from 'node:path';
import { ListTasksRequest } from '@a2a-js/sdk';
import { capability } from '../../src/index.js';
import { findExposed } from '../../src/modules/tenancy/exposure/exposed.js';
import { a2aClient, collect, ref, say, send, summary, valuesOf } from '../interfaces/api/a2a/client.js';
import { environmentOf } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { ask, type Caller, serving } from '../support/http.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { type World, world } from '../support/world.js';

let fleet: World;
let survivor: Caller;
beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_LEASE_MS: 6000 } });
  await fleet.manager();
  survivor = await serving(fleet.client);
});
afterAll(async () => {
  await survivor.stop();
  await fleet.close();
});

async function clientOf(url: string, capability = 'interview') {
  const card = () => ask(url, `GET /a2a/${capability}/.well-known/agent-card.json`);
  await eventually(card, ({ status }) => status === 200);
  return a2aClient(url, capability);
}

it('continues a blocking call, a stream and a question after their processes are killed', async () => {
  const can = ['interview'];
  const [doomed, first] = await Promise.all([fleet.spawnApi(), fleet.spawnAgent('first', { can })]);
  const [before, after] = [await clientOf(doomed.url), await clientOf(survivor.api.url)];

  const blocking = send(before, 'hang', { messageId: 'm1' }).catch(() => 'cut off');
  const streaming = collect(before.sendMessageStream(say('hang', { messageId: 'm1' })), async (task) => {
    if (summary(task).stream !== undefined) await doomed.kill();
  }).catch(() => 'cut off');
  expect(await Promise.all([blocking, streaming])).toEqual(['cut off', 'cut off']);

  const { id } = await send(after, 'hang', { messageId: 'm1' }, { returnImmediately: true });
  const resumed = after.resubscribeTask(ref(id));
  const seen: unknown[] = [];
  const asked = collect(resumed, (task) => seen.push(summary(task).stream));
  await eventually(() => seen[0], Boolean);
  await first.kill();
  const second = await fleet.spawnAgent('second', { can });
  const { state, says } = summary(await asked);
  expect([seen[0], state, says]).toEqual([['lost'], 'INPUT_REQUIRED', 'Who are you?']);
  expect(seen.at(-1)).not.toEqual(['lost']);

  // The answer is stored while no agent runs.
  await second.kill();
  await send(after, 'Ann', { taskId: id, messageId: 'm2' }, { returnImmediately: true });
  await fleet.spawnAgent('third', { can });
  const task = await collect(after.sendMessageStream(say('Ann', { taskId: id, messageId: 'm2' })));
  expect(summary(task)).toEqual({ state: 'COMPLETED', stream: ['Hello'], result: ['hang Ann'] });
  const { tasks } = await after.listTasks(ListTasksRequest.fromJSON({ historyLength: 10 }));
  const histories = tasks.map(({ history }) => history.flatMap(({ parts }) => valuesOf(parts)));
  expect(histories).toEqual([['hang', 'Who are you?', 'Ann']]);
});

it('withdraws the text when Redis loses a part of it, and keeps the card after the agent has stopped', async () => {
  const gate = new EventEmitter();
  const tell = capability('tell', { expose: ['a2a'] }).handle(async (_, { emit }) => {
    const lost = once(gate, 'lost');
    await emit('first');
    await lost;
    await emit('rest');
    return 'done';
  });
  const teller = await fleet.join('teller', tell);
  const client = await clientOf(survivor.api.url, 'tell');
  const task = await collect(client.sendMessageStream(say('a')), async (soFar) => {
    if (summary(soFar).stream === undefined || gate.listenerCount('lost') === 0) return;
    await fleet.redis.del(await fleet.redis.keys(`*:once:#*:chunks:${soFar.id}`));
    gate.emit('lost');
  });
  expect(summary(task)).toEqual({ state: 'COMPLETED', stream: [''], result: ['done'] });
  await teller.stop();
  expect((await findExposed((await fleet.connect('late')).instance, 'a2a', 'tell')).name).toBe('tell');
});

it('answers with 503, and names no server, while Redis is unreachable', async () => {
  const proxy = await TcpProxy.start(String(fleet.settings.REDIS_URL));
  const client = await fleet.connect('cut', { REDIS_URL: proxy.url });
  const http = await serving(client);
  try {
    proxy.refuse(true);
    proxy.cut();
    const body = { jsonrpc: '2.0', id: 1, method: 'GetTask', params: { id: 'a' } };
    const responses = await Promise.all([
      http.ask('POST /a2a/interview', { body, headers: { 'a2a-version': '1.0' } }),
      http.ask('GET /a2a/unknown/.well-known/agent-card.json'),
      http.ask('GET /a2a/interview/tasks/a/artifacts/b'),
    ]);
    for (const response of responses)
      expect(response.body).toMatchObject({ status: 503, detail: expect.stringMatching(/^The agent is unavailable/) });
  } finally {
    proxy.refuse(false);
    await http.stop();
    await client.close();
    await proxy.stop();
  }
});

it('serves the example of docs/integrations/a2a.md', async () => {
  const child = spawn(process.execPath, ['bin/muster.cjs', 'agent', 'run', 'examples/a2a.mjs'], {
    cwd: resolve(__dirname, '../..'),
    env: { ...process.env, ...environmentOf(fleet) },
    stdio: 'ignore',
  });
  const exited = once(child, 'exit');
  try {
    const client = await clientOf(survivor.api.url, 'plan-trip');
    const asked = await send(client, 'Oslo');
    expect(summary(asked)).toEqual({ state: 'INPUT_REQUIRED', says: 'How many nights in Oslo?' });
    expect(summary(await send(client, '2', { taskId: asked.id })).result).toEqual([{ city: 'Oslo', nights: 2 }]);
  } finally {
    child.kill();
    await exited;
  }
});
