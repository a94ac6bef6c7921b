// A Lua state, and the conversions between its stack and JavaScript: those of Redis for replies, and of cjson for JSON.
import { numberText, type Reply, Status, toBytes } from '../replies.js';
import { type CApi, Machine } from './machine.js';

/** The results of lua_type(). */
const NIL = 0;
const BOOLEAN = 1;
const LIGHT_USERDATA = 2;
const NUMBER = 3;
const STRING = 4;
const TABLE = 5;

/** Below this length, a loop copies a string faster than a native call. */
const SHORT = 48;
/** The slots that one level of a nested table needs. */
const LEVEL_SLOTS = 4;

export class Stack {
  readonly c: CApi;
  /** The lua_State. */
  readonly L: number;
  readonly #machine = new Machine();
  #scratch = 0;
  #scratchSize = 0;

  constructor() {
    this.c = this.#machine.c;
    this.L = this.c.luaL_newstate();
    this.c.luaL_openlibs(this.L);
  }

  /** Pushes the compiled chunk and returns 0, or pushes an error. */
  load(source: string, name: string): number {
    const start = this.#write(`${name}\0${source}`);
    return this.c.luaL_loadbuffer(this.L, start + name.length + 1, source.length, start);
  }

  /** `f` returns the number of results that it has pushed. */
  pushFunction(f: () => number): void {
    this.c.lua_pushcclosure(this.L, this.#machine.pointerTo(f), 0);
  }

  pushString(bytes: string): void {
    this.c.lua_pushlstring(this.L, this.#write(bytes), bytes.length);
  }

  pushReply(reply: Reply): void {
    if (typeof reply === 'string') this.pushString(reply);
    else if (typeof reply === 'number') this.c.lua_pushnumber(this.L, reply);
    else if (reply === null) this.c.lua_pushboolean(this.L, 0);
    else if (reply instanceof Status) this.pushJson({ ok: reply.text });
    else this.#pushList(reply, this.pushReply);
  }

  pushJson(value: unknown): void {
    const { c, L } = this;
    if (typeof value === 'string') this.pushString(toBytes(value));
    else if (typeof value === 'number') c.lua_pushnumber(L, value);
    else if (typeof value === 'boolean') c.lua_pushboolean(L, Number(value));
    else if (value === null) c.lua_pushlightuserdata(L, 0);
    else if (Array.isArray(value)) this.#pushList(value, this.pushJson);
    else {
      this.#reserveLevel();
      c.lua_createtable(L, 0, 0);
      for (const [name, member] of Object.entries(value as object)) {
        this.pushString(toBytes(name));
        this.pushJson(member);
        c.lua_rawset(L, -3);
      }
    }
  }

  string(index: number): string {
    const start = this.c.lua_tolstring(this.L, index, 0);
    const length = this.c.lua_objlen(this.L, index);
    const { heap } = this.#machine;
    // Most are the names of fields.
    if (length === 1) return String.fromCharCode(heap[start]!);
    if (length === 2) return String.fromCharCode(heap[start]!, heap[start + 1]!);
    return heap.toString('latin1', start, start + length);
  }

  /** The arguments of the running function, as the words of a command. */
  words(): string[] {
    const { c, L } = this;
    const words: string[] = [];
    for (let index = 1, count = c.lua_gettop(L); index <= count; index++) {
      const type = c.lua_type(L, index);
      if (type === STRING) words.push(this.string(index));
      else if (type === NUMBER) words.push(numberText(c.lua_tonumber(L, index)));
      else throw new Error('ERR Lua redis lib command arguments must be strings or integers');
    }
    return words;
  }

  /** The string in a field of the value on top, if that is a table. */
  field(name: string): string | undefined {
    const { c, L } = this;
    if (c.lua_type(L, -1) !== TABLE) return undefined;
    this.pushString(name);
    c.lua_rawget(L, -2);
    const value = c.lua_type(L, -1) === STRING ? this.string(-1) : undefined;
    c.lua_settop(L, -2);
    return value;
  }

  /** The value on top, as the reply of a script. */
  reply(): Reply {
    const { c, L } = this;
    const type = c.lua_type(L, -1);
    if (type === STRING) return this.string(-1);
    // Adding 0 turns -0 into 0.
    if (type === NUMBER) return Math.trunc(c.lua_tonumber(L, -1)) + 0;
    if (type === BOOLEAN) return c.lua_toboolean(L, -1) ? 1 : null;
    if (type !== TABLE) return null;
    this.#reserveLevel();
    const items: Reply[] = [];
    for (c.lua_rawgeti(L, -1, 1); c.lua_type(L, -1) !== NIL; c.lua_rawgeti(L, -1, items.length + 1)) {
      items.push(this.reply());
      c.lua_settop(L, -2);
    }
    c.lua_settop(L, -2);
    if (items.length > 0) return items;
    const error = this.field('err');
    if (error !== undefined) throw new Error(error);
    const status = this.field('ok');
    return status === undefined ? items : new Status(status);
  }

  /** Like cjson.encode: numbers have 14 digits, slashes are escaped, and an empty table is an object. */
  json(index: number): string {
    const { c, L } = this;
    const type = c.lua_type(L, index);
    if (type === STRING) return JSON.stringify(this.string(index)).replaceAll('/', '\\/').replaceAll('\x7f', '\\u007f');
    if (type === BOOLEAN) return c.lua_toboolean(L, index) ? 'true' : 'false';
    if (type === NIL || type === LIGHT_USERDATA) return 'null';
    if (type === TABLE) return this.#tableJson(index);
    const number = type === NUMBER ? c.lua_tonumber(L, index) : Number.NaN;
    if (!Number.isFinite(number)) throw new Error('Cannot serialise this value');
    return String(Number(number.toPrecision(14)));
  }

  #tableJson(index: number): string {
    const { c, L } = this;
    this.#reserveLevel();
    const members: [name: string, json: string][] = [];
    for (c.lua_pushnil(L); c.lua_next(L, index) !== 0; c.lua_settop(L, -2))
      members.push([this.json(c.lua_gettop(L) - 1), this.json(c.lua_gettop(L))]);
    const isList = members.length > 0 && members.every(([name]) => /^[1-9]\d*$/.test(name));
    if (!isList) return `{${members.map(([name, json]) => `${name.startsWith('"') ? name : `"${name}"`}:${json}`)}}`;
    const items: (string | undefined)[] = [];
    for (const [name, json] of members) items[Number(name) - 1] = json;
    return `[${Array.from(items, (json) => json ?? 'null')}]`;
  }

  #pushList<Item>(items: readonly Item[], push: (this: Stack, item: Item) => void): void {
    this.#reserveLevel();
    this.c.lua_createtable(this.L, items.length, 0);
    for (let i = 0; i < items.length; i++) {
      push.call(this, items[i]!);
      this.c.lua_rawseti(this.L, -2, i + 1);
    }
  }

  #reserveLevel(): void {
    if (this.c.lua_checkstack(this.L, LEVEL_SLOTS) === 0) throw new Error('ERR too many nested tables');
  }

  /** Copies the bytes into the memory of Lua, where they remain until the next call. */
  #write(bytes: string): number {
    if (bytes.length > this.#scratchSize) {
      this.#scratchSize = bytes.length * 2;
      this.#scratch = this.c.realloc(this.#scratch, this.#scratchSize);
    }
    const { heap } = this.#machine;
    const start = this.#scratch;
    if (bytes.length > SHORT) heap.write(bytes, start, 'latin1');
    else for (let i = 0; i < bytes.length; i++) heap[start + i] = bytes.charCodeAt(i);
    return start;
  }
}
