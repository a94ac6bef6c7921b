// The options with which an application plugs its own middleware, logger and metrics into Muster.
import { warnOnce } from '../../base/errors/warn-once.js';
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

/** Warns instead of throwing, because programs pass their whole configuration, in which these names are common. */
function usable<T>(name: string, value: T | undefined, isValid: boolean, wanted: string): T | undefined {
  if (value === undefined || isValid) return value;
  warnOnce(`The option '${name}' is ignored, because it is not ${wanted}`);
  return undefined;
}

/** `middleware` is undefined if there is none. */
export function readHooks({ middleware = [], logger, metrics }: Hooks) {
  const chain: readonly Middleware[] = [middleware].flat();
  const isChain = chain.every((one) => typeof one === 'function');
  const isRegistry = hasMethods(metrics, ['registerMetric', 'removeSingleMetric']);
  return {
    middleware: usable(
      'middleware',
      chain.length === 0 ? undefined : chain,
      isChain,
      'a function or a list of functions',
    ),
    logger: usable('logger', logger, hasMethods(logger, LOGGER_METHODS), `an object with ${LOGGER_METHODS.join(', ')}`),
    metrics: usable('metrics', metrics, isRegistry, 'a Registry of prom-client'),
  };
}
