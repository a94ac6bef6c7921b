// Kills an agent's child programs if the agent dies, even by SIGKILL. A small shell reads the ids of the
// running process groups from stdin. When the agent dies, the kernel closes that pipe and the shell kills the groups.
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';

type Guard = ChildProcessByStdio<Writable, null, null>;

/** A variable by which the descendants of a program are found after they have left its process group. */
export const MARK = 'MUSTER_PROGRAM';

// Only Linux has /proc. The search is repeated, since a process may start another before it is killed.
const KILL_MARKED = `
marked() {
  for round in 1 2 3 4 5 6 7 8 9 10; do
    found=$(grep -lsF "${MARK}=$1" /proc/[0-9]*/environ)
    [ -n "$found" ] || break
    for file in $found; do file=\${file#/proc/}; kill -KILL "\${file%/environ}"; done
  done
}`;

// The shell ignores signals that are sent to a whole session, because it must outlive the programs.
const script = `${KILL_MARKED}
groups=
trap '' HUP INT TERM
without() { for one in $groups; do [ "$one" = "$1" ] || printf ' %s' "$one"; done; }
while read -r verb group; do
  case $verb in
    began) groups="$groups $group" ;;
    ended) groups=$(without "$group") ;;
  esac
done
for one in $groups; do
  kill -KILL -"\${one%%:*}"
  [ -z "\${one#*:}" ] || marked "\${one#*:}"
done 2>/dev/null
`;

let guard: Guard | null = null;

/** Registers the process group `pid` to be killed if this process dies, with every process whose MARK is `mark`. */
export function guardGroup(pid: number, mark = ''): void {
  guard ??= startGuard();
  guard.stdin.write(`began ${pid}:${mark}\n`);
}

/** Call when the group has exited, because the kernel may reuse its id. */
export function unguardGroup(pid: number, mark = ''): void {
  guard?.stdin.write(`ended ${pid}:${mark}\n`);
}

export async function killMarked(mark: string): Promise<void> {
  await once(spawn('/bin/sh', ['-c', `${KILL_MARKED}\nmarked "$0"`, mark], { stdio: 'ignore', env: {} }), 'exit');
}

function startGuard(): Guard {
  const started = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'ignore', 'ignore'], detached: true, env: {} });
  const forget = () => {
    guard = null;
  };
  // Without the shell, programs are still killed when their task ends or the agent exits normally: see command.ts.
  started.once('error', forget);
  started.once('exit', forget);
  started.stdin.once('error', forget);
  // The shell and its stdin must not keep the agent alive.
  started.unref();
  (started.stdin as Socket).unref();
  return started;
}
