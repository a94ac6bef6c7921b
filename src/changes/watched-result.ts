// Notices when the application reads a field that the recorded result of a step lacks. It uses proxies, which
// structuredClone() refuses.
import { isPlain } from '../ai/exact.js';

/** The language and the engine look for these in any value. */
const PROBED = new Set(['then', 'toJSON']);

/** `onMissing` receives a path such as 'items[].usd'. Modifies `value`. */
export function watched<T>(value: T, onMissing: (path: string) => void, path = ''): T {
  if (Array.isArray(value)) return value.map((item) => watched(item, onMissing, `${path}[]`)) as T;
  if (!isPlain(value)) return value;
  const pathOf = (name: string): string => (path === '' ? name : `${path}.${name}`);
  for (const [name, field] of Object.entries(value))
    Object.defineProperty(value, name, { value: watched(field, onMissing, pathOf(name)) });
  const get = (target: object, name: string | symbol): unknown => {
    if (typeof name === 'string' && !(name in target) && !PROBED.has(name) && !isCalledByLibrary(get))
      onMissing(pathOf(name));
    return Reflect.get(target, name);
  };
  return new Proxy(value, { get }) as T;
}

/** Validators and SDKs read all their optional fields. */
function isCalledByLibrary(callee: (...args: never[]) => unknown): boolean {
  const trace = { stack: '' };
  Error.captureStackTrace(trace, callee);
  return /node_modules|\bnode:|\(<anonymous>\)/.test(trace.stack.split('\n')[1] ?? '');
}
