// Checks or tries the code of a Python file. The user's interpreter imports it, and offers that code to the sandboxes.

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { z } from 'zod';
import { onAbort } from '../../../../base/async/on-abort.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { tryParse } from '../../../../base/json/text.js';
import { wholeEnvironment } from '../../../../base/process/config.js';
import { missingPackage } from '../../../../base/process/packages.js';
import { redactText } from '../../../../base/telemetry/redact.js';
import type { RecordSource } from '../../../../core/workflows/histories/record.js';
import type { CheckRecordsOptions } from '../../../../integrations/changes/check.js';
import type { CheckedWorkflow, CheckReport } from '../../../../integrations/changes/contract.js';
import type { Code, TaskCopy } from '../../../../integrations/changes/sandbox.js';
import { type TriedTask, type TryOptions, tryTask } from '../../../../integrations/changes/try-task.js';
import { checkRemote, offeredVersions, serve } from '../../../testing/server/served-check.js';
import { type Output, printable, write } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { exitOnInterrupt, listenForInterrupt } from '../../runtime/end-signals.js';
import { exitedWhileLoading, fileNotRun } from '../agent/find-file.js';
import { openRecords, recordQueryOf, releaseOf } from './records.js';
import { fileCrashed } from './run-job.js';

/** Valid in every version of Python, so that a wrong interpreter gets the same explanation. */
const BOOT = `
import json, sys
try:
    from muster._check_file import main
except (ImportError, SyntaxError) as error:
    print(json.dumps({"lacks": str(error)}))
    sys.exit(1)
main()
`;

const offered = z.object({ workflows: offeredVersions, capabilities: z.array(z.string()).default([]) });
const greeting = z.union([
  offered,
  z.object({ lacks: z.string() }),
  z.object({ problem: z.object({ message: z.string(), traceback: z.string(), is_missing_module: z.boolean() }) }),
]);

export interface PythonCheckOptions extends CheckRecordsOptions {
  /** The interpreter. Default: that of the active virtual environment or of `.venv`, or else python3. */
  readonly python?: string | undefined;
  /** Default: that of this process. */
  readonly env?: NodeJS.ProcessEnv;
}

/** `muster workflow check` for a Python file. */
export async function runPythonCheck(
  output: Output,
  file: string,
  options: Options,
  onWorkflow: (workflow: CheckedWorkflow) => void,
): Promise<CheckReport> {
  // If the reader of stdout closes it before the verdict, as `| head` does, the command must not succeed.
  process.exitCode = EXITS.failed.code;
  const query = recordQueryOf(options);
  const records = await openRecords(options);
  try {
    output.note(`Reading workflows from ${records.description}`);
    const checking = checkPythonFile(file, records.source, {
      query,
      release: releaseOf(options),
      onWorkflow,
      python: text(options, 'python'),
    });
    return await exitOnInterrupt(listenForInterrupt(), checking);
  } finally {
    await records.close();
  }
}

/** `file`: an absolute path. Rejects with FILE_NOT_RUN or FILE_CRASHED. The process has ended when it settles. */
export async function checkPythonFile(
  file: string,
  source: RecordSource,
  options: PythonCheckOptions = {},
): Promise<CheckReport> {
  const python = startPython(file, 'check', options);
  const off = onAbort(options.signal, python.kill);
  try {
    const versions = (await python.offered()).workflows;
    if (Object.keys(versions).length === 0)
      throw fileNotRun(file, 'it has no Agent with a workflow', 'specify a file that has one in a global variable');
    const signal = AbortSignal.any([options.signal ?? [], python.ended].flat());
    return await checkRemote({ versions, offer: python.offer, onStuck: python.kill }, source, { ...options, signal });
  } finally {
    off();
    await python.close();
  }
}

/** `muster task try` for a Python file. Rejects like checkPythonFile(). */
export async function tryPythonFile(
  file: string,
  copy: TaskCopy,
  options: TryOptions & Pick<PythonCheckOptions, 'python'>,
): Promise<TriedTask> {
  const python = startPython(file, 'try', options);
  const attempt = async (): Promise<TriedTask> => {
    const handlers = (await python.offered()).capabilities;
    if (handlers.length === 0)
      throw fileNotRun(file, 'it has no Agent with a capability', 'specify a file that has one in a global variable');
    const start: Code['start'] = (sandbox, concurrency) => serve(sandbox, concurrency, python);
    return tryTask({ versions: new Map(), handlers, start }, copy, { ...options, signal: python.ended });
  };
  return exitOnInterrupt(
    listenForInterrupt(),
    attempt().finally(() => python.close()),
  );
}

type Purpose = 'check' | 'try';

function startPython(
  file: string,
  purpose: Purpose,
  options: Pick<PythonCheckOptions, 'python' | 'env'>,
): PythonProcess {
  const missing = missingPackage('The HTTP API');
  if (missing !== undefined) throw missing;
  const { env = wholeEnvironment() } = options;
  return new PythonProcess(options.python ?? findPython(file, env), file, purpose, env);
}

function findPython(file: string, env: NodeJS.ProcessEnv): string {
  const isWindows = process.platform === 'win32';
  const environments = [env.VIRTUAL_ENV || [], join(dirname(file), '.venv'), resolve('.venv')].flat();
  const programs = environments.map((folder) => join(folder, isWindows ? 'Scripts/python.exe' : 'bin/python'));
  return programs.find((path) => existsSync(path)) ?? (isWindows ? 'python' : 'python3');
}

class PythonProcess {
  readonly #interpreter: string;
  readonly #file: string;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;
  readonly #ended = new AbortController();
  /** Resolves to an error if the interpreter could not be started. */
  readonly #exited: Promise<Error | undefined>;

  constructor(interpreter: string, file: string, purpose: Purpose, env: NodeJS.ProcessEnv) {
    this.#interpreter = interpreter;
    this.#file = file;
    // The code must not find the fleet that the records come from.
    const kept = Object.entries(env).filter(([name]) => !name.startsWith('MUSTER_'));
    this.#child = spawn(interpreter, ['-u', '-c', BOOT, file, purpose], {
      env: Object.fromEntries(kept),
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#exited = new Promise((done) => {
      this.#child.once('error', done).once('exit', (code, signal) => {
        this.#ended.abort(fileCrashed(file, signal ?? `exit code ${code}`));
        done(undefined);
      });
    });
    // A write fails only if the process has ended, which is reported instead.
    this.#child.stdin.on('error', this.kill);
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    process.once('exit', this.kill);
  }

  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  async offered(): Promise<z.output<typeof offered>> {
    const [file, interpreter] = [this.#file, this.#interpreter];
    const choose = 'name the interpreter of the project with --python PATH';
    const line = await this.#read();
    if (line === undefined) {
      const error = await this.#exited;
      if (error === undefined) throw exitedWhileLoading(file);
      throw fileNotRun(file, `${interpreter} cannot be started (${errorMessage(error)})`, choose, error);
    }
    const said = greeting.safeParse(tryParse(line)).data;
    if (said === undefined) throw fileNotRun(file, `${interpreter} printed something else than its workflows`, choose);
    if ('lacks' in said)
      throw fileNotRun(
        file,
        `${interpreter} lacks the package 'muster' of this release (${said.lacks})`,
        `install or upgrade it, or ${choose}`,
      );
    if ('problem' in said) {
      const { message, traceback, is_missing_module } = said.problem;
      write(2, printable(redactText(traceback)));
      const next = is_missing_module ? `install the module for ${interpreter}, or ${choose}` : 'correct the file';
      throw fileNotRun(file, `importing it raised ${redactText(message).replace(/\.$/, '')}`, next);
    }
    return said;
  }

  readonly offer = async (sandbox: object | null): Promise<void> => {
    this.#child.stdin.write(`${JSON.stringify({ sandbox })}\n`);
    if ((await this.#read()) !== undefined) return;
    await this.#exited;
    this.ended.throwIfAborted();
  };

  /** The code may be in an endless loop, and has nothing that would need a clean stop. */
  readonly kill = (): void => void this.#child.kill('SIGKILL');

  async close(): Promise<void> {
    this.kill();
    await this.#exited;
    process.off('exit', this.kill);
    // A process that the code has forked may still have the pipes.
    this.#child.stdin.destroy();
    this.#child.stdout.destroy();
  }

  /** undefined: the process has ended. */
  async #read(): Promise<string | undefined> {
    return (await this.#lines.next()).value;
  }
}
