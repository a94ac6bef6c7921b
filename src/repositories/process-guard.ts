// Kills an agent's child programs if the agent dies, even by SIGKILL. A small shell reads the ids of the
// running process groups from stdin. When the agent dies, the kernel closes that pipe and the shell kills the groups.
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';

type Guard = ChildProcessByStdio<Writable, null, null>;

// The shell ignores signals that are sent to a whole session, because it must outlive the programs.
const script = `
groups=
trap '' HUP INT TERM
without() { for one in $groups; do [ "$one" = "$1" ] || printf ' %s' "$one"; done; }
while read -r verb group; do
  case $verb in
    began) groups="$groups $group" ;;
    ended) groups=$(without "$group") ;;
  esac
done
for one in $groups; do kill -KILL -"$one"; done 2>/dev/null
`;

let guard: Guard | null = null;

/** Registers the process group `pid` to be killed if this process dies. */
export function guardGroup(pid: number): void {
  guard ??= startGuard();
  guard.stdin.write(`began ${pid}\n`);
}

/** Call when the group has exited, because the kernel may reuse its id. */
export function unguardGroup(pid: number): void {
  guard?.stdin.write(`ended ${pid}\n`);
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
