// The option with which an application plugs its own middleware, logger and metrics into Muster.
//
// Programs pass their whole configuration to connect(). The three are nested, because a `middleware` or `logger` at its
// top level is usually that of a web framework, and no check could tell it from one that is meant for Muster.
import { warnOnce } from '../../base/errors/warn-once.js';
import type { Middleware } from '../../base/middleware.js';
import { closest } from '../../base/validation/closest.js';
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

const NAMES = ['middleware', 'logger', 'metrics'];

const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null;
const hasMethods = (value: unknown, names: readonly string[]): boolean =>
  names.every((name) => typeof Object(value)[name] === 'function');

/** Ignores, with a warning, a value that may be meant for another component. */
function ifValid<T>(option: string, value: T | undefined, isValid: boolean, expected: string): T | undefined {
  if (value === undefined || isValid) return value;
  warnOnce(`The option '${option}' is ignored: it must be ${expected}`);
  return undefined;
}

/** Each hook is read separately, since a middleware may be a guard. `middleware` is never empty. */
export function readHooks(given: Hooks = {}) {
  const isOwn = isObject(given) && Object.keys(given).every((name) => closest(name, NAMES) !== undefined);
  const hooks = ifValid('hooks', given, isOwn, `an object with only ${NAMES.join(', ')}`) ?? {};
  checkOptions('hooks', hooks, { middleware: true, logger: true, metrics: true });
  const { middleware, logger, metrics } = hooks;
  const chain = [middleware]
    .flat()
    .flatMap((one) => ifValid('hooks.middleware', one, typeof one === 'function', 'a function') ?? []);
  const isRegistry = hasMethods(metrics, ['registerMetric', 'removeSingleMetric']);
  return {
    middleware: chain.length === 0 ? undefined : chain,
    logger: ifValid(
      'hooks.logger',
      logger,
      hasMethods(logger, LOGGER_METHODS),
      `a logger with ${LOGGER_METHODS.join(', ')}`,
    ),
    metrics: ifValid('hooks.metrics', metrics, isRegistry, 'a Registry of prom-client'),
  };
}
