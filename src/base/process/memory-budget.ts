// The memory that one process may spend on input from outside: request bodies, messages and files.
//
// Parsed input takes many times its size. Input that could not fit into an idle process is refused before it is parsed,
// and consumers take turns with the rest. The API, which cannot make its callers wait, has api/body-memory.ts.
import { InvalidInput } from '../errors/errors.js';
import type { JsonSize } from '../json/parse.js';

/** Peak bytes of memory per byte of a body: it is decoded, parsed, serialized and digested, possibly as UTF-16. */
export const COST_OF_BYTE = 12;
/** Further bytes per JSON value or field name. A list of empty objects takes far more memory than a string. */
const COST_OF_NODE = 96;
/** Validation stops at the first invalid record of a large body, but records an issue for each of its fields. */
const COST_OF_ISSUE = 1024;
/** The same two for a body that is parsed, but neither validated nor copied. */
export const COST_OF_READ_BYTE = 2.5;
export const COST_OF_READ_NODE = 32;
/** Smaller input always fits, and is not measured. */
export const SMALL_BYTES = 262_144;
/** The part of the capacity that one input, or one caller, may have. */
export const SHARE = 0.8;

export const costOfParsing = ({ nodes, widest }: JsonSize): number => nodes * COST_OF_NODE + widest * COST_OF_ISSUE;

let capacity: number | undefined;

/** Leaves the rest of the heap, and of a container's memory, to the process itself. */
export function defaultCapacity(): number {
  // Loaded lazily, since most processes never ask.
  const { getHeapStatistics } = require('node:v8') as typeof import('node:v8');
  capacity ??= Math.min(getHeapStatistics().heap_size_limit * 0.75, (process.constrainedMemory() || Infinity) * 0.5);
  return capacity;
}

export const maxCost = (): number => defaultCapacity() * SHARE;

/** Why input of this cost is refused, or undefined if it fits. */
export function memoryProblem(cost: number): string | undefined {
  if (cost <= maxCost()) return undefined;
  const [needed, allowed] = [Math.ceil(cost / 1e6), Math.floor(maxCost() / 1e6)];
  return `it needs about ${needed} MB of memory, and this process allows ${allowed} MB; split it, or give the process more memory`;
}

/** Throws INVALID_INPUT. */
export function requireMemory(what: string, cost: number): void {
  const problem = memoryProblem(cost);
  if (problem !== undefined) throw InvalidInput(what, problem);
}
