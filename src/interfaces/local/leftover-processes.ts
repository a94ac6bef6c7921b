/**
 * Ends processes that an earlier run of private servers left behind, when its guard was killed too. Each run records
 * its processes in run.json. They are recognized by pid and start time, since the system reuses pids.
 */
import { execFile, execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

export const RUN_RECORD = 'run.json';

const GUARD_GRACE_MS = 15_000;
/**
 * How long to wait for a killed process. It exits immediately unless stuck in a system call, as on a failed disk or
 * network share.
 */
const KILLED_MS = 10_000;

export interface ProcessIdentity {
  readonly pid: number;
  readonly startedAt: string;
}

export interface RunRecord {
  /** The process that started the servers. */
  readonly owner: ProcessIdentity;
  readonly guard: ProcessIdentity;
  readonly groups: readonly ProcessIdentity[];
  readonly containers: readonly { readonly engine: string; readonly name: string }[];
}

/** `startedAt` is empty if the process has ended already. */
export function identify(pid: number): ProcessIdentity {
  return { pid, startedAt: startTime(pid) ?? '' };
}

export function isRunning(process: ProcessIdentity): boolean {
  return process.startedAt !== '' && startTime(process.pid) === process.startedAt;
}

export function writeRunRecord(directory: string, record: RunRecord): void {
  writeFileSync(join(directory, RUN_RECORD), `${JSON.stringify(record)}\n`, { mode: 0o600 });
}

/**
 * Ends what an earlier run left in `directory`. Rejects if that run is still alive, or if a process of it does not end.
 */
export async function endLeftovers(
  directory: string,
  log: (line: string) => void,
  killedMs = KILLED_MS,
): Promise<void> {
  const record = readRunRecord(directory);
  if (!record) return;
  if (isRunning(record.owner)) {
    throw new Error(
      `Process ${record.owner.pid} already runs servers in ${directory}. Two brokers with the same data would corrupt it, ` +
        `so nothing was started. Next: stop that process (\`kill ${record.owner.pid}\`), or use another directory.`,
    );
  }
  // The guard of that run may still be waiting for RabbitMQ to shut down cleanly.
  const deadline = performance.now() + GUARD_GRACE_MS;
  while (isRunning(record.guard) && performance.now() < deadline) await delay(50);
  const left = [record.guard, ...record.groups].filter(isRunning);
  for (const process of left) killGroup(process.pid);
  for (const { engine, name } of record.containers) await removeContainer(engine, name);
  await ended(left, directory, killedMs);
  rmSync(join(directory, RUN_RECORD), { force: true });
  if (left.length > 0) log(`Servers: ended ${left.length} processes in ${directory} left over from a killed run`);
}

async function ended(killed: readonly ProcessIdentity[], directory: string, withinMs: number): Promise<void> {
  const deadline = performance.now() + withinMs;
  for (;;) {
    const stuck = killed.find(isRunning);
    if (stuck === undefined) return;
    if (performance.now() >= deadline) {
      throw new Error(
        `Process ${stuck.pid} of an earlier run did not end within ${withinMs / 1000} s after it was killed. It may still write to ` +
          `${directory}, so nothing was started. Next: see what it waits for (\`ps -o pid,stat,wchan,args -p ${stuck.pid}\`), end it, and start again.`,
      );
    }
    await delay(20);
  }
}

/** Sends a signal to a process group. Does nothing if the group has ended. */
export function killGroup(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(-pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

function readRunRecord(directory: string): RunRecord | undefined {
  try {
    return JSON.parse(readFileSync(join(directory, RUN_RECORD), 'utf8')) as RunRecord;
  } catch {
    // Missing or incomplete, so the processes are unknown. If they still run, their ports are taken, and others are
    // chosen.
    return undefined;
  }
}

function removeContainer(engine: string, name: string): Promise<void> {
  return new Promise((resolve) => execFile(engine, ['rm', '-f', name], { timeout: 10_000 }, () => resolve()));
}

function startTime(pid: number): string | undefined {
  try {
    return process.platform === 'linux' ? startTimeFromProc(pid) : startTimeFromPs(pid);
  } catch {
    return undefined;
  }
}

function startTimeFromProc(pid: number): string | undefined {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The second field is the program's name in brackets, which may contain spaces and brackets. So fields are counted
  // from the last bracket on: the state is field 3, the start time field 22.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // A zombie has exited. It remains until its parent reaps it, which the init process of some containers never does.
  if (fields[0] === 'Z') return undefined;
  // The start time is in ticks since boot, so the boot id is added: otherwise a process of another boot could match.
  return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()}:${fields[19]}`;
}

function startTimeFromPs(pid: number): string | undefined {
  const started = execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim();
  return started === '' ? undefined : started;
}
