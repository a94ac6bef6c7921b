// `npm start` with the real program from dist/, observed through its output and `ps`.
import { existsSync, readdirSync } from 'node:fs';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { settingsPath } from '../../src/base/process/settings-file.js';
import { descendants, ended } from '../interfaces/local/processes.js';
import { Foreign } from '../protocol/foreign.js';
import { aRepositoryWithPackages, contentsOf } from '../samples/reference/support.js';
import { eventually } from '../support/eventually.js';
import { aFolder, anAgent, GONE, type Program, printed, root, run, settingsOf } from '../support/muster-program.js';
import { IS_FULL_RUN } from '../support/seeds.js';
import { itUnless } from '../support/skip.js';

const inFullRun = itUnless(IS_FULL_RUN ? undefined : 'only in npm run test:full');

function answersAt(url: string): Promise<boolean> {
  return new Promise((done) => {
    const socket = connectSocket(Number(new URL(url).port), '127.0.0.1');
    socket.once('connect', () => done(true)).once('error', () => done(false));
    socket.once('close', () => undefined).setTimeout(2000, () => done(false));
    socket.once('connect', () => socket.destroy());
  });
}

/** A separate temporary directory, since other test files run demos too. */
const TMPDIR = aFolder();
const temporary = (): string[] => readdirSync(TMPDIR).filter((name) => name.startsWith('muster-demo-'));
const program = (folder: string, ...words: string[]): Program =>
  run(folder, [join(root, 'bin/muster.cjs'), ...words], { TMPDIR });

/** The shared servers, for tests that need no private ones. */
let foreign: Foreign;
beforeAll(async () => {
  foreign = await Foreign.open();
});
afterAll(() => foreign.close());

function demo(...words: string[]): Program {
  const { MUSTER_LOG_LEVEL: _, ...settings } = foreign.settings;
  return run(aFolder(), [join(root, 'bin/muster.cjs'), 'demo', ...words], settings);
}

const PATIENCE = { withinMs: 200_000 };

describe('muster demo', () => {
  it('deploys a change, reports the outcome, runs until Ctrl-C, and leaves only its output', async () => {
    const folder = aFolder();
    const running = program(folder, 'demo', '--json');
    await eventually(running.out, (text) => text.endsWith('}\n') || running.process.exitCode !== null, PATIENCE);
    const document = JSON.parse(running.out());
    expect(document).toMatchObject({
      status: 'completed',
      result: { status: 'deployed' },
      tasks: {
        review: { result: { verdict: 'approve' } },
        tests: { result: { status: 'passed', tests: { total: 4, passed: 4 } } },
        deploy: { result: { served: 'dist', url: expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+\/$/) } },
      },
    });
    const names = document.files.map((file: string) => file.slice(document.outputs.length + 1).split('/')[0]);
    expect([...new Set(names)]).toEqual(['code-review', 'deploy-site', 'run-tests']);
    expect(document.files.filter((file: string) => !existsSync(file))).toEqual([]);
    expect(running.err()).toMatch(/✓ deploy +infrastructure +[\d.]+ m?s/);
    const { metrics } = settingsOf(folder);
    // The agent that worked last briefly counts as busy.
    await eventually(
      async () => (await fetch(`${metrics}`)).text(),
      (text) => text.includes('agent_registry_size{status="active"} 6'),
    );
    const processes = descendants(running.process.pid);
    // Six agents, a manager, two guards, and the servers.
    expect(processes.length).toBeGreaterThanOrEqual(8);
    // The terminal sends it, and so does npm.
    running.process.kill('SIGINT');
    running.process.kill('SIGINT');
    expect(await running.ended).toBe(0);
    await ended(processes);
    expect(existsSync(settingsPath(folder))).toBe(false);
    expect(temporary()).toEqual([]);
    expect(await answersAt(document.tasks.deploy.result.url)).toBe(false);
  }, 300_000);

  inFullRun(
    "explains why a user's change is not deployed and how to investigate, exits 1, and leaves the repository unchanged",
    async () => {
      const repo = await aRepositoryWithPackages("console.log('it rains'); process.exit(3)");
      const before = await contentsOf(repo);
      const running = demo('--repo', repo);
      await printed(running, 'Ctrl-C stops everything.');
      expect(running.out()).toContain('Not deployed, since the tests did not pass.');
      expect(running.out()).toContain('it rains');
      expect(running.out()).toContain(`npx muster workflow steps ${/^run (\S+)/m.exec(running.out())![1]}`);
      running.process.kill('SIGINT');
      expect(await running.ended).toBe(1);
      expect(await contentsOf(repo)).toEqual(before);
    },
    300_000,
  );

  inFullRun(
    'leaves nothing behind when killed mid-run, not even a hung agent',
    async () => {
      const folder = aFolder();
      const running = program(folder, 'demo');
      await printed(running, 'Workflow ');
      const processes = descendants(running.process.pid);
      const settings = settingsOf(folder);
      process.kill(anAgent(processes).pid, 'SIGSTOP');
      running.process.kill('SIGKILL');
      await ended(processes);
      expect(
        await Promise.all([settings.AMQP_URL, settings.REDIS_URL, settings.metrics].map((url) => answersAt(`${url}`))),
      ).toEqual([false, false, false]);
      await eventually(temporary, (left) => left.length === 0, GONE);
    },
    300_000,
  );
});
