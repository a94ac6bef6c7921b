// Calls to external services (an API, a database, a model) under a circuit breaker that the whole fleet shares.

import { name as nameSchema } from '../../../base/names.js';
import type { BreakerRules } from '../../../base/process/config.js';
import { type Duration, plainTimes, type WithDurations } from '../../../base/time/temporal.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../instance.js';
import { AttemptCalls, type CallingContext } from './attempt-calls.js';
import { breakerRulesWith } from './capability.js';
import { breakerLimits } from './contract.js';

/**
 * The first call with a name fixes the options for the process. Omitted options default to the circuit breaker
 * settings.
 */
export interface BreakerOptions extends WithDurations<Partial<BreakerRules>> {
  /** A call that takes longer fails with TIMED_OUT. Default: no timeout. */
  readonly timeoutMs?: Duration;
  /** Selects errors that are valid responses, such as a 404. They count as successes. */
  readonly ignores?: (error: unknown) => boolean;
}

/** Makes the call, or rejects with CIRCUIT_OPEN without making it while the breaker is open. */
export async function underBreaker<T>(
  instance: CoreInstance,
  name: string,
  call: () => T | Promise<T>,
  options: BreakerOptions = {},
  stopped?: () => boolean,
  context?: CallingContext,
): Promise<T> {
  const { breakers } = instance;
  const { timeoutMs, ignores, ...limits } = plainTimes(options);
  validate(nameSchema, name, "The breaker's name");
  const rules = breakerRulesWith(breakers.rules, validate(breakerLimits, limits, `An option of breaker '${name}'`));
  await breakers.start();
  const circuit = breakers.circuit(name, { rules, timeoutMs });
  const calls = context?.kind === 'task' ? AttemptCalls.of(context, instance.ports.clock) : undefined;
  return breakers.run(circuit, call, { ignores, stopped, calls });
}
