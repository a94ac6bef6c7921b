// The stored form of a reading: what a schema has made of a stored value. See readings/read.ts.
import type { EncodedValue } from './encoded-value.js';

/** How a part of the result differs from that part of the stored value. It has one of these forms. */
export interface Difference extends EncodedValue {
  /** An object, with its fields that differ. */
  readonly fields?: Readonly<Record<string, Difference>>;
  /** With `fields`: the stored fields that it lacks. */
  readonly without?: readonly string[];
  /** An array, or the contents of the collection `of`, with its items that differ. */
  readonly items?: Readonly<Record<number, Difference>>;
  readonly length?: number;
  readonly of?: 'Map' | 'Set';
  /** It cannot be stored, such as an instance of a class. */
  readonly opaque?: true;
}

/** The schema has accepted the value. Without `difference`, it has left the value unchanged. */
export interface Reading {
  readonly difference?: Difference;
}
