// `muster mcp` on real servers, with the official client over stdio and HTTP.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { eventually } from '../../support/eventually.js';
import { root } from '../../support/muster-program.js';
import { type World, world } from '../../support/world.js';
import { environmentOf } from '../cli/terminal.js';
import { callerOver, type ToolCaller } from './clients.js';

// RabbitMQ and process startup may be slow on a busy machine.
jest.setTimeout(180_000);

const PROGRAM = `${root}/bin/mcp-agent-swarm.cjs`;

let w: World;
beforeEach(async () => {
  w = await world();
  await w.manager();
});
afterEach(() => w.close());

const environment = (agent: string): Record<string, string> => {
  const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = environmentOf(w) as Record<string, string>;
  return {
    PATH: process.env.PATH!,
    AMQP_URL: AMQP_URL!,
    REDIS_URL: REDIS_URL!,
    MUSTER_PREFIX: MUSTER_PREFIX!,
    AGENT_ID: agent,
  };
};

/** A claim returns after a while even if no task arrived. */
async function claimed(caller: ToolCaller): Promise<{ task_id: string; token: number; parameters: unknown }> {
  for (;;) {
    const answer = await caller.call('swarm.claim_task', { capabilities: ['review'] });
    if (answer.task_id !== undefined) return answer;
  }
}

it.each(['2025', '2026'] as const)('over stdio, a client of %s joins the fleet', async (revision) => {
  const transport = new StdioClientTransport({ command: process.execPath, args: [PROGRAM], env: environment('ann') });
  const ann = await callerOver(transport, revision);
  await w.client.sessions.start('slow', { topic: 'Slow checkout' });
  await ann.call('swarm.join_session', { session_id: 'slow', focus: 'errors' });
  expect(await w.client.sessions.at('slow').claim('errors')).toBe(false);
  const found = { session_id: 'slow', category: 'observation', content: '502', confidence: 0.9, answers: 'errors' };
  await ann.call('swarm.post_finding', found);
  expect((await w.client.sessions.at('slow').findings()).findings).toMatchObject([{ by: 'ann', content: '502' }]);

  const { id } = await w.client.submit('review', { pr: 42 });
  const { task_id, token, parameters } = await claimed(ann);
  expect([task_id, parameters]).toEqual([id, { pr: 42 }]);
  await ann.call('swarm.complete_task', { task_id, token, output: 'fine' });
  expect(await w.client.result(id)).toBe('fine');
  expect((await w.client.task(id))?.agent).toMatch(/^http:ann-/);

  // Its tasks become ready for other agents as soon as its client disconnects.
  await w.client.submit('review', { pr: 43 });
  const held = await claimed(ann);
  // Like client.close(), which would kill the program after a few seconds.
  const { _process: program } = transport as unknown as { readonly _process: ChildProcess };
  const ended = once(program, 'exit');
  program.stdin!.end();
  await eventually(
    () => w.client.task(held.task_id),
    (task) => task?.status !== 'running',
  );
  await ended;
  await ann.client.close();
});

describe('over HTTP', () => {
  let child: ChildProcess;
  let url: string;
  beforeEach(async () => {
    child = spawn(process.execPath, [PROGRAM, '--port', '0', '--json'], {
      env: environment('bob'),
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    for await (const line of createInterface({ input: child.stdout! })) {
      url = /"url": "(.*)"/.exec(line)?.[1] ?? '';
      if (url !== '') break;
    }
  });
  afterEach(async () => {
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([0, null]);
  });

  it.each(['2025', '2026'] as const)(
    'a client of %s that rejects dots gets tool names without them',
    async (revision) => {
      const requestInit = { headers: { 'user-agent': 'Cursor/1.7.0 (linux x64)' } };
      const transport = new StreamableHTTPClientTransport(new URL(url), { requestInit });
      const { client } = await callerOver(transport, revision, 'cursor-vscode');
      const { tools } = await client.listTools();
      await client.close();
      expect(tools.map(({ name }) => name)).toContain('swarm_vote');
    },
  );

  it.each(['2025', '2026'] as const)('a client of %s calls tools', async (revision) => {
    const bob = await callerOver(new StreamableHTTPClientTransport(new URL(url)), revision);
    expect((await bob.client.listTools()).tools).toHaveLength(7);
    expect(await bob.call('swarm.join_session', { session_id: 's', topic: 'x' })).toMatchObject({
      participants: ['bob'],
    });
    await bob.client.close();
  });

  it('rejects cross-origin requests', async () => {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/list' });
    const headers = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
    const ask = async (more: Record<string, string>) =>
      (await fetch(url, { method: 'POST', body, headers: { ...headers, ...more } })).status;
    expect(await ask({})).toBe(200);
    expect(await ask({ origin: 'http://localhost:3000' })).toBe(200);
    expect(await ask({ origin: 'https://page.example' })).toBe(403);
  });
});

it('without RabbitMQ, shares sessions with the fleet and explains why it cannot claim tasks', async () => {
  const { AMQP_URL: _, ...env } = environment('ann');
  const ann = await callerOver(new StdioClientTransport({ command: process.execPath, args: [PROGRAM], env }), '2026');
  try {
    await ann.call('swarm.join_session', { session_id: 'slow', topic: 'Slow checkout', focus: 'errors' });
    await ann.call('swarm.post_finding', {
      session_id: 'slow',
      category: 'observation',
      content: '502',
      confidence: 1,
    });
    expect((await w.client.sessions.at('slow').findings()).findings).toMatchObject([{ by: 'ann', content: '502' }]);
    expect(await ann.refused('swarm.claim_task', { capabilities: ['review'] })).toContain('needs RabbitMQ');
  } finally {
    await ann.client.close();
  }
});
