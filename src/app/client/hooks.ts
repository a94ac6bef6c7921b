// The option with which an application plugs its own middleware, logger and metrics into Muster.
//
// Programs pass their whole configuration to connect(). The three are nested, because a `middleware` or `logger` at its
// top level is usually that of a web framework, and no check could tell it from one that is meant for Muster.
import { warnOnce } from '../../base/errors/warn-once.js';
import type { Middleware } from '../../base/middleware.js';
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

const NAMES = ['middleware', 'logger', 'metrics'];

const hasMethods = (value: unknown, names: readonly string[]): boolean =>
  names.every((name) => typeof Object(value)[name] === 'function');

function problemOf(hooks: Hooks): string | undefined {
  if (typeof hooks !== 'object' || hooks === null || Object.keys(hooks).some((name) => !NAMES.includes(name)))
    return `it must be an object with only ${NAMES.join(', ')}`;
  const { middleware = [], logger, metrics } = hooks;
  if ([middleware].flat().some((one) => typeof one !== 'function'))
    return "'middleware' must be a function or a list of functions";
  if (logger !== undefined && !hasMethods(logger, LOGGER_METHODS))
    return `'logger' must have the methods ${LOGGER_METHODS.join(', ')}`;
  if (metrics !== undefined && !hasMethods(metrics, ['registerMetric', 'removeSingleMetric']))
    return "'metrics' must be a Registry of prom-client";
  return undefined;
}

/** Ignores, with a warning, a value that may be meant for another component. `middleware` is never empty. */
export function readHooks(given: Hooks = {}) {
  const problem = problemOf(given);
  if (problem !== undefined) warnOnce(`The option 'hooks' is ignored: ${problem}`);
  const { middleware = [], logger, metrics }: Hooks = problem === undefined ? given : {};
  const chain: readonly Middleware[] = [middleware].flat();
  return { middleware: chain.length === 0 ? undefined : chain, logger, metrics };
}
