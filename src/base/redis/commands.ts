// Runs plain commands atomically. A full Redis refuses commands that add data, and every MULTI, even one that only
// reads. Inside a script it accepts them, so stores send both through these functions.
import type { Redis } from 'ioredis';
import { type Argument, counted, loadReader, loadScript, type Reply, runScript, type Script } from './script.js';

/** The name of a command and its arguments. Lua accepts at most 8,000 of them. */
export type Command = readonly [name: string, ...args: Argument[]];

const reader = loadReader('base/redis', 'commands');
const writer = loadScript('base/redis', 'commands');
const checker = loadScript('base/redis', 'may-run');

function run(script: Script, redis: Redis, prefix: string, commands: readonly Command[]): Promise<Reply[]> {
  return runScript(redis, script, [prefix, ...counted(commands)]) as Promise<Reply[]>;
}

/** Resolves to the raw reply of each command. Rejects with STORE_UNAVAILABLE. */
export const writeAll = (redis: Redis, prefix: string, commands: readonly Command[]): Promise<Reply[]> =>
  run(writer, redis, prefix, commands);

/** Like writeAll(), for commands that only read. Works while Redis rejects writes. */
export const readAll = (redis: Redis, prefix: string, commands: readonly Command[]): Promise<Reply[]> =>
  run(reader, redis, prefix, commands);

/** Whether the user of the connection may run each command. */
export const mayRun = async (redis: Redis, prefix: string, commands: readonly Command[]): Promise<boolean[]> =>
  (await run(checker, redis, prefix, commands)).map(Boolean);

/** The time of the server, in ms since 1970. */
export async function serverTime(redis: Redis): Promise<number> {
  const [seconds, micros] = await redis.time();
  return Number(seconds) * 1000 + Math.floor(Number(micros) / 1000);
}
