// Reservations in the budgets that pay for the work of a task or request.

import { NotSupported } from '../../base/errors/errors.js';
import type { Amounts } from '../policies/budgets/contract.js';
import type { Reservation } from '../policies/budgets/reservations.js';
import { accountOfRequest } from '../policies/budgets/tasks/requests.js';
import type { Spender } from '../policies/costs/rules.js';
import { AttemptBudget, type CallReservation, type CallTerms } from '../worker/attempt/budget.js';
import type { Context } from '../worker/attempt/context.js';
import type { RequestContext } from '../worker/request-context.js';
import { attemptOf } from './attempt-of.js';

export interface Payer {
  readonly context: Context;
  /** To whom the usage of the calling code is attributed. */
  spender(): Spender;
  /** For a call whose cost is uncertain. The caller must settle or release it, even after the attempt has ended. */
  reserveCall(terms: CallTerms): Promise<CallReservation>;
  /** For a caller that charges the amounts itself, in whichever attempt. An interruption charges no estimate. */
  setAside(amounts: Amounts): Promise<Pick<Reservation, 'release'>>;
}

const payer = (context: Context, spender: () => Spender, budget: () => AttemptBudget): Payer => ({
  context,
  spender,
  reserveCall: (terms) => budget().reserveCall(terms),
  setAside: (amounts) => budget().hold(amounts),
});

export function payerOfTask(context: Context): Payer {
  const attempt = attemptOf(context);
  return payer(
    context,
    () => attempt.spender,
    () => attempt.openBudget(),
  );
}

/** A request draws on the budgets of its tenant, and of the task for which it was sent. */
export async function payerOfRequest(context: Context): Promise<Payer> {
  const { client, signal, served, id } = context as RequestContext;
  const { instance } = client;
  const { spender, ...account } = await accountOfRequest(instance, served);
  const budget = new AttemptBudget({
    ...account,
    instance,
    signal,
    spender: () => spender,
    lineage: {},
    isOver: () => signal.aborted,
    suspend: () => NotSupported(`The request '${id}' cannot wait for a larger budget`, 'Submit a task instead'),
  });
  return payer(
    context,
    () => spender,
    () => budget,
  );
}
