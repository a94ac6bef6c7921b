// The shell script that docs/integrations/http-agents.md quotes works as an agent with only curl.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { describeUnless } from '../support/skip.js';
import { type Settings, type World, world } from '../support/world.js';

const root = path.resolve(__dirname, '../..');
const FILE = path.join(root, 'examples/http/agent.sh');
const hasCurl = spawnSync('curl', ['--version'], { stdio: 'ignore' }).status === 0;
if (!hasCurl) process.stderr.write('\nSKIPPED: the agent in shell was not tried, curl is not installed\n\n');

it('is quoted verbatim in docs/integrations/http-agents.md', () => {
  const page = readFileSync(path.join(root, 'docs/integrations/http-agents.md'), 'utf8');
  expect(page).toContain(`<!-- file: examples/http/agent.sh -->\n\`\`\`sh\n${readFileSync(FILE, 'utf8')}\`\`\`\n`);
});

describeUnless(!hasCurl && 'curl is not installed')('a shell script with curl', () => {
  jest.setTimeout(180_000);
  let w: World;
  const running: ChildProcess[] = [];
  async function open(settings: Settings = {}): Promise<void> {
    w = await world({ settings });
    await w.manager();
  }
  afterEach(async () => {
    await Promise.all(running.splice(0).map(ended));
    await w.close();
  });

  function ended(child: ChildProcess): Promise<void> {
    if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
    return new Promise((resolve) => {
      child.once('exit', () => resolve());
      child.kill('SIGTERM');
    });
  }

  function start(id: string, url: string): ChildProcess {
    const env = { ...process.env, API_URL: url, WAIT_SECONDS: '1' };
    const child = spawn('sh', [FILE, id, 'count'], { env, stdio: 'ignore' });
    running.push(child);
    return child;
  }

  it('works as an agent, and shuts down gracefully', async () => {
    await open();
    const http = await serving(w.client);
    try {
      const child = start('curly', http.api.url);
      const found = await eventually(
        () => w.client.agents({ capabilities: ['count'] }),
        (agents) => agents.length > 0,
        { withinMs: 60_000 },
      );
      expect(found[0]!.agent).toMatchObject({ agent_id: 'curly', kind: 'http' });
      const tasks = await Promise.all([1, 2, 3].map((n) => w.client.submit('count', { n })));
      const results = await Promise.all(tasks.map((task) => w.client.result(task) as Promise<{ bytes: number }>));
      for (const { bytes } of results) expect(bytes).toBeGreaterThan(50);
      await ended(child);
      expect(child.exitCode).toBe(0);
      await w.until('agent.left', { agent: 'curly', reason: 'stopped' });
    } finally {
      await http.stop();
    }
  });

  it('survives a restart of its API, and registers again after it was declared lost', async () => {
    await open({ MUSTER_HEARTBEAT_MS: 2000 });
    const first = await serving(w.client);
    const port = Number(new URL(first.api.url).port);
    start('curly', first.api.url);
    expect(await w.client.result(await w.client.submit('count', {}))).toMatchObject({});
    await first.stop();
    await w.until('agent.stale', { agent: 'curly' }, 60_000);
    const second = await serving(w.client, { port });
    try {
      const task = await w.client.submit('count', {});
      expect(await w.client.result(task)).toMatchObject({ bytes: expect.any(Number) });
    } finally {
      await second.stop();
    }
  });
});
