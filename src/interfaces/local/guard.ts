/**
 * Ensures that private servers exit with this process, even if it is killed. A separate shell, the guard, blocks on its
 * stdin, which the kernel closes when this process exits. The guard then sends SIGTERM (if there is a grace period) and
 * SIGKILL to the servers, removes their containers and files, and exits.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { unlessLate } from '../../base/async/within.js';
import { systemClock } from '../../base/time/clock.js';
import { identify, killGroup, type ProcessIdentity, RUN_RECORD, writeRunRecord } from './leftover-processes.js';

// A larger log is renamed to `.old` at the next start, so that logs do not fill the disk over months.
const LOG_LIMIT_BYTES = 5_000_000;
const EXIT_MS = 10_000;

// The guard's script. Each line on its stdin adds or removes a process group or container.
// - The guard is in none of the process groups that it kills, so it can remove their directory afterwards.
// - It ignores INT, TERM and HUP: a signal to the whole session must not stop the guard before the servers.
// - It treats a zombie as exited. Once this process is dead, the zombie's new parent may reap it late or never.
const GUARD = `
directory=$1 keep=$2 grace=$3 groups= polite= interrupt= containers=
trap '' HUP INT TERM
without() { for one in $1; do [ "$one" = "$2" ] || printf ' %s' "$one"; done; }
state() { state=; [ -r "/proc/$1/stat" ] && { read -r _ _ state _ <"/proc/$1/stat"; } 2>/dev/null; }
alive() { for one in $1; do kill -0 -"$one" 2>/dev/null && { state "$one"; [ "$state" = Z ] || return 0; }; done; return 1; }
linger() { left=$2; while [ "$left" -gt 0 ] && alive "$1"; do sleep 0.02; left=$((left - 1)); done; }
while read -r verb subject rest; do
  case $verb in
    group) groups="$groups $subject" ;;
    polite) polite="$polite $subject"; [ "$rest" != SIGINT ] || interrupt="$interrupt $subject" ;;
    ended) groups=$(without "$groups" "$subject") polite=$(without "$polite" "$subject") interrupt=$(without "$interrupt" "$subject") ;;
    container) containers="$containers $subject:$rest" ;;
  esac
done
if [ "$grace" -gt 0 ]; then
  for one in $polite; do
    kill -CONT -"$one"
    case "$interrupt " in *" $one "*) kill -INT "$one" ;; *) kill -TERM "$one" ;; esac
  done 2>/dev/null
  linger "$polite" "$grace"
fi
for one in $containers; do
  [ "$grace" -gt 0 ] && "\${one%%:*}" stop -t 8 "\${one#*:}"
  "\${one%%:*}" rm -f "\${one#*:}"
done >/dev/null 2>&1
for one in $groups; do kill -KILL -"$one"; done 2>/dev/null
linger "$groups" 100
if [ "$keep" = yes ]; then rm -f "$directory/${RUN_RECORD}"; exit; fi
left=100
while [ "$left" -gt 0 ] && [ -e "$directory" ]; do rm -rf "$directory" 2>/dev/null || sleep 0.02; left=$((left - 1)); done
`;

// Starts a server only after a line on stdin, sent once the guard knows the pid. If this process is killed in between,
// no unguarded server has started.
const WAIT_THEN_RUN = 'read -r go && exec "$@" </dev/null';

export interface Launch {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Whether the process shuts down cleanly on SIGTERM. If not, it is killed without a grace period. */
  readonly polite: boolean;
  /** Sent instead of SIGTERM. */
  readonly stopSignal?: 'SIGINT';
  /** Set if the command is `docker run` or `podman run`: signals then go to the container. */
  readonly container?: { readonly engine: string; readonly name: string };
}

export interface Running {
  readonly pid: number;
  readonly logFile: string;
  /** The size of the log file when this process started. Earlier bytes belong to a previous process. */
  readonly logStart: number;
  readonly hasExited: boolean;
  readonly exited: Promise<void>;
  signal(signal: 'SIGTERM' | 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void;
  /** Resolves once the process has ended; rejects if it still runs after `withinMs`. */
  ended(withinMs?: number): Promise<void>;
}

export interface Guard {
  readonly pid: number;
  launch(launch: Launch): Running;
  /** Ends all servers and the guard, and waits for that. Safe to call twice. */
  stop(): Promise<void>;
}

export interface GuardOptions {
  readonly directory: string;
  readonly keepData: boolean;
  /** The time allowed for a clean shutdown. With 0, servers are killed immediately. */
  readonly graceMs: number;
}

export function startGuard({ directory, keepData, graceMs }: GuardOptions): Guard {
  mkdirSync(join(directory, 'log'), { recursive: true, mode: 0o700 });
  const graceSteps = String(Math.ceil(graceMs / 20));
  const shell = spawnDetached(
    ['-c', GUARD, 'muster-guard', directory, keepData ? 'yes' : 'no', graceSteps],
    // The environment has only what the guard needs to find rm, sleep and the container engine. The working directory
    // is `/`, so that it does not keep a file system from being unmounted.
    { stdio: ['pipe', 'ignore', 'ignore'], cwd: '/', env: { PATH: searchPath(), ...containerEnvironment() } },
  );
  const running = new Map<number, { process: ProcessIdentity; handle: Running; container: Launch['container'] }>();
  const guardIdentity = identify(shell.pid);
  const owner = identify(process.pid);
  let stopping: Promise<void> | undefined;
  let isWatching = true;

  const sendToGuard = (line: string) => {
    if (isWatching) shell.stdin.write(`${line}\n`);
  };
  const saveRecord = () => {
    if (!isWatching) return;
    const all = [...running.values()];
    writeRunRecord(directory, {
      owner,
      guard: guardIdentity,
      groups: all.map((one) => one.process),
      containers: all.flatMap((one) => (one.container ? [one.container] : [])),
    });
  };
  // If the guard itself is killed, kill the servers immediately. Otherwise they could outlive this process.
  shell.once('exit', () => {
    if (!isWatching) return;
    isWatching = false;
    for (const { handle } of running.values()) handle.signal('SIGKILL');
    if (!keepData) rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  shell.stdin.on('error', () => {});
  saveRecord();

  return {
    pid: shell.pid,
    launch(launch) {
      if (!isWatching)
        throw new Error(
          `${launch.name} was not started: the guard process that stops it was killed, so it could outlive this program. Next: restart this program.`,
        );
      const logFile = join(directory, 'log', `${launch.name}.log`);
      const logStart = rotateLog(logFile);
      const log = openSync(logFile, 'a', 0o600);
      const child = spawnDetached(['-c', WAIT_THEN_RUN, launch.name, launch.command, ...launch.args], {
        stdio: ['pipe', log, log],
        cwd: directory,
        env: launch.env,
      });
      closeSync(log);
      child.stdin.on('error', () => {});
      sendToGuard(`group ${child.pid}`);
      if (launch.polite && !launch.container) sendToGuard(`polite ${child.pid} ${launch.stopSignal ?? 'SIGTERM'}`);
      if (launch.container) sendToGuard(`container ${launch.container.engine} ${launch.container.name}`);
      const handle = createHandle(child, logFile, logStart, launch);
      running.set(child.pid, { process: identify(child.pid), handle, container: launch.container });
      saveRecord();
      void handle.exited.then(() => {
        running.delete(child.pid);
        sendToGuard(`ended ${child.pid}`);
        saveRecord();
      });
      child.stdin.end('go\n');
      return handle;
    },
    stop() {
      stopping ??= (async () => {
        isWatching = false;
        shell.ref();
        shell.stdin.end();
        if (shell.exitCode === null && shell.signalCode === null) await once(shell, 'exit');
        await Promise.all([...running.values()].map((one) => one.handle.ended()));
      })();
      return stopping;
    },
  };
}

function createHandle(child: DetachedProcess, logFile: string, logStart: number, launch: Launch): Running {
  const { name, container, stopSignal = 'SIGTERM' } = launch;
  let hasExited = false;
  const exited = new Promise<void>((resolve) => {
    child.once('exit', () => {
      hasExited = true;
      resolve();
    });
  });
  return {
    pid: child.pid,
    logFile,
    logStart,
    exited,
    get hasExited() {
      return hasExited;
    },
    signal(signal) {
      if (hasExited) return;
      if (container)
        execFile(
          container.engine,
          containerSignal(signal === 'SIGTERM' ? stopSignal : signal, container.name),
          () => {},
        );
      // SIGTERM goes to the main process only, which ends its own children. Other signals must reach every process of
      // the server.
      else if (signal === 'SIGTERM') child.kill(stopSignal);
      else killGroup(child.pid, signal);
    },
    // The child process does not keep Node running, but this timer does.
    ended: (withinMs = EXIT_MS) =>
      unlessLate(systemClock, withinMs, exited, () =>
        Promise.reject<never>(
          new Error(`${name} (process ${child.pid}) did not end within ${withinMs} ms. Next: kill -9 ${child.pid}`),
        ),
      ),
  };
}

function containerSignal(signal: string, name: string): string[] {
  if (signal === 'SIGSTOP') return ['pause', name];
  if (signal === 'SIGCONT') return ['unpause', name];
  return ['kill', '--signal', signal, name];
}

type DetachedProcess = ChildProcess & { readonly pid: number; readonly stdin: NonNullable<ChildProcess['stdin']> };

function spawnDetached(args: readonly string[], options: Parameters<typeof spawn>[2]): DetachedProcess {
  // Detached into its own session, out of reach of Ctrl-C, so that this process controls the shutdown order.
  const child = spawn('/bin/sh', [...args], { ...options, detached: true });
  child.on('error', () => {});
  if (child.pid === undefined || !child.stdin) {
    throw new Error(
      '/bin/sh could not be started, so private servers cannot be started either. Next: try `/bin/sh -c true`.',
    );
  }
  // A program that never calls stop() can still exit. That closes the pipe, and the guard cleans up.
  child.unref();
  (child.stdin as unknown as { unref?: () => void }).unref?.();
  return child as DetachedProcess;
}

/** PATH with the usual system directories added, since the PATH of a service manager may lack them. */
export function searchPath(env: NodeJS.ProcessEnv = process.env): string {
  const own = (env.PATH ?? '').split(':').filter((part) => part !== '');
  return [...new Set([...own, '/usr/local/bin', '/usr/bin', '/bin', '/usr/sbin', '/sbin'])].join(':');
}

/** The environment variables by which Docker and Podman find their engine. */
export function containerEnvironment(): Record<string, string> {
  const names = ['HOME', 'XDG_RUNTIME_DIR', 'DOCKER_HOST', 'DOCKER_CONTEXT', 'DOCKER_CONFIG', 'CONTAINER_HOST'];
  return Object.fromEntries(names.flatMap((name) => (process.env[name] ? [[name, process.env[name] as string]] : [])));
}

/** Renames a large log. Returns the size of the log file afterwards. */
function rotateLog(logFile: string): number {
  const size = statSync(logFile, { throwIfNoEntry: false })?.size ?? 0;
  if (size < LOG_LIMIT_BYTES) return size;
  renameSync(logFile, `${logFile}.old`);
  return 0;
}
