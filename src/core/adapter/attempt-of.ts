// The one place where the context of a handler is taken for the engine's object behind it. Adapters never get that object.

import type { Attempt } from '../worker/attempt/attempt.js';
import type { Context } from '../worker/attempt/context.js';

/** Only for a context whose `kind` is 'task'. It may be a proxy of the attempt, as in compensation. */
export const attemptOf = (context: Context): Attempt => context as Attempt;
