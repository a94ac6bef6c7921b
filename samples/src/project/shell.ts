// Runs a project's command in a checkout. It receives the agent's settings for registries, proxies and certificates,
// and no other variable that is not passed explicitly.
import { delimiter, join } from 'node:path';
import {
  agentVariables,
  type CommandResult,
  cleanEnvironment,
  quoted,
  ReferenceFailure,
  runCommand,
} from 'muster/repositories';
import type { Command } from './defaults.js';

export interface Shell {
  readonly checkout: string;
  /** Where a Python environment is or may be created. Outside the checkout, so that it is never served. */
  readonly venv: string;
  readonly timeoutMs: number;
  readonly env?: Readonly<Record<string, string>>;
}

export interface Ran
  extends Pick<CommandResult, 'exitCode' | 'timedOut' | 'stdout' | 'output' | 'truncated' | 'durationMs'> {
  /** Such as 'exited with code 1'. */
  readonly ending: string;
  readonly isOk: boolean;
}

// Not all of npm_config_*: `npm start` sets some that describe the agent's own package.
const NETWORK =
  /^(?:(?:https?|all|no)_proxy|SSL_CERT_(?:FILE|DIR)|NODE_EXTRA_CA_CERTS|(?:REQUESTS|CURL)_CA_BUNDLE|GIT_SSL_CAINFO|(?:PIP|UV|YARN|COREPACK)_\w+|PYENV_(?:ROOT|VERSION)|p?npm_config_(?:(?:@.+:)?registry|(?:https[_-]|no)?proxy|ca|cafile|strict[_-]ssl|(?:user|global)config|cache|(?:prefer[_-])?offline|\/\/.+)|NPM_TOKEN|NODE_AUTH_TOKEN)$/i;

/** The place of a checkout and its Python environment in a private directory. */
export function shellIn(directory: string, timeoutMs: number): Shell {
  return { checkout: join(directory, 'checkout'), venv: join(directory, 'venv'), timeoutMs };
}

/** A program that is missing is a failed result, like a command that a shell does not find. */
export async function runIn(shell: Shell, { argv, needs }: Command, signal: AbortSignal): Promise<Ran> {
  const [program, ...args] = argv;
  // As in an npm script, a configured command finds the programs of the project's packages.
  const bins = [join(shell.venv, 'bin'), ...(program === 'sh' ? [join(shell.checkout, 'node_modules/.bin')] : [])];
  const env = {
    ...agentVariables((name) => NETWORK.test(name)),
    npm_config_update_notifier: 'false',
    npm_config_fund: 'false',
    npm_config_audit: 'false',
    PATH: [...(needs === 'npm' ? [] : bins), cleanEnvironment().PATH].join(delimiter),
    PYTHONDONTWRITEBYTECODE: '1',
    ...shell.env,
  };
  try {
    const result = await runCommand(program === 'node' ? process.execPath : program!, args, {
      cwd: shell.checkout,
      signal,
      timeoutMs: shell.timeoutMs,
      headBytes: 8 * 1024,
      tailBytes: 32 * 1024,
      env,
    });
    const exit = result.exitCode === null ? 'was killed by a signal' : `exited with code ${result.exitCode}`;
    const ending = result.timedOut ? `timed out after ${shell.timeoutMs} ms` : exit;
    return { ...result, ending, isOk: result.exitCode === 0 && !result.timedOut };
  } catch (error) {
    if (!(error instanceof ReferenceFailure) || error.code !== 'COMMAND_MISSING') throw error;
    const ending = `could not start, since ${program} is not on the PATH of the agent`;
    const nothing = { stdout: '', output: '', truncated: false, durationMs: 0 };
    return { ...nothing, exitCode: 127, timedOut: false, ending, isOk: false };
  }
}

/** A sentence with the command, how it ended, and the end of its output. */
export function failureOf({ text }: Command, { ending, output }: Ran): string {
  // npm ends with a path to its log, or with its usage, and both would displace the cause.
  const tail = output
    .replace(/^npm error (?:Clean install a project[\s\S]*|A complete log.*)/m, '')
    .trim()
    .slice(-1000);
  return `${quoted(text)} ${ending}${tail === '' ? '.' : `: ${tail}`}`;
}
