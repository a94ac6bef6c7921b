// The chat of the AI SDK, in versions 6 and 7, never keeps the text of a run that failed. Version 6 is
// installed into a temporary project.
import { fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { agent, type Client, capability, connect, type Offer, workflow } from '../../src/index.js';

const project = mkdtempSync(join(tmpdir(), 'muster-chat-'));
afterAll(() => rmSync(project, { recursive: true, force: true }));

/** False if no registry is reachable. */
function install(): boolean {
  writeFileSync(join(project, 'package.json'), '{"private": true}');
  const words = ['install', '--prefer-offline', '--no-audit', '--no-fund', 'ai@6.0.359'];
  const { status, stderr } = spawnSync('npm', words, { cwd: project, encoding: 'utf8' });
  if (status !== 0 && !/ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ETIMEDOUT|ENETUNREACH/.test(stderr)) throw new Error(stderr);
  return status === 0;
}

const VERSIONS: [number, string][] = [[7, resolve(__dirname, '../..')]];
if (install()) VERSIONS.push([6, project]);

let client: Client;
let server: Server;
let task: string;
let stopAgent: () => Promise<unknown>;
let onShown: (text: string) => void;

beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  onShown = () => undefined;
  server = createServer(async (request, response) => {
    if (request.method === 'POST') task = (await client.submit('chat')).id;
    const { status, headers, body } = await client.streamResponse(task, { format: 'ai-sdk' });
    const stream = Readable.fromWeb(body as never);
    stream.pipe(response.writeHead(status, Object.fromEntries(headers))).once('close', () => stream.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
});
afterEach(async () => {
  server.close();
  server.closeAllConnections();
  await stopAgent();
  await client.close();
});

async function offer(chat: Offer): Promise<void> {
  const running = await agent('writer', chat).start(client);
  stopAgent = () => running.stop();
}

const untilShown = (text: string): Promise<void> =>
  new Promise((done) => {
    onShown = (shown) => shown === text && done();
  });

function chat(folder: string, action: 'send' | 'resume'): Promise<unknown> {
  const api = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/chat`;
  const child = fork(join(__dirname, 'chat.cjs'), [folder, api, action], { execArgv: [] });
  return new Promise((done, reject) => {
    child.on('message', ({ shown, result }: { shown: string; result?: unknown }) =>
      result ? done(result) : onShown(shown),
    );
    child.once('close', (code) => reject(new Error(`The chat ended with ${code}.`)));
  });
}

async function modelCall(emit: (chunk: unknown) => Promise<void>, delta: string): Promise<void> {
  for (const chunk of [{ type: 'start-step' }, { type: 'text-start', id: '0' }, { type: 'text-delta', id: '0', delta }])
    await emit(chunk);
  if (delta === 'wrong') return;
  for (const chunk of [{ type: 'text-end', id: '0' }, { type: 'finish-step' }]) await emit(chunk);
}

describe.each(VERSIONS)('version %d', (version, folder) => {
  const exact = { status: 'ready', texts: ['Hi', 'one two'], parts: ['step-start', 'text', 'step-start', 'text'] };

  it('drops a model call that broke off, and shows the same after a reload', async () => {
    let runs = 0;
    await offer(
      workflow('chat', async (_, flow) => {
        await flow.step('one', () => modelCall(flow.context.emit, 'one '));
        const two = async (): Promise<void> => {
          if (++runs > 1) return modelCall(flow.context.emit, 'two');
          await Promise.all([untilShown('one wrong'), modelCall(flow.context.emit, 'wrong')]);
          throw new Error('cut');
        };
        await flow.step('two', two, { retry: { base_ms: 1, max_attempts: 2 } });
      }),
    );
    // Version 7 removes the text in place.
    expect(await chat(folder, 'send')).toEqual({ ...exact, errors: version === 7 ? 0 : 1 });
    expect(await chat(folder, 'resume')).toEqual({ ...exact, errors: 0 });
  });

  it('drops a whole attempt of several steps', async () => {
    await offer(
      capability('chat', { retry: { base_ms: 1 } }).handle(async (_, { emit, attempt }) => {
        await modelCall(emit, attempt === 1 ? 'bad ' : 'one ');
        if (attempt > 1) return modelCall(emit, 'two').then(() => null);
        await Promise.all([untilShown('bad wrong'), modelCall(emit, 'wrong')]);
        throw new Error('cut');
      }),
    );
    expect(await chat(folder, 'send')).toEqual({ ...exact, errors: 1 });
  });
});
