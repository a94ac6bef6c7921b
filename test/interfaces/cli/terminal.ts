// Runs the CLI in a test's private environment and captures stdout and stderr. start() spawns a process per command.
// muster() and json() reuse a preloaded process, which is ten times faster.
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { World } from '../../support/world.js';
import type { Answer, Order } from './warm-program.js';

const ROOT = resolve(__dirname, '../../..');

/** A folder without .muster above it: settings come from the environment alone. */
export const FOLDER = mkdtempSync(join(tmpdir(), 'muster-cli-'));

export interface Printed {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}
export interface Started {
  readonly child: ChildProcess;
  /** What stdout and stderr hold so far. */
  out(): string;
  err(): string;
  readonly ended: Promise<Printed>;
}
export type Environment = Readonly<Record<string, string | undefined>>;

/** An environment that makes stderr look like a terminal, so that progress is shown. */
export const SHOWN = { NODE_OPTIONS: `--require ${JSON.stringify(join(__dirname, 'shown.cjs'))}` };

export function environmentOf(world: World): Environment {
  return Object.fromEntries(Object.entries(world.settings).map(([name, value]) => [name, String(value)]));
}

/** The program from source, and the built program for behavior that swc compiles differently: import() of modules. */
const SOURCES = ['-r', join(ROOT, 'test/support/register.cjs'), join(ROOT, 'src/interfaces/cli/main.ts')];
export const BUILT = [join(ROOT, 'bin/muster.cjs')];

function around(environment: Environment): NodeJS.ProcessEnv {
  const { AMQP_URL: _, REDIS_URL: __, MUSTER_PREFIX: ___, FORCE_COLOR: ____, ...rest } = process.env;
  return { ...rest, ...environment };
}

/** A null `input` keeps stdin open. `uid` runs the program as another system user, which requires root. */
export function start(
  words: readonly string[],
  environment: Environment,
  input: string | null = '',
  uid?: number,
  program: readonly string[] = SOURCES,
): Started {
  const child = spawn(process.execPath, [...program, ...words], {
    env: around(environment),
    // Node does not start in a folder that its user cannot read.
    ...(uid === undefined ? { cwd: FOLDER } : { cwd: '/', uid, gid: uid }),
  });
  let out = '';
  let err = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    err += text;
  });
  // The program may exit without reading, so a closed stdin is not a test failure.
  child.stdin.on('error', () => undefined);
  if (input !== null) child.stdin.end(input);
  const ended = new Promise<Printed>((done) => child.once('close', (code) => done({ code, out, err })));
  return { child, out: () => out, err: () => err, ended };
}

/** Processes that have the program loaded and are not running a command. */
const idle: Record<'sources' | 'built', ChildProcess[]> = { sources: [], built: [] };
const running = new Set<ChildProcess>();
afterAll(() =>
  Promise.all(
    [...running].map((program) => {
      program.kill('SIGKILL');
      return once(program, 'exit');
    }),
  ),
);

function startWarm(program: keyof typeof idle): ChildProcess {
  const main = program === 'built' ? [join(ROOT, 'dist/interfaces/cli/main.js')] : [];
  const started = fork(join(__dirname, 'warm-program.ts'), main, {
    execArgv: ['-r', join(ROOT, 'test/support/register.cjs')],
    cwd: FOLDER,
    env: around({}),
  });
  running.add(started);
  started.once('exit', () => running.delete(started));
  started.on('message', (message) => {
    if (message === 'free') idle[program].push(started);
  });
  return started;
}

/** Runs one command to completion. */
export async function muster(
  words: readonly string[],
  environment: Environment,
  input = '',
  from: keyof typeof idle = 'sources',
): Promise<Printed> {
  // A running process has already read the variables that Node and the color library read at startup.
  if ('NODE_OPTIONS' in environment || 'NO_COLOR' in environment) return start(words, environment, input).ended;
  const program = idle[from].pop() ?? startWarm(from);
  const given = Object.entries(around(environment)).filter(([, value]) => value !== undefined);
  const order: Order = {
    words,
    environment: Object.fromEntries(given) as Record<string, string>,
    input,
    folder: FOLDER,
  };
  return new Promise((resolve, reject) => {
    const ended = (code: number | null): void => {
      reject(new Error(`'muster ${words.join(' ')}' ended its process (${code}) without an answer.`));
    };
    program.once('exit', ended).once('message', (answer) => {
      program.off('exit', ended);
      resolve(answer as Answer);
    });
    program.send(order);
  });
}

/** Runs with --json and parses the single expected document. */
export async function json(words: readonly string[], environment: Environment, input?: string) {
  const { code, out, err } = await muster([...words, '--json'], environment, input);
  try {
    return { code, err, document: JSON.parse(out) };
  } catch (error) {
    throw new Error(`Not one JSON document: ${(error as Error).message}\n${out}\nstderr: ${err}`);
  }
}
