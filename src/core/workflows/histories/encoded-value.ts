// The form in which a history stores a value.

/** A value as JSON, and the paths of its parts that JSON cannot represent, with their types. */
export interface EncodedValue {
  readonly output?: unknown;
  readonly types?: readonly TypedPart[];
}

/** The type 'fields' is an object with undefined fields, which `output` lacks. `names`: all its fields, in order. */
export type TypedPart = readonly [path: readonly (string | number)[], type: string, names?: readonly string[]];
