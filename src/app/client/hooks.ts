// The options with which an application plugs its own middleware, logger and metrics into Muster.
import { InvalidInput } from '../../base/errors/errors.js';
import type { Middleware } from '../../base/middleware.js';
import { LOGGER_METHODS, type Logger } from '../telemetry/app-logger.js';
import type { MetricsRegistry } from '../telemetry/app-registry.js';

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

/** Throws INVALID_INPUT. `middleware` is undefined if there is none. */
export function readHooks({ middleware = [], logger, metrics }: Hooks) {
  const chain: readonly Middleware[] = [middleware].flat();
  if (chain.some((one) => typeof one !== 'function'))
    throw InvalidInput("The option 'middleware'", 'it must be a function (call, next), or an array of them');
  if (logger !== undefined && !hasMethods(logger, LOGGER_METHODS))
    throw InvalidInput("The option 'logger'", `it must have the methods ${LOGGER_METHODS.join(', ')}`);
  if (metrics !== undefined && !hasMethods(metrics, ['registerMetric', 'removeSingleMetric']))
    throw InvalidInput("The option 'metrics'", "it must be a Registry of prom-client, such as its export 'register'");
  return { middleware: chain.length === 0 ? undefined : chain, logger, metrics };
}
