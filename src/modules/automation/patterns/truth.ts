// Defines which values are true in patterns: in conditions, under `!`, and at gates.

export interface Truth {
  /** For `when` and `until`. */
  isTrue(value: unknown): boolean;
  /** The value of `${!path}`. */
  not(value: unknown): boolean;
  opensGate(value: unknown): boolean;
}

const isEmpty = (value: unknown): boolean =>
  value === null || value === '' || (typeof value === 'object' && Object.keys(value).length === 0);

/** Language models often return a boolean as a string, in any case and with a line break. */
const isTrue = (value: unknown): boolean =>
  Boolean(value) && !isEmpty(value) && !(typeof value === 'string' && /^\s*(false\s*)?$/i.test(value));

export const TRUTH: Truth = {
  isTrue,
  not: (value) => !isTrue(value),
  // A gate also checks that results exist, and 0 is a result.
  opensGate: (value) => value === 0 || isTrue(value),
};

/**
 * For runs that began under version 1 of `run-pattern`. A run repeats its decisions whenever it resumes, and they must
 * not change.
 */
export const VERSION_1_TRUTH: Truth = {
  isTrue: (value) => value !== 'false' && Boolean(value),
  not: (value) => !value,
  opensGate: (value) => value !== false && !isEmpty(value),
};
