// Lua 5.1, compiled to WebAssembly. The build replaces this module with one that contains the binary
// (scripts/build.cjs), since bundlers include only modules.
import { readFileSync } from 'node:fs';

export const luaBinary = (): Uint8Array => readFileSync(require.resolve('wasmoon-lua5.1/dist/liblua5.1.wasm'));
