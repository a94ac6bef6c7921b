// Releases up to 0.2 stored no role with a step, so only its name shows that `muster/ai` recorded it. These are the
// names of those releases, and do not follow later changes of `muster/ai`.
import type { StepRole } from '../contract.js';

const MODEL = /^model .*\d$/;
/** A plain handler records a subtask with the prefix '#task:'. */
const TOOL = /^(#task:)?(tool|approve) \S+ .*\d\/\d+$/;
const BOOKKEEPING = /^(abort|answer|ask|check|input\d*|policy|report) .*\d\/\d+$/;

/** The role of an entry that has none stored. */
export function impliedRole(name: string): StepRole {
  if (BOOKKEEPING.test(name)) return 'bookkeeping';
  if (MODEL.test(name)) return 'model';
  return TOOL.test(name.replace(/^#approval \d+:/, '')) ? 'tool' : 'application';
}
