// Withholds from a history what the caller could not read in the journal.
//
// Invariant: every caller sees that an act has happened. Only a caller that may read its entry in the journal, or its
// past decision, sees who acted, why, and which values they changed.

import { ROLES } from '../../../core/access/contract.js';
import { mayAccess } from '../../../core/permissions.js';
import type { Act } from '../../../core/queue/task/acts.js';
import type { Stores } from './subject.js';

const WITHHELD = { by: undefined, reason: undefined, changes: undefined };

export type Withhold = <Some extends Partial<Act>>(act: Some) => Some;

export async function withholding(stores: Stores): Promise<Withhold> {
  const { scope, role = 'operator' } = stores;
  const isOperator = ROLES.indexOf(role) >= ROLES.indexOf('operator') && (await mayAccess(stores, 'journal'));
  return (given) => {
    const { act, refusal } = given;
    // An operator with a scope may list its past decisions, but not the journal.
    if (isOperator && (scope === undefined || act === 'approved' || act === 'refused')) return given;
    const edits = refusal?.edits.map((edit) => ({ ...edit, ...WITHHELD }));
    return { ...given, ...WITHHELD, ...(refusal && { refusal: { ...refusal, edits } }) };
  };
}
