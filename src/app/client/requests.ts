// Sends the requests of a client, with the context of its caller.
import { exchangeName } from '../../base/bus/topology.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { toPriority } from '../../base/priority.js';
import { currentExtras, currentTraceparent } from '../../base/telemetry/tracing.js';
import { plainTimes } from '../../base/time/temporal.js';
import { checkOptions } from '../../base/validation/options.js';
import { candidatesFor, gatheredFor, withMembers } from '../../core/messaging/requests/candidates.js';
import type { ResponseEvent } from '../../core/messaging/requests/contract.js';
import { candidateOf } from '../../core/messaging/requests/delivery.js';
import { REQUEST_OPTIONS, type RequestOptions } from '../../core/messaging/requests/options.js';
import { isPersistent } from '../../core/messaging/requests/persistence.js';
import type { Candidate } from '../../core/messaging/requests/reply.js';
import type { SentOptions } from '../../core/messaging/requests/requests.js';
import { findGuard } from '../../core/policies/untrusted/guard.js';
import { UntrustedRefused } from '../../core/queue/task/errors.js';
import type { Untrusted } from '../../core/queue/task/untrusted/contract.js';
import { chainText } from '../../core/queue/task/untrusted/rules.js';
import { requestSpan } from '../../core/spans.js';
import type { Scope } from './scope.js';

interface Call<More = unknown> {
  readonly action: string;
  readonly parameters: unknown;
  readonly options: RequestOptions & More;
}

export async function ask(scope: Scope, target: string, { action, parameters, options }: Call): Promise<ResponseEvent> {
  scope.checkOpen();
  checkOptions('request', options, REQUEST_OPTIONS);
  const { requests, config } = scope.instance;
  if (scope.caller.mark) await checkGuard(scope, action, scope.caller.mark);
  const priority = options.priority ?? scope.origin?.priority;
  // An agent may have a slot in reserve, and orders the requests that wait.
  const includesFull = options.wait === true || (priority !== undefined && toPriority(priority) === 'P0');
  const find = () => candidatesFor(scope.instance, target, action, options.strategy, includesFull);
  const candidates = isPersistent(options) ? find : await find();
  const about = {
    id: '',
    action,
    target,
    exchange: exchangeName(config.MUSTER_PREFIX, 'request'),
    correlationId: options.correlationId,
  };
  const response = await requestSpan(about, options.traceparent ?? scope.origin?.traceparent, (traceparent) =>
    requests.ask(target, action, parameters, candidates, requestOptions(scope, options, traceparent)),
  );
  if (response.untrusted !== undefined) await scope.caller.read(response.untrusted);
  return response;
}

export async function gather(scope: Scope, targets: readonly string[] | 'all', { action, parameters, options }: Call) {
  scope.checkOpen();
  checkOptions('gather', options, REQUEST_OPTIONS);
  if (targets !== 'all' && !Array.isArray(targets as unknown))
    throw InvalidInput('The first argument of gather()', "it must be a list, or 'all'");
  if (scope.caller.mark) await checkGuard(scope, action, scope.caller.mark);
  const registry = await scope.instance.agents();
  const { candidates, named } = gatheredFor(registry, targets, action);
  const current = (earlier: Candidate): Candidate => {
    const agent = registry.get(earlier.agentId);
    return agent === undefined ? earlier : candidateOf(agent);
  };
  const sent = requestOptions(scope, options);
  const answer = await scope.instance.requests.gather(action, parameters, candidates, sent, current);
  await scope.caller.read(answer.untrusted);
  const nameOf = (agent: string): string => named.get(agent) ?? agent;
  const byTarget = <T>(byAgent: Record<string, T>): Record<string, T> =>
    Object.assign(
      Object.create(null),
      Object.fromEntries(Object.entries(byAgent).map(([id, one]) => [nameOf(id), one])),
    );
  const absent = targets === 'all' ? [] : targets.filter((target) => ![...named.values()].includes(target));
  const silent = [...answer.silent.map(nameOf), ...absent].sort();
  return { ...answer, replies: byTarget(answer.replies), errors: byTarget(answer.errors), silent };
}

export async function broadcast(scope: Scope, { action, parameters, options }: Call<{ exclude?: readonly string[] }>) {
  scope.checkOpen();
  checkOptions('broadcast', options, { exclude: true, ...REQUEST_OPTIONS });
  if (options.retry) throw InvalidInput('The broadcast', "it has no replies to retry; use gather('all', ...)");
  if (scope.caller.mark) await checkGuard(scope, action, scope.caller.mark);
  const traceparent = options.traceparent ?? currentTraceparent() ?? scope.origin?.traceparent;
  await scope.instance.requests.broadcast(
    action,
    parameters,
    options.exclude?.length ? withMembers(await scope.instance.agents(), options.exclude) : [],
    requestOptions(scope, options, traceparent),
  );
}

/** Throws UNTRUSTED_REFUSED if any agent guards the action, whichever agent would get the request. */
async function checkGuard(scope: Scope, action: string, mark: Untrusted): Promise<void> {
  if ((await findGuard(scope.instance, action)) !== undefined) throw UntrustedRefused(action, chainText(mark), true);
}

/** Adds the context of the originating task to a request's options. */
function requestOptions(
  scope: Scope,
  options: RequestOptions,
  traceparent = options.traceparent ?? scope.origin?.traceparent,
): SentOptions {
  const { hops = 0, asked = 0, source, parent } = scope.origin ?? {};
  const { mark: untrusted, tenant, payer = parent } = scope.caller;
  scope.caller.requireTreeBudget();
  const { MUSTER_MAX_HOPS: maxHops } = scope.instance.config;
  if (asked > maxHops)
    throw InvalidInput(
      'The request',
      `it is nested ${asked} requests deep, and the limit is ${maxHops} (MUSTER_MAX_HOPS): agents may be calling each other in a cycle`,
    );
  const { timeoutMs, priority = scope.origin?.priority, correlationId, signal, wait, retry } = plainTimes(options);
  return {
    timeoutMs,
    priority,
    correlationId,
    signal,
    wait,
    retry,
    traceparent,
    traceExtras: currentExtras(scope.origin?.traceExtras),
    hops,
    asked: asked + 1,
    source,
    untrusted,
    tenant,
    payer,
  };
}
