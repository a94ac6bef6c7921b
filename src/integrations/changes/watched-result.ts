// Notices when the application reads a field that the recorded result of a step lacks, or copies the result, after which
// its reads are invisible. It uses proxies, which structuredClone() refuses.
import { join, sep } from 'node:path';
import { isPlain } from '../ai/exact.js';

/** The language and the engine look for these in any value. */
const PROBED = new Set(['then', 'toJSON']);
/** An ES module bundle has no __dirname. */
const OWN_CODE = typeof __dirname === 'string' ? join(__dirname, '../..') + sep : undefined;

/** `onRead` receives a missing path such as 'items[].usd', or undefined for a copy. Modifies `value`. */
export function watched<T>(value: T, onRead: (path: string | undefined) => void, path = ''): T {
  if (Array.isArray(value)) return value.map((item) => watched(item, onRead, `${path}[]`)) as T;
  if (!isPlain(value)) return value;
  const pathOf = (name: string): string => (path === '' ? name : `${path}.${name}`);
  for (const [name, field] of Object.entries(value))
    Object.defineProperty(value, name, { value: watched(field, onRead, pathOf(name)) });
  const get = (target: object, name: string | symbol): unknown => {
    if (typeof name === 'string' && !(name in target) && !PROBED.has(name) && !isLibrary(callersOf(get)[0]))
      onRead(pathOf(name));
    return Reflect.get(target, name);
  };
  const ownKeys = (target: object): (string | symbol)[] => {
    // The engine copies inputs, prompts and states, which are compared or recorded.
    const caller = callersOf(ownKeys).find((line) => !line.includes('<anonymous>)'));
    if (OWN_CODE === undefined || !caller?.includes(OWN_CODE)) onRead(undefined);
    return Reflect.ownKeys(target);
  };
  return new Proxy(value, { get, ownKeys }) as T;
}

/** Validators and SDKs read all their optional fields. */
const isLibrary = (caller = ''): boolean => /node_modules|\bnode:|\(<anonymous>\)/.test(caller);

function callersOf(callee: (...args: never[]) => unknown): string[] {
  const trace = { stack: '' };
  Error.captureStackTrace(trace, callee);
  return trace.stack.split('\n').slice(1);
}
