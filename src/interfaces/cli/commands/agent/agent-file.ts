// Loads an agent file and finds its agents. Bare capability handlers are combined into one agent.
import { basename, dirname, extname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type AgentDefinition, agent } from '../../../../app/agent/define.js';
import { errorMessage } from '../../../../base/errors/record.js';
import type { Offer } from '../../../../core/worker/capability.js';
import { fileNotRun } from './find-file.js';
import { manifestOf } from './report-imports.js';

/** `id`: the agent id, if the file exports only handlers. Throws FILE_NOT_RUN with advice on fixing the file. */
export async function agentsOf(file: string, id: string | undefined): Promise<readonly AgentDefinition[]> {
  const loaded = await loadModule(file);
  const found = exportsOf(loaded);
  const agents = found.filter(isAgent);
  if (agents.length > 0) {
    if (id !== undefined) throw fileNotRun(file, `its agents already have ids (${idsOf(agents)})`, 'omit --id');
    return agents;
  }
  const offers = found.filter(isOffer);
  if (offers.length > 0) return [agent(id ?? idFrom(file), offers)];
  const contract = found.find(isContract);
  if (contract !== undefined)
    throw fileNotRun(
      file,
      `its capability '${contract.name}' has no handler`,
      'export the result of its handle(): `export default greet.handle((input) => ...)`',
    );
  throw fileNotRun(
    file,
    isEmpty(loaded) ? 'it exports nothing' : 'it exports neither an agent nor a capability with a handler',
    "end it with `export default agent('my-agent', handler)`, without start(). If it starts its agent itself, run it with node",
  );
}

/** Wrapped in a string, because the build would rewrite import() to require(), which cannot load ES modules. */
const importModule = new Function('url', 'return import(url)') as (url: string) => Promise<Record<string, unknown>>;

/** Throws FILE_NOT_RUN. A CommonJS module is the default export. */
export async function loadModule(file: string): Promise<Record<string, unknown>> {
  try {
    // ts-node and swc register their TypeScript loaders for require(), and import() does not use those.
    const isRequired =
      file.endsWith('.cjs') || (!/\.m?js$/.test(file) && require.extensions[extname(file)] !== undefined);
    return isRequired ? { default: require(file) } : await importModule(pathToFileURL(file).href);
  } catch (error) {
    const advice = manifestAdvice(file, error);
    if (advice === undefined && error instanceof SyntaxError && !hasPosition(error)) return throwUncaught(error);
    throw fileNotRun(file, `it cannot be loaded: ${whereOf(error)}`, advice ?? nextOf(error), error);
  }
}

/** Rethrows a syntax error as uncaught. Only then does Node print the source line, which the error itself lacks. */
function throwUncaught(error: Error): Promise<never> {
  setImmediate(() => {
    throw error;
  });
  return new Promise(() => undefined);
}

/** Whether a stack frame is from user code rather than from Node or Muster. */
const isUserCode = (line: string): boolean =>
  !/node:internal|[\\/]interfaces[\\/]cli[\\/](commands[\\/]agent[\\/])?(agent-|report-imports)/.test(line);
const hasPosition = ({ stack = '' }: Error): boolean =>
  stack.split('\n').some((line) => isUserCode(line) && /:\d+/.test(line));

/** Whether the module exports nothing. An empty CommonJS module has the default export {}. */
const isEmpty = (loaded: Record<string, unknown>): boolean =>
  Object.values(loaded).every((one) => typeof one === 'object' && one !== null && Object.keys(one).length === 0);

/**
 * All distinct exported values, including the members of exported arrays and objects, which covers CommonJS exports.
 */
function exportsOf(loaded: Record<string, unknown>): readonly unknown[] {
  const found = new Set<unknown>();
  const add = (value: unknown, depth: number): void => {
    if (typeof value !== 'object' || value === null || found.has(value)) return;
    found.add(value);
    if (depth > 0 && !isAgent(value) && !isOffer(value) && !isContract(value))
      for (const inner of Object.values(value)) add(inner, depth - 1);
  };
  for (const value of Object.values(loaded)) add(value, 2);
  return [...found];
}

// Duck typing instead of instanceof, because the file may import another copy of this package.
const isAgent = (value: unknown): value is AgentDefinition =>
  has(value, 'id', 'string') && has(value, 'offers', 'object') && has(value, 'start', 'function');
const isOffer = (value: unknown): value is Offer =>
  has(value, 'name', 'string') && has(value, 'record', 'object') && has(value, 'invoke', 'function');
const isContract = (value: unknown): value is { readonly name: string } =>
  has(value, 'name', 'string') && has(value, 'handle', 'function');

function has(value: unknown, field: string, type: 'string' | 'object' | 'function'): boolean {
  return typeof value === 'object' && value !== null && typeof (value as Record<string, unknown>)[field] === type;
}

const idsOf = (agents: readonly AgentDefinition[]): string => agents.map(({ id }) => id).join(', ');

/** 'agents/Code Review.mjs' -> 'code-review' */
function idFrom(file: string): string {
  const id = basename(file, extname(file))
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-+|-+$/g, '');
  return id === '' ? 'agent' : id;
}

/** The error's message with the first lines of its stack in the user's code. */
function whereOf(error: unknown): string {
  if (!(error instanceof Error)) return `it threw ${errorMessage(error)}`;
  const lines = (error.stack ?? String(error)).split('\n').filter((line) => line.trim() !== '' && isUserCode(line));
  return lines
    .slice(0, 6)
    .map((line) => line.trim())
    .join('\n  ');
}

/** What Node and tsx say about the syntax of an ES module in a file that they load as CommonJS. */
const LOADED_AS_COMMONJS =
  /Cannot use (import statement|'import\.meta') outside a module|Unexpected token 'export'|Top-level await is currently not supported with the "cjs"/;

/** The next step if a package.json is at fault, rather than the code. */
function manifestAdvice(file: string, error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, message, stack = '' } = error as NodeJS.ErrnoException;
  if (code === 'ERR_INVALID_PACKAGE_CONFIG' || /^Error parsing:? .*package\.json/.test(message))
    return 'correct that package.json';
  if (code === 'ERR_PACKAGE_PATH_NOT_EXPORTED') return 'correct the import, or "exports" in that package.json';
  if (code === 'ERR_PACKAGE_IMPORT_NOT_DEFINED') return 'correct the import, or "imports" in that package.json';
  if (/is not defined in ES module scope.*"type": "module"/s.test(message))
    return 'use import and export, or remove "type": "module" from that package.json';
  if (!LOADED_AS_COMMONJS.test(message)) return undefined;
  // The error may be in an imported file, which can belong to another package.
  const failed = /^((?:\/|[A-Z]:\\).*?):\d+/m.exec(stack)?.[1] ?? file;
  if (/\.c[jt]s$/.test(failed)) return undefined;
  const manifest = manifestOf(failed);
  return manifest === undefined
    ? `create ${join(dirname(failed), 'package.json')} with {"type": "module"}`
    : `set "type": "module" in ${manifest}`;
}

function nextOf(error: unknown): string {
  const { code, message = '' } = (error ?? {}) as { code?: string; message?: string };
  if (code === 'ERR_MODULE_NOT_FOUND' || code === 'MODULE_NOT_FOUND') {
    const name = /Cannot find (?:package|module) '([^']+)'/.exec(message)?.[1] ?? '';
    if (/^[./~#]|^@\/|^file:/.test(name)) return 'correct the import path';
    return `install it in the folder of the file: npm install ${name}`;
  }
  if (code === 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX')
    return 'use only syntax that Node can erase, or run: npm install tsx';
  return 'correct the file';
}
