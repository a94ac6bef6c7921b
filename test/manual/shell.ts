// Runs a shell example in bash. There, `muster` is a function that passes its arguments to the preloaded CLI, because a
// process for each command would cost a second of CPU time.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type Environment, FOLDER, muster } from '../interfaces/cli/terminal.js';

/** A request is one line of fields in Base64: the exported settings, the input, and the arguments. */
const FUNCTIONS = String.raw`
field() { printf %s "$1" | base64 | tr -d '\n'; printf ,; }
muster() {
  local input='' word code out
  for word; do if [ "$word" = - ]; then input=$(cat); fi; done
  { field "$(env | grep ^MUSTER_)"; field "$input"; for word; do field "$word"; done; echo; } >&3
  read -r code out <&3
  printf %s "$out" | base64 -d
  return "$code"
}
npx() { "$@"; }
`;

export interface ShellOptions {
  readonly environment: Environment;
  /** What the reader replaces in the example, such as `ID`, and the addresses of the page. */
  readonly replace?: Readonly<Record<string, string>>;
}

export interface Session {
  readonly out: string;
  /** Of each `muster` command: stdout, followed by stderr. */
  readonly printed: readonly string[];
}

function replaced(script: string, replace: Readonly<Record<string, string>>): string {
  let result = script;
  for (const [from, to] of Object.entries(replace)) {
    const pattern = new RegExp(`(?<!\\w)${from.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')}(?!\\w)`, 'g');
    if (!pattern.test(result)) throw new Error(`The example does not contain '${from}':\n${script}`);
    result = result.replace(pattern, () => to);
  }
  return result;
}

/** The commands of a `console` block, without their output. */
export const typedIn = (transcript: string): string => `${transcript.match(/(?<=^\$ ).*/gm)!.join('\n')}\n`;

/** Rejects if a command fails. */
export async function shell(script: string, { environment, replace = {} }: ShellOptions): Promise<Session> {
  const bash = spawn('bash', ['-eo', 'pipefail', '-c', FUNCTIONS + replaced(script, replace)], {
    cwd: FOLDER,
    env: { PATH: process.env.PATH, ...environment },
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  const ended = Promise.all([text(bash.stdout!), text(bash.stderr!), once(bash, 'exit')]);
  const channel = bash.stdio[3] as Duplex;
  const printed: string[] = [];
  for await (const line of createInterface({ input: channel })) {
    const fields = line.split(',').slice(0, -1);
    const [exported, input, ...words] = fields.map((field) => Buffer.from(field, 'base64').toString());
    const settings = Object.fromEntries([...exported!.matchAll(/^(\w+)=(.*)/gm)].map(([, ...pair]) => pair));
    const { code, out, err } = await muster(words, { ...environment, ...settings }, input);
    printed.push(out + err);
    channel.write(`${code} ${Buffer.from(out).toString('base64')}\n`);
  }
  const [out, err, [code]] = await ended;
  if (code !== 0) throw new Error(`The example exited with ${code}:\n${script}\n${printed.join('\n')}\n${err}`);
  return { out, printed };
}
