// Releases up to 0.2 stored no role with a step, so only its name shows that `muster/ai` recorded it.
import type { StepRole } from '../contract.js';

export const MODEL = /^model (.*?\d+)(?:\.(\d+))?$/;
/** A plain handler records a subtask with the prefix '#task:'. */
export const TOOL = /^(?:#task:)?(tool|approve) \S+ (.*?\d+)(?:\.(\d+))?\/(\d+)$/;

export const BOOKKEEPING = /^(abort|answer|ask|check|input\d*|policy|report) .*\d\/\d+$/;

/** The role of an entry that has none stored. */
export function impliedRole(name: string): StepRole {
  if (BOOKKEEPING.test(name)) return 'bookkeeping';
  if (MODEL.test(name)) return 'model';
  return TOOL.test(name.replace(/^#approval \d+:/, '')) ? 'tool' : 'application';
}
