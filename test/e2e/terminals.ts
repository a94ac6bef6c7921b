/** Shells in the projects of `muster init`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { eventually } from '../support/eventually.js';

/** The templates name ranges of versions. With --prefer-offline, a new package may require one that the cache does not list. */
export const INSTALL = 'npm install --no-audit --no-fund';
const { AMQP_URL: _, REDIS_URL: __, NODE_ENV: ___, ...inherited } = process.env;
const ENVIRONMENT = { ...inherited, ANTHROPIC_API_KEY: '', NEXT_TELEMETRY_DISABLED: '1', NO_COLOR: '1', PORT: '0' };

export interface Terminal {
  readonly exited: Promise<number>;
  output(): string;
  /** Waits for the pattern, and resolves to the text that matches it. */
  printed(pattern: RegExp): Promise<string>;
  kill(): Promise<void>;
}

const terminals = new Set<Terminal>();
export const killAll = () => Promise.all([...terminals].map(({ kill }) => kill()));

export function start(cwd: string, script: string, settings: object = {}): Terminal {
  const shell = spawn('bash', ['-ec', `exec 2>&1\n${script}`], {
    cwd,
    env: { ...ENVIRONMENT, ...settings },
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  let output = '';
  shell.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    output += chunk;
  });
  const exited = once(shell, 'close').then(([code]): number => {
    terminals.delete(terminal);
    return code;
  });
  const terminal: Terminal = {
    exited,
    output: () => output,
    async printed(pattern: RegExp): Promise<string> {
      const isOver = (text: string): boolean => pattern.test(text) || !terminals.has(terminal);
      expect(await eventually(() => output, isOver, { withinMs: 120_000 })).toMatch(pattern);
      return pattern.exec(output)![0];
    },
    async kill(): Promise<void> {
      if (terminals.has(terminal)) process.kill(-shell.pid!, 'SIGKILL');
      await exited;
    },
  };
  terminals.add(terminal);
  return terminal;
}

export async function run(cwd: string, script: string): Promise<void> {
  const { exited, output } = start(cwd, script);
  if ((await exited) !== 0) throw new Error(`'${script}' failed:\n${output()}`);
}
