// Who pays for a model call that an integration finds in the asynchronous context. Python's rule is paying_attempt().
//
// Invariant: a call in work that has a tenant or budget is charged to a running handler, or is refused before it is sent.
import { NotSupported } from '../../base/errors/errors.js';
import type { RunningWork } from './running-work.js';

/** The `Context` of the handler that pays. undefined: the call is not metered. Throws NOT_SUPPORTED. */
export function payingContext(work: RunningWork | undefined): object | undefined {
  if (work === undefined) return undefined;
  const context = work.context as { readonly signal: AbortSignal } | undefined;
  // An aborted handler refuses the call itself, with its reason.
  if (context !== undefined && (!work.hasReturned || context.signal.aborted)) return context;
  const isCapped = work.tenant !== undefined || work.isBudgeted === true || work.payer !== undefined;
  if (!isCapped) return undefined;
  throw NotSupported(
    'This model call cannot be charged to its tenant or budget, because it comes from a listener, or from code that a handler has left running',
    'Await the call in a handler, or submit a task that makes it',
  );
}
