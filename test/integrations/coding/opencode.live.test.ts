// codingAgent() with OpenCode and a scripted model on loopback (`npm run test:opencode`).
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { type CodingAgentOptions, codingAgent } from 'muster/coding';
import { agent, type Client, connect, type RunningAgent } from '../../../src/index.js';
import { aDirectory, aRepository } from '../../samples/reference/support.js';
import { eventually } from '../../support/eventually.js';
import { describeUnless } from '../../support/skip.js';
import { aQuestion, chunksOf, filesOf, isRunning, textOf } from './support.js';

const { MUSTER_TEST_OPENCODE: program } = process.env;

type Message = { role: string; content: unknown };
/** A shell command to run, or the answer. */
type Reply = { command: string } | { text: string };

let client: Client;
let coder: RunningAgent;
let server: Server;

/** Each request uses 1,000 and 100 tokens, which cost 0.02 USD. */
async function modelServer(reply: (conversation: string, last: Message) => Reply): Promise<string> {
  let calls = 0;
  server = createServer(async (request, response) => {
    if (!request.url!.endsWith('/chat/completions')) return void response.writeHead(404).end();
    const { messages, tools } = (await json(request)) as { messages: Message[]; tools?: unknown };
    const said = tools === undefined ? { text: 'A title' } : reply(JSON.stringify(messages.slice(1)), messages.at(-1)!);
    const call = { name: 'bash', arguments: JSON.stringify({ ...said, description: 'A step' }) };
    const tool_calls = [{ index: 0, id: `call_${++calls}`, type: 'function', function: call }];
    const [delta, finish_reason] = 'text' in said ? [{ content: said.text }, 'stop'] : [{ tool_calls }, 'tool_calls'];
    const usage = { prompt_tokens: 1000, completion_tokens: 100, total_tokens: 1100 };
    const events = [{ choices: [{ index: 0, delta }] }, { choices: [{ index: 0, delta: {}, finish_reason }], usage }];
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    response.end(`${events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('')}data: [DONE]\n\n`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function start(reply: Parameters<typeof modelServer>[0], bash: string, options: Partial<CodingAgentOptions>) {
  const url = await modelServer(reply);
  const models = { m: { cost: { input: 10, output: 100 }, limit: { context: 100_000, output: 4000 } } };
  const config = {
    share: 'disabled',
    enabled_providers: ['local'],
    model: 'local/m',
    permission: { bash },
    provider: { local: { npm: '@ai-sdk/openai-compatible', options: { baseURL: `${url}/v1` }, models } },
  };
  const disabled = ['AUTOUPDATE', 'MODELS_FETCH', 'DEFAULT_PLUGINS', 'LSP_DOWNLOAD', 'PROJECT_CONFIG'];
  const env = {
    ...Object.fromEntries(disabled.map((name) => [`OPENCODE_DISABLE_${name}`, '1'])),
    OPENCODE_CONFIG_CONTENT: JSON.stringify(config),
    // It would install a package for plugins.
    npm_config_registry: url,
  };
  const session = { paths: ['.local/share/opencode'], cost: 'per-session' } as const;
  const implement = codingAgent('implement', { command: [program!, 'acp'], env, session, ...options });
  client = await connect({
    memory: true,
    settings: { MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory(), MUSTER_LOG_LEVEL: 'silent' },
  });
  coder = await agent('coder', implement).start(client);
  return client.submit(implement, { repo: await aRepository({ 'a.txt': 'a\n' }), request: 'Add b' });
}

describeUnless(!program && 'only in npm run test:opencode')('OpenCode', () => {
  afterEach(async () => {
    await coder.stop();
    await client.close();
    server.close().closeAllConnections();
  });

  it('commits after an approval, resumes its session after a suspension, and is charged once', async () => {
    const conversations: string[] = [];
    const reply = (conversation: string, last: Message): Reply => {
      conversations.push(conversation);
      const name = conversation.includes('Now add c') ? 'c' : 'b';
      return last.role === 'tool' ? { text: `Added ${name}.` } : { command: `echo ${name} > ${name}.txt` };
    };
    const task = await start(reply, 'ask', {
      approve: ['execute'],
      async next({ turns }, flow) {
        if (turns > 1) return undefined;
        await flow.sleep('suspend', 2000);
        return 'Now add c';
      },
    });
    for (const command of ['echo b > b.txt', 'echo c > c.txt']) {
      await aQuestion(client, command);
      await client.approve(task);
    }
    const change = await client.result(task);
    expect(await filesOf(change)).toEqual({ 'a.txt': 'a\n', 'b.txt': 'b\n', 'c.txt': 'c\n' });
    expect(change).toMatchObject({ turns: 2, summary: 'Added c.', usage: { usd: 0.02 * conversations.length } });
    expect(conversations.at(-1)).toMatch(/"assistant","content":"Added b\."/);
    expect(textOf(await chunksOf(client, task.id))).toBe('Added b.Added c.');
  });

  it('makes a call that is approved after its process has ended', async () => {
    const reply = (_: string, last: Message) => (last.role === 'tool' ? { text: 'Done.' } : { command: 'echo b >> b' });
    const task = await start(reply, 'ask', { holdMs: 0 });
    await eventually(
      () => client.task(task),
      (found) => found?.status === 'suspended',
    );
    await client.approve(task);
    expect(await filesOf(await client.result(task))).toEqual({ 'a.txt': 'a\n', b: 'b\n' });
  });

  it('is stopped if it does not ask', async () => {
    const task = await start(() => ({ command: 'true' }), 'allow', { approve: ['execute'] });
    expect((await client.outcome(task)).error).toMatchObject({ code: 'APPROVAL_SKIPPED' });
  });

  it('leaves no command running when its task is cancelled', async () => {
    const seconds = `600.${process.pid}`;
    const isSleep = (pid: number) => isRunning(pid) && readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(seconds);
    const sleeping = async () => readdirSync('/proc').map(Number).filter(isSleep).length;
    const task = await start(() => ({ command: `sleep ${seconds}` }), 'allow', {});
    await eventually(sleeping, (count) => count > 0);
    await client.cancel(task);
    await eventually(sleeping, (count) => count === 0);
  });
});
