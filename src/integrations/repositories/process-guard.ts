// Kills an agent's child programs if the agent dies, even by SIGKILL. A small shell reads the ids of the
// running process groups from stdin. When the agent dies, the kernel closes that pipe and the shell kills the groups.
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';

type Guard = ChildProcessByStdio<Writable, null, null>;

/** A variable by which the descendants of a program are found after they have left its process group. */
export const MARK = 'MUSTER_PROCESS_MARK';

// A small image of Linux may lack ps, and other systems lack /proc. The brackets keep grep from finding itself.
const SEARCHES = {
  proc: `
with_mark() { grep -lsF "${MARK}=$1" /proc/[0-9]*/environ | cut -d/ -f3; }
children() { grep -ls "^PPid:[[:space:]]*$1\\$" /proc/[0-9]*/status | cut -d/ -f3; }`,
  ps: `
with_mark() { ps axeww -o pid= -o command= | grep "${MARK}[=]$1" | while read -r pid rest; do echo "$pid"; done; }
children() { pgrep -P "$1"; }`,
};
const SEARCH = process.platform === 'linux' ? 'proc' : 'ps';

// A child that has cleared its environment is found through its parent, which is stopped so that it starts no other.
const killingMarked = (search: keyof typeof SEARCHES): string => `${SEARCHES[search]}
kill_tree() {
  kill -STOP "$1" || return
  for child in $(children "$1"); do kill_tree "$child"; done
  kill -KILL "$1"
}
marked() {
  for round in 1 2 3 4 5 6 7 8 9 10; do
    found=$(with_mark "$1")
    [ -n "$found" ] || break
    for pid in $found; do kill_tree "$pid"; done
  done
}`;

// The shell ignores signals that are sent to a whole session, because it must outlive the programs.
const script = `${killingMarked(SEARCH)}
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
  [ -z "\${one#*:}" ] || marked "\${one#*:}"
  kill -KILL -"\${one%%:*}"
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

/** Kills the processes whose MARK is `mark`, and their descendants. */
export async function killMarked(mark: string, search: keyof typeof SEARCHES = SEARCH): Promise<void> {
  const command = `${killingMarked(search)}\nmarked "$0"`;
  await once(spawn('/bin/sh', ['-c', command, mark], { stdio: 'ignore', env: {} }), 'exit');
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
