// The option with which an application plugs its own middleware, logger and metrics into Muster.
import { InvalidInput } from '../../base/errors/errors.js';
import type { Middleware } from '../../base/middleware.js';
import { checkOptions } from '../../base/validation/options.js';
import { LOGGER_METHODS, type Logger } from '../telemetry/app-logger.js';
import type { MetricsRegistry } from '../telemetry/app-registry.js';

/** The option `hooks` of connect(), serve() and an agent's start(). */
export interface Hooks {
  /** Wraps every handler and listener of this connection, and of the agents that start on it. The first is outermost. */
  readonly middleware?: Middleware | readonly Middleware[];
  /** Receives the lines of Muster and of `context.log` instead of stderr. MUSTER_LOG_LEVEL still applies. */
  readonly logger?: Logger;
  /** A prom-client registry, to which Muster adds the metrics of this connection and its agents. */
  readonly metrics?: MetricsRegistry;
}

const hasMethods = (value: unknown, names: readonly string[]): boolean =>
  names.every((name) => typeof Object(value)[name] === 'function');

function check(name: keyof Hooks, value: unknown, isValid: boolean, expected: string): void {
  if (value !== undefined && !isValid) throw InvalidInput(`The option 'hooks.${name}'`, `it must be ${expected}`);
}

/** `middleware` is never empty. */
export function readHooks(hooks: Hooks = {}) {
  checkOptions('the hooks', hooks, { middleware: true, logger: true, metrics: true });
  const { middleware, logger, metrics } = hooks;
  const chain = [middleware].flat().filter((one) => one !== undefined);
  for (const one of chain) check('middleware', one, typeof one === 'function', 'a function');
  check('logger', logger, hasMethods(logger, LOGGER_METHODS), `a logger with ${LOGGER_METHODS.join(', ')}`);
  check('metrics', metrics, hasMethods(metrics, ['registerMetric', 'removeSingleMetric']), 'a Registry of prom-client');
  return { middleware: chain.length === 0 ? undefined : chain, logger, metrics };
}
