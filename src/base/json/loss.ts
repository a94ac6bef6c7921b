// Finds the values that JSON cannot represent or silently changes: JSON.stringify throws for a BigInt or a cycle, a Map
// becomes {}, and NaN becomes null. The ordinary conversions are no loss: `toJSON`, as of a date, and omitted `undefined`.
// Dead-letter fingerprints hash the messages here, so do not reword them.

/** Deeper values are either cyclic or rejected as too deep. */
export const MAX_DEPTH = 64;

interface Loss {
  /** Field names, the innermost first. */
  readonly path: string[];
  readonly why: string;
}

const lost = (why: string | undefined): Loss | undefined => (why === undefined ? undefined : { path: [], why });
const TOO_DEEP: Loss = { path: [], why: '' };

/** The first such value, as 'path: what it is and what to write instead'. Written for speed: it runs for every task. */
export function jsonLoss(value: unknown, maxDepth = MAX_DEPTH): string | undefined {
  const found = lossIn(value, maxDepth, false);
  const loss = found === TOO_DEEP ? findCycle(value, [], maxDepth) : found;
  if (loss === undefined) return found && `it is nested more than ${maxDepth} levels deep`;
  return atPath(loss.path.reverse(), loss.why);
}

export const atPath = (path: readonly (string | number)[], why: string): string =>
  path.length === 0 ? why : `${path.join('.')}: ${why}`;

/**
 * `isInInstance`: the value belongs to an instance of a class, whose functions are its methods rather than its data.
 * `isConverted`: it is the result of a `toJSON`, which JSON.stringify does not convert again.
 */
function lossIn(value: unknown, levels: number, isInInstance: boolean, isConverted = false): Loss | undefined {
  if (typeof value === 'number')
    return Number.isFinite(value) ? undefined : lost(`${value} is null in JSON; write null, or a text`);
  if (typeof value === 'function' || typeof value === 'symbol') return isInInstance ? undefined : lost(codeLoss(value));
  if (value === null || (typeof value !== 'object' && typeof value !== 'bigint')) return undefined;
  // Some programs add toJSON to BigInt.
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON === 'function' && !isConverted) {
    // The JSON of a Buffer is large, and has only numbers.
    if (tagOf(value) === 'Date' || ArrayBuffer.isView(value)) return lost(dateLoss(value));
    return lossIn(toJSON.call(value, ''), levels, true, true);
  }
  if (typeof value === 'bigint')
    return lost('a BigInt has no JSON; write String(value), and read it with z.coerce.bigint()');
  if (levels < 0) return TOO_DEEP;
  if (Array.isArray(value)) return lossInList(value, levels, isInInstance);
  if (!isInstance(value)) return lossInFields(value, levels, isInInstance);
  return lost(builtInLoss(value) ?? instanceLoss(value)) ?? lossInFields(value, levels, true);
}

function lossInFields(value: object, levels: number, isInInstance: boolean): Loss | undefined {
  for (const name in value) {
    const inner = (value as Record<string, unknown>)[name];
    if (typeof inner === 'string' || typeof inner === 'boolean' || Number.isFinite(inner)) continue;
    const loss = lossIn(inner, levels - 1, isInInstance);
    if (loss === undefined) continue;
    if (loss !== TOO_DEEP) loss.path.push(name);
    return loss;
  }
  return undefined;
}

/** Iterates by index, since `for in` would convert each index to a string. */
function lossInList(list: readonly unknown[], levels: number, isInInstance: boolean): Loss | undefined {
  for (let i = 0; i < list.length; i++) {
    const loss = lossIn(list[i], levels - 1, isInInstance);
    if (loss === undefined) continue;
    if (loss !== TOO_DEEP) loss.path.push(String(i));
    return loss;
  }
  return undefined;
}

/** Not util.types, which `muster/client` cannot load. Unlike instanceof, this also works for values of another realm. */
const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1);

/** Whether it has a class other than Object. */
export function isInstance(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype !== Object.prototype && prototype !== null && Object.getPrototypeOf(prototype) !== null;
}

export const codeLoss = (value: unknown): string =>
  typeof value === 'function' ? 'a function is omitted in JSON; call it, or leave it out' : 'a symbol has no JSON';

export const dateLoss = (value: unknown): string | undefined =>
  tagOf(value) === 'Date' && Number.isNaN((value as Date).getTime()) ? 'an invalid Date is null in JSON' : undefined;

/** The classes that the record of a step keeps, but JSON does not. */
function builtInLoss(value: object): string | undefined {
  const tag = tagOf(value);
  if (tag === 'Set') return 'a Set is {} in JSON; write an array, [...set]';
  if (tag === 'Map') return 'a Map is {} in JSON; write Object.fromEntries(map)';
  if (tag === 'Error') return 'an Error has no message in JSON; throw it, or write error.message';
  if (ArrayBuffer.isView(value)) return `a ${tag} is an object in JSON; write Array.from(value)`;
  return undefined;
}

/** What a copy of its own fields would lose. A private field shows only through a getter, or by the lack of other fields. */
export function instanceLoss(value: object): string | undefined {
  if (typeof (value as { then?: unknown }).then === 'function') return 'a promise is {} in JSON; await it';
  if (tagOf(value) === 'Response') return 'a Response is {} in JSON; write await response.json()';
  const instance = `an instance of ${value.constructor?.name || 'a class'}`;
  const getter = gettersOf(value).find((name) => !Object.hasOwn(value, name));
  const advice = 'write an object with the fields that you need, or give the class a toJSON()';
  if (getter !== undefined) return `${instance} has no '${getter}' in JSON; ${advice}`;
  return Object.keys(value).length === 0 ? `${instance} is {} in JSON; ${advice}` : undefined;
}

/** The nearest first, without Object.prototype. */
export function prototypesOf(value: object): object[] {
  const at: object | null = Object.getPrototypeOf(value);
  return at === null || Object.getPrototypeOf(at) === null ? [] : [at, ...prototypesOf(at)];
}

/** The names of the getters of its classes. */
export const gettersOf = (value: object): string[] =>
  prototypesOf(value).flatMap((at) =>
    Object.entries(Object.getOwnPropertyDescriptors(at)).flatMap(([name, { get }]) => (get ? [name] : [])),
  );

function findCycle(value: unknown, ancestors: readonly unknown[], maxDepth: number): Loss | undefined {
  if (typeof value !== 'object' || value === null || ancestors.length > maxDepth) return undefined;
  if (ancestors.includes(value)) return lost('it holds itself');
  for (const [name, inner] of Object.entries(value)) {
    const loss = findCycle(inner, [...ancestors, value], maxDepth);
    if (loss === undefined) continue;
    loss.path.push(name);
    return loss;
  }
  return undefined;
}
