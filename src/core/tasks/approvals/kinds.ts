// Classifies and words the requests of the inbox. Pure functions, which the dashboard also uses.

import { UNTRUSTED_APPROVAL } from '../../queue/task/untrusted/rules.js';
import type { ApprovalQuestion } from './contract.js';

/** The kind of an approval that a handler requested under this key. */
export function kindOfKey(key: string): ApprovalQuestion['kind'] {
  if (/^#budget-\d+$/.test(key)) return 'budget';
  if (key.startsWith(UNTRUSTED_APPROVAL)) return 'untrusted';
  return /^approve .*\/\d+$/.test(key) ? 'tool' : 'question';
}
