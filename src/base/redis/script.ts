// Loads Lua scripts from the .lua files beside their store, and runs them by digest (EVALSHA).
import { hash } from 'node:crypto';
import type { Redis } from 'ioredis';
import { BUILT_DIGESTS, type Digests, type Variant } from './digests.js';
import { assemble, resolveLua } from './includes.js';
import { link } from './link.js';
import { luaText } from './lua.js';
import { slotKey } from './slot.js';
import { rejectsWrites, storeError, withStoreErrors } from './store-errors.js';

export interface InProcess {
  /** Takes the script itself, which needs no digest and is never missing. */
  evaluate(script: Script, args: readonly Argument[]): Promise<Reply>;
}

export const isInProcess = (redis: Redis): redis is Redis & InProcess => 'evaluate' in redis;

export const NO_WRITES = '#!lua flags=no-writes\n';
const ALLOW_OOM = '#!lua flags=allow-oom\n';

export type Reply = string | number | null | Reply[];
export type Argument = string | number | Buffer;

export interface Script {
  readonly name: string;
  /** Of its file in src/, without the extension. */
  readonly path: string;
  readonly source: string;
  readonly digest: string;
  /** The same script without writes, for a Redis that rejects writes. */
  readonly readOnly?: Script;
}

/**
 * Loads the script `name.lua` from a folder of src/, with the files that it includes. Every script runs even when
 * Redis is out of memory; memory.ts explains what bounds the memory instead. A script that only reads begins with
 * `#!lua flags=no-writes`, and then also runs when Redis rejects writes.
 */
export function loadScript(folder: string, name: string): Script {
  return scriptOf(folder, name, 'plain');
}

/**
 * Loads a script that mainly reads, and writes only if MAY_WRITE is true. When Redis rejects writes, the script runs
 * with `flags=no-writes` and skips those parts.
 */
export function loadReader(folder: string, name: string): Script {
  const script = scriptOf(folder, name, 'reader');
  const readOnly = scriptOf(folder, name, 'readOnly');
  return Object.assign(script, { readOnly });
}

function scriptOf(folder: string, name: string, variant: Variant): Script {
  // Built on first use.
  let source: string | undefined;
  const path = resolveLua(folder, name);
  let digest = BUILT_DIGESTS[path]?.[variant];
  return {
    name,
    path,
    get source() {
      source ??= firstLines(path, variant) + linked(path);
      return source;
    },
    get digest() {
      digest ??= hash('sha1', this.source);
      return digest;
    },
  };
}

const linked = (path: string): string => link(assemble(path, luaText));

function firstLines(path: string, variant: Variant): string {
  const flags = variant === 'readOnly' || luaText(path).startsWith(NO_WRITES) ? NO_WRITES : ALLOW_OOM;
  const mayWrite = variant === 'plain' ? '' : `local MAY_WRITE = ${variant === 'reader'}\n`;
  return `${flags}local PREFIX = ARGV[1]\n${mayWrite}`;
}

/** The script's entry in BUILT_DIGESTS. The read-only variant is too rare to need one. */
export function digestsOf(path: string): Digests {
  const body = linked(path);
  const digestOf = (variant: Variant): string => hash('sha1', firstLines(path, variant) + body);
  return { plain: digestOf('plain'), reader: digestOf('reader') };
}

/**
 * JSON for Lua scripts. Replaces lone surrogates, left by truncating a string within an emoji, because cjson would fail
 * the whole call.
 */
export function jsonForLua(value: object): string {
  const text = JSON.stringify(value);
  if (!text.includes('\\ud')) return text;
  return text.replace(/\\(?:ud[89a-f]..|.)/g, (escaped) => (escaped.length > 2 ? '\\ufffd' : escaped));
}

/** Joins lists of arguments, each preceded by its length. */
export function counted(lists: readonly (readonly Argument[])[]): Argument[] {
  const all: Argument[] = [];
  for (const list of lists) {
    all.push(list.length);
    for (const argument of list) all.push(argument);
  }
  return all;
}

/**
 * Runs a script by digest, and reloads it if Redis does not have it (restart, SCRIPT FLUSH). The first argument must be
 * the key prefix, from which scripts build their key names. KEYS is empty, except for one key that names the slot in a
 * cluster (slot.ts). Rejects with STORE_UNAVAILABLE.
 */
export async function runScript(redis: Redis, script: Script, args: readonly Argument[]): Promise<Reply> {
  try {
    return await evalScript(redis, script, args);
  } catch (error) {
    if (script.readOnly === undefined || !rejectsWrites(error)) throw error;
    return evalScript(redis, script.readOnly, args);
  }
}

export type ScriptRunner<Scripts> = (name: keyof Scripts, args: readonly Argument[]) => Promise<Reply>;

/**
 * Runs the scripts of a store by name. Their first arguments are the key prefix, the time (empty for the server's own)
 * and `fixed`.
 */
export function scriptRunner<Name extends string>(
  redis: Redis,
  scripts: Readonly<Record<Name, Script>>,
  prefix: string,
  now?: () => number,
  ...fixed: Argument[]
): ScriptRunner<typeof scripts> {
  return (name, args) => runScript(redis, scripts[name], [prefix, now?.() ?? '', ...fixed, ...args]);
}

/** A function call with many more arguments overflows the stack. */
const MAX_SPREAD = 50_000;

async function evalScript(redis: Redis, script: Script, args: readonly Argument[]): Promise<Reply> {
  // Without a digest from the build, this assembles the script, so a mistake in it is not reported as an outage of Redis.
  const { digest } = script;
  if (isInProcess(redis)) return withStoreErrors(() => redis.evaluate(script, args), script.name);
  const slot = slotKey(args[0]);
  const keys = slot === undefined ? [] : [slot];
  if (args.length > MAX_SPREAD) {
    const all = [script.source, keys.length, ...keys, ...args];
    return withStoreErrors(() => redis.call('eval', all) as Promise<Reply>, script.name);
  }
  try {
    return (await redis.evalsha(digest, keys.length, ...keys, ...args)) as Reply;
  } catch (error) {
    if (!(error instanceof Error && error.message.startsWith('NOSCRIPT'))) throw storeError(error, script.name);
  }
  return withStoreErrors(() => redis.eval(script.source, keys.length, ...keys, ...args) as Promise<Reply>, script.name);
}
