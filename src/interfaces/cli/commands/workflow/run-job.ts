// Runs a check or another trial in a child process, because it executes the user's code. That code may need a TypeScript
// loader, print to stdout, leave handles open, crash or call process.exit(). None of this can corrupt the result, or
// pass for one: only a report is a result.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { EXITS } from '../../program/exits.js';
import { exitOnInterrupt, listenForInterrupt } from '../../runtime/end-signals.js';
import { exitedWhileLoading } from '../agent/find-file.js';
import { typescriptFlags } from '../agent/typescript-flags.js';
import { type Job, type JobMessage, type JobResults, MESSAGES_FD } from './job.js';

export async function runJob<Kind extends Job['kind']>(
  job: Job & { readonly kind: Kind },
  onProgress: (progress: JobResults[Kind]['progress']) => void,
): Promise<JobResults[Kind]['report']> {
  // If the reader of stdout closes it before the verdict, as `| head` does, the command must not succeed.
  process.exitCode = EXITS.failed.code;
  const flags =
    filesOf(job)
      .map(typescriptFlags)
      .find(({ length }) => length > 0) ?? [];
  const interruption = listenForInterrupt();
  const child = fork(require.resolve('./job-process.js'), {
    execArgv: [...process.execArgv, ...flags],
    stdio: ['inherit', 2, 2, 'pipe', 'ipc'],
  });
  // The code may be in an endless loop, and a job changes nothing that would need a clean stop.
  process.once('exit', () => child.kill('SIGKILL'));
  const exited = once(child, 'exit') as Promise<[number | null, NodeJS.Signals | null]>;
  child.send(job, () => undefined);

  const receive = async (): Promise<JobResults[Kind]['report']> => {
    let loading: string | undefined = job.file;
    for await (const line of createInterface(child.stdio[MESSAGES_FD] as Readable)) {
      const message = JSON.parse(line) as JobMessage<Kind>;
      if (message.kind === 'loading') loading = message.file;
      else if (message.kind === 'progress') onProgress(message.progress);
      else {
        await exited;
        if (message.kind === 'report') return message.report;
        throw failure(message.error);
      }
    }
    const [code, signal] = await exited;
    // A terminal sends Ctrl-C to both processes.
    if (signal === 'SIGINT') process.exit(EXITS.interrupted.code);
    throw loading === undefined ? fileCrashed(job.file, signal ?? `exit code ${code}`) : exitedWhileLoading(loading);
  };
  return exitOnInterrupt(interruption, receive());
}

const filesOf = (job: Job): string[] =>
  job.kind !== 'rehearse' ? [job.file] : [job.file, job.baseline ?? [], job.score ?? []].flat();

const failure = ({
  code,
  message,
  details,
  ...traits
}: Extract<JobMessage, { kind: 'failed' }>['error']): MusterError =>
  new MusterError(code, traits, message, { details });

export const fileCrashed = (file: string, how: string): MusterError =>
  new MusterError(
    'FILE_CRASHED',
    { status: 500, retryable: false },
    `The process that ran ${file} ended without a report (${how}). An uncaught error, an unhandled rejection or process.exit() ends it, as it would end an agent. Next: see the output above, and correct the code.`,
  );
