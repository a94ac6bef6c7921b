// Runs Redis scripts on Lua 5.1, the version that Redis has, with the parts of its API that Muster uses. Scripts cannot
// create globals, so they keep no state, and all servers of a process share one interpreter.
//
// It differs from Redis in one way that scripts must allow for: string.format('%d') has 32 bits (digits.lua).
import { createHash } from 'node:crypto';
import { type Reply, toBytes, toText } from '../replies.js';
import { Stack } from './stack.js';

/** The pseudo-indexes and options of lua.h. */
const REGISTRY = -10_000;
const GLOBALS = -10_002;
const GC_SET_PAUSE = 6;
/** Collects when the heap has grown to this percentage. Most of the heap is compiled scripts, which never die. */
const GC_PAUSE = 400;

const PRELUDE = `
local host = ...
redis = {
  call = host.call,
  pcall = host.pcall,
  sha1hex = host.sha1hex,
  -- The server has no users.
  acl_check_cmd = function() return true end,
}
cjson = { decode = host.decode, encode = host.encode, null = host.decode('null') }
math.randomseed = host.randomseed
function math.random(low, high)
  if not low then return host.random() end
  if not high then low, high = 1, low end
  return low + math.floor(host.random() * (high - low + 1))
end
io, os, debug, package, require, module, dofile, loadfile, print = nil
setmetatable(_G, {
  __index = function(_, name) error("Script attempted to access nonexistent global variable '" .. name .. "'", 2) end,
  __newindex = function() error('Attempt to modify a readonly table', 2) end,
})`;

/** What a running script can reach. */
export interface Host {
  call(words: string[]): Reply;
  /** A float in [0, 1). */
  random(): number;
}

export class Interpreter {
  readonly #stack = new Stack();
  /** By source: the reference to the compiled script. */
  readonly #compiled = new Map<string, number>();
  #host: Host | undefined;
  /** The state of rand48, once the running script has called math.randomseed(). */
  #seed: bigint | undefined;

  constructor() {
    const stack = this.#stack;
    const { c, L } = stack;
    c.lua_gc(L, GC_SET_PAUSE, GC_PAUSE);
    this.#check(stack.load(PRELUDE, '@prelude'));
    c.lua_createtable(L, 0, 0);
    for (const [name, push] of Object.entries(this.#library())) {
      stack.pushString(name);
      stack.pushFunction(() => this.#callHost(name, push));
      c.lua_rawset(L, -3);
    }
    this.#check(c.lua_pcall(L, 1, 0, 0));
  }

  /** Compiles the script on its first run. Scripts get no KEYS, which only name a slot in a cluster. */
  run(source: string, args: string[], host: Host): Reply {
    const stack = this.#stack;
    const { c, L } = stack;
    this.#host = host;
    this.#seed = undefined;
    try {
      stack.pushString('ARGV');
      stack.pushReply(args);
      c.lua_rawset(L, GLOBALS);
      c.lua_rawgeti(L, REGISTRY, this.#compiled.get(source) ?? this.#compile(source));
      this.#check(c.lua_pcall(L, 0, 1, 0));
      return stack.reply();
    } finally {
      this.#host = undefined;
      c.lua_settop(L, 0);
    }
  }

  #compile(source: string): number {
    const stack = this.#stack;
    this.#check(stack.load(toBytes(source.replace(/^#!.*/, '')), '@user_script'));
    const reference = stack.c.luaL_ref(stack.L, REGISTRY);
    this.#compiled.set(source, reference);
    return reference;
  }

  /** Like Redis, it names the script in the error, by which store-errors.ts knows that the outcome is unknown. */
  #check(status: number): void {
    if (status === 0) return;
    const message = toText(this.#stack.field('err') ?? this.#stack.string(-1));
    const hasCode = /^[A-Z]+ /.test(message);
    throw new Error(`${hasCode ? '' : 'ERR '}${message} script: on @user_script`);
  }

  /** Each function pushes one result. */
  #library(): Record<string, () => void> {
    const stack = this.#stack;
    const { c, L } = stack;
    const call = (): void => stack.pushReply(this.#host!.call(stack.words()));
    return {
      call,
      pcall: call,
      sha1hex: () => stack.pushString(createHash('sha1').update(stack.string(1), 'latin1').digest('hex')),
      decode: () => stack.pushJson(JSON.parse(toText(stack.string(1)))),
      encode: () => stack.pushString(stack.json(1)),
      random: () => c.lua_pushnumber(L, this.#random()),
      randomseed: () => {
        this.#seed = (BigInt(c.lua_tonumber(L, 1) >>> 0) << 16n) | 0x330en;
        c.lua_pushnil(L);
      },
    };
  }

  #callHost(name: string, push: () => void): number {
    const stack = this.#stack;
    try {
      push();
      return 1;
    } catch (error) {
      // Lua itself has raised an error, and is unwinding its stack.
      if (typeof error === 'symbol') throw error;
      const { message } = error as Error;
      if (name === 'pcall') {
        stack.pushJson({ err: message });
        return 1;
      }
      stack.pushString(toBytes(message));
      return stack.c.lua_error(stack.L);
    }
  }

  /** After math.randomseed(), the same numbers as in Redis. */
  #random(): number {
    if (this.#seed === undefined) return this.#host!.random();
    this.#seed = BigInt.asUintN(48, this.#seed * 0x5deece66dn + 11n);
    const max = 2 ** 31 - 1;
    return (Number(this.#seed >> 17n) % max) / max;
  }
}
