// Finds the Lua scripts of the task store, for tests that load, watch or call one directly.
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { luaText } from '../../src/base/redis/lua.js';
import { loadScript, type Script } from '../../src/base/redis/script.js';

/** Every script that changes or reads tasks starts with the prelude. */
export const taskScripts: readonly Script[] = readdirSync(join(__dirname, '../../src/core'), {
  recursive: true,
  encoding: 'utf8',
})
  .filter((file) => file.endsWith('.lua'))
  .map((file) => `core/${file.slice(0, -'.lua'.length)}`)
  .filter((path) => /^-- @include (\S+\/)?prelude$/m.test(luaText(path)))
  .map((path) => loadScript('', path));

export const taskScriptNamed = (name: string): Script | undefined =>
  taskScripts.find(({ path }) => basename(path) === name);
