// A tool loop whose agent is killed after each step, with version 7 of the AI SDK, and in a project that has installed
// version 6 and the OpenAI Agents SDK.
import { type ChildProcess, execFile, fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { applyEntries, type StreamEntry } from 'muster';
import { eventually, WITHIN_MS } from '../../support/eventually.js';
import { type ModelServer, modelServer } from '../../support/model-server.js';
import { describeUnless } from '../../support/skip.js';
import { type World, world } from '../../support/world.js';

// Each test starts seven processes.
jest.setTimeout(240_000);

const root = resolve(__dirname, '../../..');
const project = mkdtempSync(join(tmpdir(), 'muster-ai-'));
afterAll(() => rmSync(project, { recursive: true, force: true }));

const PACKAGES = [
  'ai@6.0.359',
  '@ai-sdk/openai@3.0.151',
  '@openai/agents@0.20.0',
  '@openai/agents-extensions@0.18.0',
  'zod@4.7.4',
];

/** Returns false if no registry is reachable. Other failures are thrown. */
function install(): boolean {
  writeFileSync(join(project, 'package.json'), '{"private": true, "type": "module"}');
  const words = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts', ...PACKAGES];
  const { status, stderr } = spawnSync('npm', words, { cwd: project, encoding: 'utf8' });
  if (status !== 0 && /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ETIMEDOUT|ENETUNREACH/.test(stderr)) return false;
  if (status !== 0) throw new Error(stderr);
  symlinkSync(root, join(project, 'node_modules/muster'));
  for (const file of ['test/integrations/ai/loop-agent.mjs', 'test/types/ai.ts', 'examples'])
    cpSync(join(root, file), join(project, file), { recursive: true });
  return true;
}

const isInstalled = install();

let w: World;
let server: ModelServer;
let child: ChildProcess | undefined;

function testKilled(folder: string, how: string): void {
  const streams = how === 'streamText' || how === 'ai.stream';
  describe(how, () => {
    beforeEach(async () => {
      w = await world();
      await w.manager();
      server = await modelServer(({ toolResults }) => {
        const name = ['search', 'refund'][toolResults.length];
        // The Agents SDK refuses a repeated id.
        const id = how === '@openai/agents' ? undefined : 'call_0';
        return name === undefined ? toolResults.join(', ') : { toolCalls: [{ name, input: {}, id }] };
      });
    });
    afterEach(async () => {
      if (child?.kill('SIGKILL')) await once(child, 'exit');
      await w.close();
      await server.stop();
    });

    it('makes no call twice when the agent is killed after each step', async () => {
      const toolLog = join(mkdtempSync(join(project, 'log-')), 'tools');
      const given = JSON.stringify({ settings: w.settings, baseURL: server.url, toolLog, how });
      const start = (): ChildProcess =>
        fork(join(folder, 'test/integrations/ai/loop-agent.mjs'), [given], { execArgv: [] });
      const task = await w.client.submit('support', {});
      const steps = [
        'model 1',
        'tool search 1/1',
        'model 1.2',
        ...(streams ? ['ask', 'approve', 'answer'] : ['approve']).map((kind) => `${kind} refund 1.2/1`),
        'tool refund 1.2/1',
        'model 1.3',
      ];
      for (const [i, step] of steps.entries()) {
        child = start();
        const exited = once(child, 'exit', { signal: AbortSignal.timeout(WITHIN_MS) });
        if (step.startsWith('approve')) {
          const isSuspended = async () => (await w.client.task(task.id))?.status === 'suspended';
          await eventually(isSuspended, Boolean);
          await w.client.approve(task);
        }
        expect(await exited).toEqual([null, 'SIGKILL']);
        expect((await w.client.workflows.steps(task)).map(({ name }) => name)).toEqual(steps.slice(0, i + 1));
      }
      child = start();
      expect(await w.client.result(task)).toBe('search done, refund done');
      expect(server.calls).toHaveLength(3);
      expect(readFileSync(toolLog, 'utf8')).toBe('search\nrefund\n');

      const entries: StreamEntry[] = [];
      for await (const entry of w.client.stream(task)) entries.push(entry);
      const streamed = applyEntries(entries).flatMap(({ data }) => Object(data).delta ?? Object(data).output ?? []);
      expect(streamed.join('')).toBe(streams ? 'search donerefund donesearch done, refund done' : '');
    });
  });
}

describe('version 7 of the AI SDK', () => {
  for (const how of ['generateText', 'ai.stream']) testKilled(root, how);

  it('fails a task whose loop has ended for toolApproval', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, ['test/integrations/ai/tool-approval.mjs'], {
      cwd: root,
    });
    const outcomes = ['user-approval NOT_SUPPORTED 0', 'denied completed 0', 'approved completed 1'];
    expect(stdout.trim().split('\n')).toEqual([...outcomes, ...outcomes]);
  });
});

describeUnless(!isInstalled && 'no package registry is reachable')('version 6 of the AI SDK', () => {
  for (const how of ['generateText', 'streamText', '@openai/agents']) testKilled(project, how);

  const run = async (...words: string[]): Promise<string> => {
    const { AMQP_URL: _, REDIS_URL: __, ...rest } = process.env;
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = w.settings as NodeJS.ProcessEnv;
    const env = { ...rest, AMQP_URL, REDIS_URL, MUSTER_PREFIX, MUSTER_LOG_LEVEL: 'silent' };
    return (await promisify(execFile)(process.execPath, words, { cwd: project, env })).stdout;
  };

  it.each(['ai-sdk', 'openai-agents'])('runs the example %s as documented', async (name) => {
    w = await world();
    try {
      await w.manager();
      const page = readFileSync(join(root, 'docs/integrations/ai-sdk.md'), 'utf8');
      const [file, output] = [...page.matchAll(/<!-- (?:file|output): .* -->\n```.*\n([\s\S]*?)```/g)].filter(
        ([block]) => block.includes(`examples/${name}.mjs -->`),
      );
      expect(file![1]).toBe(readFileSync(join(root, `examples/${name}.mjs`), 'utf8'));
      expect(await run(`examples/${name}.mjs`)).toBe(output![1]);
    } finally {
      await w.close();
    }
  });

  it('accepts the types of durable models and tools', () => {
    const tsc = join(root, 'node_modules/typescript/bin/tsc');
    const words = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', 'test/types/ai.ts'];
    expect(spawnSync(process.execPath, [tsc, ...words], { cwd: project, encoding: 'utf8' })).toMatchObject({
      stdout: '',
      status: 0,
    });
  });
});
