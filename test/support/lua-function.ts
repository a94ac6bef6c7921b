// Calls single functions of a Lua script, to test rules that the calls of a store reach only with difficulty.
import { EmbeddedServer } from '../../src/base/redis/embedded/server.js';
import { luaText } from '../../src/base/redis/lua.js';
import { systemClock } from '../../src/base/time/clock.js';

/**
 * Runs `body` after the top-level functions `names` of the file at `path`, on a new server. The body gets the arguments
 * as `given`, and its result returns as JSON. `preamble` defines what else the functions use.
 */
export function luaFunction<Result>(path: string, names: readonly string[], body: string, preamble = '') {
  const functions = names.map((name) => {
    const found = new RegExp(`^local function ${name}\\((.* end$|[^]*?^end$)`, 'm').exec(luaText(path));
    if (found === null) throw new Error(`${path}.lua has no function ${name}`);
    return found[0];
  });
  const source = `local given = cjson.decode(ARGV[1])\n${preamble}\n${functions.join('\n')}
    return cjson.encode({ result = (function() ${body} end)() })`;
  return (...given: unknown[]): Result => {
    const server = new EmbeddedServer(systemClock, Math.random);
    return JSON.parse(server.evaluate({ path, source }, [JSON.stringify(given)]) as string).result;
  };
}
