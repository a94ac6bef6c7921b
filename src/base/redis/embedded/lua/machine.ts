// Instantiates the WebAssembly build of Lua, and offers its C API. The JavaScript of its package is not used, because
// that starts asynchronously, and converts strings as UTF-8.

/** The functions of lua.h and lauxlib.h that are used, and those of Emscripten. Pointers are numbers. */
export type CApi = Record<
  | `lua_${'checkstack' | 'createtable' | 'error' | 'gc' | 'gettop' | 'next' | 'objlen' | 'pcall' | 'settop' | 'type'}`
  | `lua_push${'boolean' | 'cclosure' | 'lightuserdata' | 'lstring' | 'nil' | 'number'}`
  | `lua_raw${'get' | 'geti' | 'set' | 'seti'}`
  | `lua_to${'boolean' | 'lstring' | 'number'}`
  | `luaL_${'loadbuffer' | 'newstate' | 'openlibs' | 'ref'}`
  | 'realloc'
  | 'setThrew'
  | '_emscripten_stack_restore'
  | 'emscripten_stack_get_current'
  | 'emscripten_stack_init'
  | '__wasm_call_ctors',
  (...args: number[]) => number
>;

interface FunctionTable {
  get(index: number): (...args: number[]) => void;
  set(index: number, callee: unknown): void;
  grow(count: number): number;
}
interface Exports extends CApi {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly __indirect_function_table: FunctionTable;
}
/** The types of Node do not declare it. */
declare const WebAssembly: {
  readonly Module: { new (binary: Uint8Array): object; imports(module: object): { name: string }[] };
  readonly Instance: new (module: object, imports: object) => { readonly exports: unknown };
};

const PAGE_BYTES = 65_536;
/** Thrown to unwind the stack of C, when Lua raises an error. */
const LONGJMP = Symbol('longjmp');
/** A module that exports its import `e.f: (i32) -> i32` as `f`, since a table holds only WebAssembly functions. */
const REEXPORT = Buffer.from('0061736d0100000001060160017f017f02070101650166000007050101660000', 'hex');

export class Machine {
  readonly c: CApi;
  /** Replaced whenever the memory grows. */
  heap: Buffer;
  readonly #exports: Exports;

  constructor() {
    const { luaBinary } = require('./binary.js') as typeof import('./binary.js');
    const module = new WebAssembly.Module(luaBinary());
    // Scripts get no files, time or environment.
    const absent = WebAssembly.Module.imports(module).map(({ name }) => [name, () => unavailable(name)]);
    const imports = { ...Object.fromEntries(absent), ...this.#runtime() };
    this.#exports = new WebAssembly.Instance(module, { env: imports, wasi_snapshot_preview1: imports })
      .exports as Exports;
    this.c = { ...this.#exports };
    this.heap = Buffer.from(this.#exports.memory.buffer);
    this.c.emscripten_stack_init();
    this.c.__wasm_call_ctors();
  }

  /** Returns a pointer by which C can call the function. */
  pointerTo(f: () => number): number {
    const table = this.#exports.__indirect_function_table;
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(REEXPORT), { e: { f } });
    const index = table.grow(1);
    table.set(index, (exports as { f: unknown }).f);
    return index;
  }

  /** What code from Emscripten expects of its host. */
  #runtime(): Record<string, (...args: never[]) => unknown> {
    return {
      invoke_vii: (pointer: number, first: number, second: number) => {
        const stack = this.c.emscripten_stack_get_current();
        try {
          this.#exports.__indirect_function_table.get(pointer)(first, second);
        } catch (thrown) {
          this.c._emscripten_stack_restore(stack);
          if (thrown !== LONGJMP) throw thrown;
          this.c.setThrew(1, 0);
        }
      },
      _emscripten_throw_longjmp: () => {
        throw LONGJMP;
      },
      emscripten_resize_heap: (size: number) => {
        const { memory } = this.#exports;
        memory.grow(Math.ceil(((size >>> 0) * 1.2 - this.heap.length) / PAGE_BYTES));
        this.heap = Buffer.from(memory.buffer);
        return 1;
      },
      environ_sizes_get: (count: number, size: number) => {
        for (const pointer of [count, size]) this.heap.writeUInt32LE(0, pointer);
        return 0;
      },
      environ_get: () => 0,
    };
  }
}

function unavailable(name: string): never {
  throw new Error(`Lua has called ${name}(), which the embedded server does not provide`);
}
