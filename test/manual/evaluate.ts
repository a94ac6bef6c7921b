// Runs a JavaScript or TypeScript example in this process, as the body of an async function.
import { transformSync } from 'esbuild';

/** Examples are not typed, since they are read from Markdown. */
// biome-ignore lint/suspicious/noExplicitAny: see above.
export type Untyped = any;

export interface Surroundings {
  /** The names that the page assumes, or globals to replace. */
  readonly given?: object;
  /** An expression that is evaluated after the example, such as `{ first, second }`. Default: its default export. */
  readonly returns?: string;
  /** Loads the modules that it imports. */
  readonly load?: (name: string) => unknown;
}

const IMPORT = /^import .*;$/gm;
const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };

export function evaluate(
  code: string,
  { given = {}, returns = '', load = require }: Surroundings = {},
): Promise<Untyped> {
  const body = code
    .replace(IMPORT, '')
    .replace(/^export default /m, 'return ')
    .replace(/^export (\{.*\};)?/gm, '');
  const source = `${code.match(IMPORT)?.join('\n') ?? ''}\nexport async function $example() {\n${body}\nreturn ${returns};\n}`;
  const compiled = transformSync(source, { loader: 'ts', format: 'cjs', tsconfigRaw }).code;
  const module = { exports: Object({}) };
  new Function('module', 'require', ...Object.keys(given), compiled)(module, load, ...Object.values(given));
  return module.exports.$example();
}

/** A `console` for an example, and what has been printed on it. */
export function aConsole() {
  const lines: unknown[][] = [];
  const print = (...values: unknown[]): void => void lines.push(values);
  return { console: { log: print, error: print }, lines };
}
