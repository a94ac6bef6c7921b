// Runs programs without a shell, with a minimal environment and bounded output. The program's
// whole process group is killed when the task ends.
import { type ChildProcess, spawn } from 'node:child_process';
import { type Duration, plainTimes } from '../../base/time/temporal.js';
import { quoted, ReferenceFailure } from './errors.js';
import { guardGroup, unguardGroup } from './process-guard.js';

export interface CommandOptions {
  /** The working directory. */
  readonly cwd: string;
  /** Aborting kills the process group and rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** After this time the process group is killed, and the result has `timedOut`. Default: 120 s. */
  readonly timeoutMs?: Duration;
  /** Added to the clean environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** How many bytes to keep from the start of each stream. Default: 64 KiB. */
  readonly headBytes?: number;
  /** How many bytes to keep from the end of each stream, if it is longer. Default: 0. */
  readonly tailBytes?: number;
}

export interface CommandResult {
  /** `null` if the program was killed by a signal. */
  readonly exitCode: number | null;
  /** Whether the program was killed after `timeoutMs`. */
  readonly timedOut: boolean;
  /** The kept part of standard output. */
  readonly stdout: string;
  /** The kept part of standard error. */
  readonly stderr: string;
  /** Both streams in order of arrival. */
  readonly output: string;
  /** Whether any output was dropped. */
  readonly truncated: boolean;
  /** How long the program ran. */
  readonly durationMs: number;
}

// Programs inherit only these variables. The agent's environment contains the RabbitMQ and Redis credentials, and
// GIT_DIR (set if Muster runs in a git hook) would redirect git commands to another repository.
const inherited = ['PATH', 'HOME', 'TMPDIR', 'TEMP', 'TMP', 'LANG', 'SystemRoot', 'ComSpec', 'PATHEXT'];
const inheritedGit = ['GIT_CONFIG_GLOBAL', 'GIT_CONFIG_SYSTEM', 'GIT_CONFIG_NOSYSTEM'];
const graceMs = 2_000;
const runningGroups = new Set<ChildProcess>();
let guarded = false;

/**
 * Runs `program` with `args` and waits for it to exit. A non-zero exit code is a result, not an error. Rejects with
 * `COMMAND_MISSING` if the program cannot be started, or with the signal's reason.
 */
export function runCommand(program: string, args: readonly string[], options: CommandOptions): Promise<CommandResult> {
  options.signal.throwIfAborted();
  const { timeoutMs = 120_000 } = plainTimes(options);
  killGroupsAtExit();
  const startedAt = performance.now();
  const child = spawn(program, args, {
    cwd: options.cwd,
    env: { ...cleanEnvironment(), ...options.env },
    stdio: ['ignore', 'pipe', 'pipe'],
    shell: false,
    detached: true, // a new process group, so that its children can be killed with it
  });
  if (child.pid !== undefined) {
    runningGroups.add(child);
    guardGroup(child.pid);
  }
  const streams = [capture(child.stdout, options), capture(child.stderr, options)] as const;
  const both = capture(child.stdout, options);
  child.stderr.on('data', both.add);

  return new Promise((resolve, reject) => {
    let timedOut = false;
    const abort = () => endGroup(child);
    const timer = setTimeout(() => {
      timedOut = true;
      endGroup(child);
    }, timeoutMs);
    options.signal.addEventListener('abort', abort, { once: true });
    const settle = () => {
      clearTimeout(timer);
      options.signal.removeEventListener('abort', abort);
      if (child.pid === undefined) return;
      runningGroups.delete(child);
      unguardGroup(child.pid);
    };

    child.once('error', (cause) => {
      settle();
      reject(commandMissing(program, options.cwd, cause));
    });
    child.once('exit', () => {
      // Kill leftover background processes, which could also keep the pipes open.
      killGroup(child, 'SIGKILL');
      setTimeout(() => {
        child.stdout.destroy();
        child.stderr.destroy();
      }, 1_000).unref();
    });
    child.once('close', (exitCode) => {
      settle();
      if (options.signal.aborted) return reject(options.signal.reason);
      resolve({
        exitCode,
        timedOut,
        stdout: streams[0].text(),
        stderr: streams[1].text(),
        output: both.text(),
        truncated: streams.some((stream) => stream.truncated()),
        durationMs: Math.round(performance.now() - startedAt),
      });
    });
  });
}

/** The part of the agent's environment that programs may see. */
export function cleanEnvironment(): Record<string, string> {
  const kept = [...inherited, ...inheritedGit].flatMap((name) => {
    const value = process.env[name];
    return value === undefined ? [] : [[name, value] as const];
  });
  return { ...Object.fromEntries(kept), LC_ALL: 'C.UTF-8', CI: '1', NO_COLOR: '1' };
}

/** The variables of the agent whose names are selected, for a program that needs more than the clean environment. */
export function agentVariables(isSelected: (name: string) => boolean): Record<string, string> {
  return Object.fromEntries(
    Object.entries(process.env).flatMap(([name, value]) =>
      value !== undefined && isSelected(name) ? [[name, value]] : [],
    ),
  );
}

function capture(stream: NodeJS.ReadableStream, options: CommandOptions) {
  const headBytes = options.headBytes ?? 64 * 1024;
  const tailBytes = options.tailBytes ?? 0;
  const head: Buffer[] = [];
  let tail: Buffer[] = [];
  let headSize = 0;
  let tailSize = 0;
  let dropped = 0;
  const add = (chunk: Buffer) => {
    const toHead = chunk.subarray(0, headBytes - headSize);
    const toTail = chunk.subarray(toHead.length);
    if (toHead.length > 0) head.push(toHead);
    headSize += toHead.length;
    if (toTail.length === 0) return;
    tail.push(toTail);
    tailSize += toTail.length;
    // Compacting after every chunk would take quadratic time.
    if (tailSize > 2 * tailBytes + 64 * 1024) compact();
  };
  const compact = () => {
    if (tailSize <= tailBytes) return;
    dropped += tailSize - tailBytes;
    tail = tailBytes === 0 ? [] : [Buffer.from(Buffer.concat(tail).subarray(-tailBytes))];
    tailSize = tailBytes;
  };
  stream.on('data', add);
  return {
    add,
    truncated: () => {
      compact();
      return dropped > 0;
    },
    text: () => {
      compact();
      const gap = dropped > 0 ? `\n… ${dropped} bytes omitted …\n` : '';
      return Buffer.concat(head).toString('utf8') + gap + Buffer.concat(tail).toString('utf8');
    },
  };
}

function endGroup(child: ChildProcess): void {
  killGroup(child, 'SIGTERM');
  setTimeout(() => {
    if (child.exitCode === null && child.signalCode === null) killGroup(child, 'SIGKILL');
  }, graceMs).unref();
}

export function killGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // ESRCH: every process in the group has already exited.
  }
}

function killGroupsAtExit(): void {
  if (guarded) return;
  guarded = true;
  process.on('exit', () => {
    for (const child of runningGroups) killGroup(child, 'SIGKILL');
  });
}

export function commandMissing(program: string, cwd: string, cause: unknown): ReferenceFailure {
  return new ReferenceFailure(
    'COMMAND_MISSING',
    {
      why: `The program ${quoted(program)} could not be started in ${quoted(cwd)}.`,
      effect: 'Nothing was run.',
      next: 'Install it, or put it on the PATH of the agent.',
    },
    cause,
  );
}
