// The manual's example for local models, against a llama.cpp with a small context (`npm run test:model`).
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../../support/eventually.js';
import { describeUnless } from '../../support/skip.js';
import { LONG_ANSWER, SERVER } from './real-model.js';

jest.setTimeout(300_000);
const command: string[] | undefined = JSON.parse(process.env.MUSTER_TEST_MODEL_COMMAND ?? 'null') ?? undefined;
const EXAMPLE = path.resolve(__dirname, '../../../examples/local-model.mjs');
const TOO_LONG = `My lamp is broken. ${'It flickers. '.repeat(100)}`;

it('the manual quotes the example verbatim', () => {
  const page = readFileSync(path.resolve(__dirname, '../../../docs/guides/models.md'), 'utf8');
  expect(page).toContain(readFileSync(EXAMPLE, 'utf8'));
});

describeUnless(!command && 'only in npm run test:model, with its own server')('the example for local models', () => {
  let server: ChildProcess;
  let log = '';
  let url = 'http://127.0.0.1:0/v1';

  const logged = (pattern: RegExp) =>
    eventually(async () => pattern.exec(log) ?? undefined, Boolean, { withinMs: 120_000 });
  async function start(): Promise<void> {
    const args = [...command!.slice(1), '--ctx-size', '256', '--port', new URL(url).port];
    log = '';
    server = spawn(command![0]!, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    server.stderr!.on('data', (text) => {
      log += text;
    });
    url = `${(await logged(/server is listening on (\S+)\s/))![1]}/v1`;
  }
  async function kill(): Promise<void> {
    server.kill('SIGKILL');
    await once(server, 'close');
  }
  function example(...args: string[]) {
    const env = { PATH: process.env.PATH, MUSTER_LOG_LEVEL: 'warn', MUSTER_METRICS_PORT: '0' };
    return promisify(execFile)(process.execPath, [EXAMPLE, ...args], { env });
  }
  beforeAll(start);
  afterAll(kill);

  it('charges the reported tokens at no cost', async () => {
    const { stdout, stderr } = await example('Say hello.', url);
    expect(stdout).toMatch(/tokens: [1-9]\d+/);
    expect(stdout).not.toMatch(/usd: (?!0\b(?!\.))/);
    expect(stderr).not.toContain('estimated');
  });

  it('explains a prompt that exceeds the context', async () => {
    const { stdout } = await example(TOO_LONG, url);
    expect(stdout).toContain(`(HTTP 400 from ${url}/chat/completions), after 1 try`);
    expect(stdout).toContain('context size');
  });

  it('falls back to a larger context', async () => {
    const { stdout, stderr } = await example(TOO_LONG, url, SERVER.baseURL!);
    expect(stderr).toContain(`HTTP 400 from ${url}`);
    expect(stdout).toMatch(/tokens: [4-9]\d\d/);
  });

  it('recognizes an answer that fills the context', async () => {
    const { stderr } = await example(`${'It flickers. '.repeat(51)}${LONG_ANSWER}`, url).catch((failed) => failed);
    expect(stderr).toContain('its context was full');
  });

  it('completes after the server is killed during a call, and restarts', async () => {
    log = '';
    const ended = example(LONG_ANSWER, url);
    await logged(/processing task/);
    await kill();
    await start();
    const { stdout, stderr } = await ended;
    expect(stderr).toContain("A try of model 'local' failed");
    expect(stdout).not.toContain('The call to model');
    expect(log).toContain('processing task');
  });
});
