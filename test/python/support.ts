/** Runs Python programs that import the package from clients/python, against an API that the test has started. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { eventually } from '../support/eventually.js';

export const ROOT = join(__dirname, '../..');
export const PACKAGE = join(ROOT, 'clients/python');
export const PYTEST = ['-m', 'pytest', '-q', '-p', 'no:cacheprovider'];
/** The slow tests of the package, which frameworks.full.test.ts runs. */
export const FRAMEWORK_TESTS = [
  'tests/test_cut_off_answers.py',
  'tests/test_langgraph_changes.py',
  'tests/test_langgraph_effects.py',
  'tests/test_langgraph_oracle.py',
  'tests/test_langgraph_writes.py',
  'tests/test_identity.py',
  'tests/test_paid_calls.py',
  'tests/test_pydantic_ai_alone.py',
  'tests/test_varying_deps.py',
];

const { findPython } = require('../../scripts/install/python-tools.cjs') as { findPython(): Promise<string> };
let found: Promise<string> | undefined;
const running = new Set<PythonProcess>();

export interface PythonOptions {
  /** Becomes MUSTER_API_URL. */
  readonly api?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

export class PythonProcess {
  stdout = '';
  /** Both streams. */
  output = '';
  /** The exit code, or null after a signal. */
  readonly exited: Promise<number | null>;
  readonly #child: ChildProcess;
  #hasExited = false;

  constructor(child: ChildProcess) {
    this.#child = child;
    child.stdout!.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
      this.output += text;
    });
    child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.output += text;
    });
    running.add(this);
    this.exited = new Promise((resolve) =>
      child.once('close', (code) => {
        this.#hasExited = true;
        running.delete(this);
        resolve(code);
      }),
    );
  }

  /** Waits until the program has printed this. Rejects if it exits first. */
  async printed(text: string): Promise<void> {
    await eventually(
      () => this.output,
      (output) => output.includes(text) || this.#hasExited,
    );
    if (!this.output.includes(text)) throw new Error(`Python exited without printing '${text}':\n${this.output}`);
  }

  /** Sends a signal, and resolves to the exit code. */
  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.signal(signal);
    return this.exited;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  kill(): Promise<unknown> {
    return this.stop('SIGKILL');
  }
}

/** The interpreter of the tests. */
export function pythonPath(): Promise<string> {
  found ??= findPython();
  return found;
}

/** Starts Python with these arguments. */
export async function spawnPython(args: readonly string[], options: PythonOptions = {}): Promise<PythonProcess> {
  const { api = '', env, cwd = __dirname } = options;
  const own = { PYTHONPATH: join(PACKAGE, 'src'), PYTHONUNBUFFERED: '1', MUSTER_API_URL: api, MUSTER_API_KEY: '' };
  return new PythonProcess(spawn(await pythonPath(), args, { cwd, env: { ...process.env, ...own, ...env } }));
}

/** Runs Python to its end, and resolves to its standard output. Rejects with all its output if it fails. */
export async function runPython(args: readonly string[], options?: PythonOptions): Promise<string> {
  const python = await spawnPython(args, options);
  const code = await python.exited;
  if (code !== 0) throw new Error(`python ${args.join(' ')} exited with ${code}:\n${python.output}`);
  return python.stdout;
}

/** Starts a file in test/python/agents that calls agent.run(), and waits until the agent has registered. */
export async function startAgent(
  file: string,
  options: PythonOptions & { readonly api: string },
): Promise<PythonProcess> {
  const python = await spawnPython([join(__dirname, 'agents', file)], options);
  await python.printed('is running');
  return python;
}

/** Kills the processes that are still running. Call it in afterEach() or afterAll(). */
export async function killPythons(): Promise<void> {
  await Promise.all([...running].map((python) => python.kill()));
}
