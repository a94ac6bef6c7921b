// Loads `muster` once for many test commands, because a fresh process costs almost a second of CPU. Runs one command at
// a time, as main() would in a fresh process, and exits if a command leaks resources.
import fs from 'node:fs';
import { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import type { main as Main } from '../../../src/interfaces/cli/main.js';

/** From the sources, or from the built module that this process was started with. */
const { main } = require(process.argv[2] ?? '../../../src/interfaces/cli/main.js') as { main: typeof Main };

export interface Order {
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly input: string;
  /** The working directory. */
  readonly folder: string;
}
export interface Answer {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** The sockets of a finished command must close within this time, or the process is not reused. */
const TIDY_MS = 500;

const written = { 1: [] as Buffer[], 2: [] as Buffer[] };
let input = Buffer.alloc(0);
let exited: (code: number) => void = () => undefined;

// Intercepts the program's writes to the process streams.
const { writeSync, readSync, fstatSync } = fs;
Object.assign(fs, {
  writeSync: (stream: number, ...rest: [Buffer, number?]) => {
    if (stream !== 1 && stream !== 2) return (writeSync as (...given: unknown[]) => number)(stream, ...rest);
    const bytes = Buffer.from(rest[0].subarray(rest[1] ?? 0));
    written[stream].push(bytes);
    return bytes.length;
  },
  readSync: (stream: number, into: Buffer, ...rest: unknown[]) => {
    if (stream !== 0) return (readSync as (...given: unknown[]) => number)(stream, into, ...rest);
    const read = input.copy(into);
    input = input.subarray(read);
    return read;
  },
  fstatSync: (stream: number, ...rest: []) => (stream === 0 ? { size: 0 } : fstatSync(stream, ...rest)),
});
Object.defineProperty(process, 'stdin', { get: () => Readable.from(input.length > 0 ? [input] : []) });
const leave = process.exit.bind(process);
process.exit = ((code?: number) => exited(code ?? Number(process.exitCode ?? 0))) as typeof process.exit;

const heard = (): Map<string | symbol, readonly unknown[]> =>
  new Map(process.eventNames().map((name) => [name, process.listeners(name as 'exit')]));
const open = (): number => process.getActiveResourcesInfo().length;

async function run({ words, environment, input: given, folder }: Order): Promise<Answer> {
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
  process.chdir(folder);
  input = Buffer.from(given);
  written[1] = [];
  written[2] = [];
  const code = await new Promise<number>((resolve) => {
    exited = resolve;
    void main(words);
  });
  return { code, out: String(Buffer.concat(written[1])), err: String(Buffer.concat(written[2])) };
}

/** Whether the last command released all its resources. */
async function isTidy(before: number, listeners: ReturnType<typeof heard>): Promise<boolean> {
  process.channel?.ref();
  // Exit handlers run only once.
  if (process.listenerCount('exit') > (listeners.get('exit')?.length ?? 0)) return false;
  for (const name of process.eventNames())
    for (const listener of process.listeners(name as 'exit'))
      if (listeners.get(name)?.includes(listener) !== true) process.removeListener(name, listener);
  for (const end = performance.now() + TIDY_MS; open() > before; await delay(2))
    if (performance.now() > end) return false;
  return true;
}

/** The test may have ended meanwhile. */
const send = (message: unknown): void => void process.send!(message, () => undefined);

process.on('disconnect', () => leave());
process.on('message', async (order: Order) => {
  const [before, listeners] = [open(), heard()];
  send(await run(order));
  if (await isTidy(before, listeners)) send('free');
  else leave();
});
