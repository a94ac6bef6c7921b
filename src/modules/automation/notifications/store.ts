// Each notification rule has a set of marks, which name what it has reported.

export interface MarkChanges {
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

/** Owns the marks of the approvals that `approval.requested` has announced. No rule can have this name. */
export const ANNOUNCED = '#events';

export const NO_MARKS: MarkChanges = { add: [], remove: [] };
