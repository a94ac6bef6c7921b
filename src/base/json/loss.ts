// Finds values that JSON cannot represent or silently changes: JSON.stringify throws for a BigInt or a cycle, a Map
// becomes {}, and NaN becomes null. Dead-letter fingerprints hash the messages here, so do not reword them.

/** Deeper values are either cyclic or rejected as too deep. */
const MAX_DEPTH = 64;

interface Loss {
  /** Field names, the innermost first. */
  readonly path: string[];
  readonly why: string;
}

const lost = (why: string): Loss => ({ path: [], why });
const TOO_DEEP = lost(`it is nested more than ${MAX_DEPTH} levels deep`);

/**
 * The first such value, as 'path: what it is and what to write instead'. `nulls`: also report the values that
 * callers only warn about, such as NaN and promises.
 * Written for speed: it runs on every submission.
 */
export function jsonLoss(value: unknown, nulls = true): string | undefined {
  const found = lossIn(value, 0, nulls);
  const loss = found === TOO_DEEP ? (findCycle(value, []) ?? found) : found;
  if (loss === undefined) return undefined;
  const path = loss.path.reverse().join('.');
  return path === '' ? loss.why : `${path}: ${loss.why}`;
}

function lossIn(value: unknown, depth: number, nulls: boolean): Loss | undefined {
  if (typeof value === 'number')
    return Number.isFinite(value) || !nulls ? undefined : lost(`${value} is null in JSON; write null, or a text`);
  if (typeof value !== 'object' && typeof value !== 'bigint') return undefined;
  if (value === null) return undefined;
  if (isPlain(value) && depth <= MAX_DEPTH) return lossInside(value, depth, nulls);
  // Not util.types, which `muster/client` cannot load. Unlike instanceof, this also works for values of another realm.
  const kind = Object.prototype.toString.call(value);
  if (kind === '[object Date]')
    return nulls && Number.isNaN((value as Date).getTime()) ? lost('an invalid Date is null in JSON') : undefined;
  // The value defines its own JSON. Some programs add toJSON to BigInt.
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return undefined;
  if (typeof value === 'bigint')
    return lost('a BigInt has no JSON; write String(value), and read it with z.coerce.bigint()');
  if (kind === '[object Set]') return lost('a Set is {} in JSON; write an array, [...set]');
  if (kind === '[object Map]') return lost('a Map is {} in JSON; write Object.fromEntries(map)');
  if (nulls && typeof (value as { then?: unknown }).then === 'function')
    return lost('a promise is {} in JSON; await it');
  if (nulls && kind === '[object Response]') return lost('a Response is {} in JSON; write await response.json()');
  if (depth > MAX_DEPTH) return TOO_DEEP;
  // Skipped for speed: a typed array may have a million numbers.
  if (ArrayBuffer.isView(value)) return undefined;
  return lossInside(value, depth, nulls);
}

/** Whether it is an array or an object literal, as nearly all values are: none of the special cases can apply. */
function isPlain(value: object | bigint): value is object {
  const prototype: unknown = Object.getPrototypeOf(value);
  return (prototype === Object.prototype || prototype === Array.prototype) && !('toJSON' in (value as object));
}

function lossInside(value: object | bigint, depth: number, nulls: boolean): Loss | undefined {
  if (Array.isArray(value)) return lossInList(value, depth, nulls);
  for (const name in value as object) {
    const inner = (value as Record<string, unknown>)[name];
    if (typeof inner === 'string' || typeof inner === 'boolean' || Number.isFinite(inner)) continue;
    const loss = lossIn(inner, depth + 1, nulls);
    if (loss === undefined) continue;
    if (loss !== TOO_DEEP) loss.path.push(name);
    return loss;
  }
  return undefined;
}

/** Iterates by index, since `for in` would convert each index to a string. */
function lossInList(list: readonly unknown[], depth: number, nulls: boolean): Loss | undefined {
  for (let i = 0; i < list.length; i++) {
    const loss = lossIn(list[i], depth + 1, nulls);
    if (loss === undefined) continue;
    if (loss !== TOO_DEEP) loss.path.push(String(i));
    return loss;
  }
  return undefined;
}

/** Whether a value survives JSON unchanged, apart from undefined properties. */
export function isJson(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null) return typeof value !== 'undefined' || depth === 0;
  if (depth > MAX_DEPTH) return false;
  if (Array.isArray(value)) return value.every((item) => isJson(item, depth + 1));
  const prototype = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return false;
  return Object.values(value).every((item) => item === undefined || isJson(item, depth + 1));
}

function findCycle(value: unknown, ancestors: readonly unknown[]): Loss | undefined {
  if (typeof value !== 'object' || value === null || ancestors.length > MAX_DEPTH) return undefined;
  if (ancestors.includes(value)) return lost('it holds itself');
  for (const [name, inner] of Object.entries(value)) {
    const loss = findCycle(inner, [...ancestors, value]);
    if (loss === undefined) continue;
    loss.path.push(name);
    return loss;
  }
  return undefined;
}
