// Runs the demo of docs/samples/agents.md and the top of docs/reference/cli.md in a real shell, in a git repository
// where `muster up --agents` is running. A line that is in neither list below fails the test, so each new command needs
// an expected outcome.
import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { connect } from '../../src/index.js';
import { git } from '../../src/integrations/repositories/repository.js';
import { aRepository, never } from '../samples/reference/support.js';
import { eventually } from '../support/eventually.js';
import { aFolder, printed, root, settingsOf } from '../support/muster-program.js';

const page = (file: string): string => readFileSync(join(root, file), 'utf8');
const block = (text: string, language: string): string =>
  new RegExp(`\`\`\`${language}\\n([\\s\\S]*?)\`\`\``).exec(text)![1]!;
const linesOf = (text: string): string[] => text.trimEnd().split('\n');
/** Below a heading. */
const section = (text: string, heading: string): string => text.split(`\n## ${heading}\n`)[1]!;

const demo = page('docs/samples/agents.md');
const commands = linesOf(block(section(demo, 'The command line'), 'sh'));
const failing = linesOf(block(section(demo, 'When something fails'), 'sh'));
const cli = page('docs/reference/cli.md');
const first = linesOf(block(cli, 'sh'));
const typed = (lines: readonly string[], words: string): string => {
  const found = lines.filter((line) => line.includes(words));
  if (found.length !== 1) throw new Error(`'${words}' stands in ${found.length} lines`);
  return found[0]!;
};

/** A shell in which `npx muster` and `muster` run the program from dist/. */
const bin = aFolder();
for (const [name, words] of [
  ['muster', '"$@"'],
  // npx finds the program by its first argument.
  ['npx', '"${@:2}"'],
]) {
  writeFileSync(join(bin, name!), `#!/bin/bash\nexec "${process.execPath}" "${root}/bin/muster.cjs" ${words}\n`);
  chmodSync(join(bin, name!), 0o755);
}

interface Shell {
  readonly child: ChildProcess;
  readonly out: () => string;
  readonly err: () => string;
  readonly ended: Promise<number | null>;
}
const shells: Shell[] = [];
const closing: (() => Promise<unknown>)[] = [];
afterAll(async () => {
  for (const close of closing) await close();
  for (const { child, ended } of shells) {
    // Signal the whole process group, since a shell does not forward signals.
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGINT');
    await ended;
  }
}, 60_000);

function shell(cwd: string, text: string): Shell {
  const { AMQP_URL: _, REDIS_URL: __, MUSTER_PREFIX: ___, ...rest } = process.env;
  const env = { ...rest, PATH: `${bin}${delimiter}${process.env.PATH}` };
  const child = spawn('bash', ['-c', text], { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  let [out, err] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    out += chunk;
  });
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    err += chunk;
  });
  const ended = new Promise<number | null>((done) => child.once('close', done));
  const made = { child, out: () => out, err: () => err, ended };
  shells.push(made);
  return made;
}

/** Runs a line to completion, and returns its output. */
async function said(cwd: string, text: string, codes: readonly number[] = [0]): Promise<string> {
  const { ended, out, err } = shell(cwd, text);
  const code = await ended;
  if (!codes.includes(code ?? -1)) throw new Error(`'${text}' ended with ${code}: ${out()}${err()}`);
  return out();
}

it('covers every documented command', () => {
  const tried = [
    'up --agents',
    'submit code-review',
    'status',
    'task list',
    'task why ID',
    'agent list',
    'events',
    'doctor',
    'audit',
  ];
  expect(commands).toEqual(tried.map((words) => typed(commands, `npx muster ${words}`)));
  expect(failing).toEqual(['dlq groups', 'dlq replay', 'breaker list'].map((words) => typed(failing, words)));
  expect(first).toEqual(
    ['submit code-review', 'task why', 'run release', 'events'].map((words) => typed(first, words)),
  );
});

it('behaves as docs/samples/agents.md and docs/reference/cli.md describe', async () => {
  const repo = await aRepository({
    'index.js': '/** One. */\nexports.one = 1;\n',
    'package.json': '{"name":"site","scripts":{"test":"node index.js"}}\n',
    '.gitignore': '.muster/\nlater/\n',
  });
  writeFileSync(join(repo, 'index.js'), '/** One. */\nexports.one = 1;\n/** Two. */\nexports.two = 2;\n');
  await git(repo, ['add', '.'], never);
  await git(repo, ['-c', 'user.name=x', '-c', 'user.email=x@x', 'commit', '--quiet', '-m', 'Two'], never);

  const up = shell(repo, typed(commands, 'up --agents'));
  await printed({ process: up.child, ...up } as unknown as Parameters<typeof printed>[0], 'Ctrl-C stops everything');

  // Steps that are not documented commands run in this process, since each CLI start takes seconds on a busy machine.
  const { AMQP_URL = '', REDIS_URL = '', MUSTER_PREFIX = '' } = settingsOf(repo);
  const client = await connect({ settings: { AMQP_URL, REDIS_URL, MUSTER_PREFIX, MUSTER_LOG_LEVEL: 'silent' } });
  closing.push(() => client.close());

  // A listener receives only later events.
  const events = shell(repo, typed(commands, "events 'task.*'"));
  const dead = shell(repo, `notify() { echo "told $1"; }\n${typed(first, "events 'task.dead'")}`);
  const later = join(repo, 'later');
  const review = JSON.parse(await said(repo, typed(commands, 'submit code-review')));
  expect(review).toMatchObject({ changed: { files: 1, added: 2 } });
  const [task] = await client.tasks({ capability: 'code-review' });
  const look = (words: string): string => typed(commands, words).replace('why ID', `why ${task!.id}`);
  const [status, list, why, agents, doctor] = await Promise.all([
    said(repo, look('status')),
    said(repo, look('task list')),
    said(repo, look('task why ID')),
    said(repo, look('agent list')),
    // Warnings are acceptable.
    said(repo, look('doctor'), [0, 1]),
    said(repo, look('audit')),
    said(repo, typed(failing, 'breaker list')),
  ]);
  expect(status).toContain('agents online');
  expect(list).toContain(task!.id);
  expect(why).toMatch(/completed/i);
  for (const id of ['feature-dev', 'code-review', 'infrastructure', 'cicd', 'documentation'])
    expect(agents).toContain(id);
  expect(doctor).toContain('RabbitMQ');

  // This task dies because the repository does not exist yet. It exists by the time of the replay.
  await eventually(
    async () => {
      await client.outcome(await client.submit('write-docs', { repo: later, head: 'HEAD' }));
      return { events: events.out(), dead: dead.out() };
    },
    (heard) => heard.dead.includes('told {') && heard.events.includes('task.submitted'),
    { withinMs: 60_000 },
  );
  await eventually(
    () => said(repo, typed(failing, 'dlq groups')),
    (text) => text.includes('write-docs'),
    { withinMs: 60_000 },
  );
  await git(repo, ['clone', '--quiet', repo, later], never);
  await said(repo, typed(failing, 'dlq replay'));

  const both = `${typed(first, 'submit code-review')}\n${typed(first, 'task why')}`;
  expect(await said(repo, both)).toMatch(/^\S.*\.$/m);

  mkdirSync(join(repo, '.muster'), { recursive: true });
  const release = block(cli, 'yaml').replaceAll('/srv/site', repo);
  writeFileSync(join(repo, 'release.yaml'), release);
  const run = shell(repo, typed(first, 'run release.yaml'));
  const held = await eventually(
    async () => (await client.tasks()).find(({ id, status }) => id.endsWith('.sign-off') && status === 'blocked'),
    (found) => found !== undefined,
    { withinMs: 180_000 },
  );
  await said(repo, `muster task approve ${held!.id}`);
  expect([await run.ended, run.err()]).toEqual([0, expect.any(String)]);
  expect(run.out()).toMatch(/released\n$/);

  process.kill(-events.child.pid!, 'SIGINT');
  await events.ended;
  process.kill(-up.child.pid!, 'SIGINT');
  expect(await up.ended).toBe(0);
}, 480_000);
