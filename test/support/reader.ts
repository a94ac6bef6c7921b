// Follows pages of the manual like a reader: applies their edits, runs their commands in real shells, and compares the
// output with the page. A test consumes the code blocks in order, so none can go untested.

import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { eventually } from './eventually.js';
import { aFolder, muster, root } from './muster-program.js';
import { REQUIRED_PACKAGES } from './required-packages.js';

export const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');

export interface Terminal {
  /** stdout and stderr, interleaved as on a screen. */
  readonly output: () => string;
  readonly exited: Promise<number | null>;
  /** Presses Ctrl-C, and waits until every process of the command has exited. */
  readonly interrupt: () => Promise<void>;
}

const terminals: Terminal[] = [];
afterEach(async () => {
  for (const terminal of terminals.splice(0).reverse()) await terminal.interrupt();
});

/** Replaces `npm install`, which needs a registry. test/e2e/init.full.test.ts covers the real installation. */
function install(project: string): void {
  const modules = join(project, 'node_modules');
  for (const folder of ['muster', '.bin']) mkdirSync(join(modules, folder), { recursive: true });
  execFileSync('tar', ['-xzf', 'vendor/muster.tgz', '-C', 'node_modules/muster', '--strip-components=1'], {
    cwd: project,
  });
  symlinkSync('../muster/bin/muster.cjs', join(modules, '.bin/muster'));
  const { optionalDependencies } = JSON.parse(read(root, 'package.json'));
  for (const name of [...REQUIRED_PACKAGES, ...Object.keys(optionalDependencies), 'ai']) {
    mkdirSync(dirname(join(modules, name)), { recursive: true });
    symlinkSync(join(root, 'node_modules', name), join(modules, name));
  }
}

/** Creates the project with the `muster init` of docs/start/install.md, and returns its folder. */
export async function createProject(): Promise<string> {
  const [, words] = /npx muster (init [^)]+)\)/.exec(read(root, 'docs/start/install.md'))!;
  const folder = aFolder();
  mkdirSync(join(folder, 'muster'));
  expect(await muster(join(folder, 'muster'), ...words!.split(' ')).ended).toBe(0);
  expect(readdirSync(folder)).toEqual(['helpdesk', 'muster']);
  install(join(folder, 'helpdesk'));
  return join(folder, 'helpdesk');
}

export class Reader {
  readonly #project: string;
  readonly #idFile = join(aFolder(), 'id');
  /** The blocks that have not been consumed yet. */
  readonly blocks: { readonly language: string; readonly text: string }[];

  constructor(project: string, text: string) {
    this.#project = project;
    this.blocks = [...text.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)].map(([, language, text]) => ({
      language: language!,
      text: text!,
    }));
    writeFileSync(this.#idFile, '');
  }

  next(language = 'sh'): string {
    const block = this.blocks.shift();
    expect(block).toMatchObject({ language });
    return block!.text;
  }

  /** Opens a terminal in the project's folder. */
  start(script = this.next()): Terminal {
    const { AMQP_URL: _, REDIS_URL: __, MUSTER_PREFIX: ___, ANTHROPIC_API_KEY: ____, ...inherited } = process.env;
    // Offline, npx cannot fall back to a registry if the local command is missing.
    const env = { ...inherited, MUSTER_API_PORT: '0', npm_config_offline: 'true' };
    const shell = spawn('bash', ['-ec', `exec 2>&1\n${script}`], {
      cwd: this.#project,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    let output = '';
    let isRunning = true;
    shell.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk;
    });
    const exited = new Promise<number | null>((resolve) => {
      shell.once('close', (code) => {
        isRunning = false;
        resolve(code);
      });
    });
    const terminal = {
      output: () => output,
      exited,
      async interrupt() {
        if (isRunning) process.kill(-shell.pid!, 'SIGINT');
        await exited;
      },
    };
    terminals.push(terminal);
    return terminal;
  }

  /** Starts a process, and waits until it reports that it is running. */
  async serve(script = this.next()): Promise<Terminal> {
    const terminal = this.start(script);
    await eventually(terminal.output, (output) => output.includes('Ctrl-C'));
    return terminal;
  }

  /** Runs commands to completion. `$ID` keeps its value between calls. */
  async run(script = this.next(), exitCode = 0): Promise<string> {
    const file = `'${this.#idFile}'`;
    const { exited, output } = this.start(`ID=$(cat ${file})\n${script}\necho "$ID" > ${file}`);
    const code = await exited;
    if (code !== exitCode) throw new Error(`'${script.trim()}' exited with ${code}: ${output()}`);
    return output();
  }

  /** Waits until the output has the lines of the next block in order. `...` stands for any text within a line. */
  async expectOutput(output: string | (() => string | Promise<string>)): Promise<string> {
    const expected = this.next('text');
    const escaped = (literal: string): string => literal.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
    const lines = expected.trimEnd().split('\n');
    const pattern = new RegExp(
      lines
        .map((line) =>
          line
            .split(/ ?\.\.\. ?/)
            .map(escaped)
            .join('.*'),
        )
        .join('[^]*'),
    );
    const seen = await eventually(
      async () => ({ expected, actual: typeof output === 'string' ? output : await output() }),
      ({ actual }) => pattern.test(actual),
    );
    return seen.actual;
  }

  /** Repeats a read-only command until it prints the next block. */
  poll(script = this.next()): Promise<string> {
    return this.expectOutput(() => this.run(script));
  }

  /** Applies the next block, a diff, to a file of the project. */
  edit(file: string): void {
    const lines = this.next('diff').split(/(?<=\n)/);
    const without = (sign: string): string =>
      lines.flatMap((line) => (line.startsWith(sign) ? [] : [line.slice(1)])).join('');
    const text = read(this.#project, file);
    expect(text).toContain(without('+'));
    writeFileSync(
      join(this.#project, file),
      text.replace(without('+'), () => without('-')),
    );
  }
}
