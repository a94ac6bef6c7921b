// The untrusted mark of an HTTP request, and of its response.

import { type Stores, storeReader } from '../../app/stores.js';
import { tenantReader } from '../../app/tenant-reader.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { agentOf } from '../../base/instances.js';
import { unicodeEscape } from '../../base/json/text.js';
import { taskId } from '../../base/names.js';
import { validate } from '../../base/validation/validate.js';
import type { Principal } from '../../core/access/contract.js';
import { isOnly, missingPermission } from '../../core/access/rules.js';
import { chainOf, readChain } from '../../core/messaging/requests/chain.js';
import { markOfTasks } from '../../core/policies/untrusted/marked.js';
import { markOfResult, strictest, type Untrusted } from '../../core/queue/task/untrusted/contract.js';
import { authorizeMarked, isOperatorAction, markOfRead, markShownIn } from '../operations/untrusted.js';
import type { Call, Route, RouteResponse } from './route.js';

type Headers = Call['headers'];

/**
 * Resolves to the headers, with the mark, tenant and level of the task that `muster-task` names. Rejects with FORBIDDEN
 * if the request is marked and the route is an operator action, and with INVALID_INPUT.
 */
export async function admitMarked(
  route: Route,
  { principal, headers, body }: Pick<Call, 'principal' | 'headers' | 'body'>,
  { tasks }: Stores,
): Promise<Headers> {
  // Outsiders are marked anyway, and must not learn which tasks exist.
  if (route.role === 'anyone' || route.role === 'guest') return headers;
  const chain = readChain(String(headers['muster-chain'] ?? '0.0'));
  const named = headers['muster-task'];
  const task = named === undefined ? undefined : await ownTask(tasks, principal, named);
  const mark = strictest([task && markOfResult(task), chain.untrusted]);
  const parent = isOperatorAction(route) ? taskId.safeParse(Object(body).parent).data : undefined;
  authorizeMarked(route, mark ?? (parent === undefined ? undefined : await markOfTasks(tasks, [parent])));
  const ofTask = task?.tenant && { 'muster-tenant': task.tenant };
  if (mark === chain.untrusted) return { ...headers, ...ofTask };
  return {
    ...headers,
    ...ofTask,
    'muster-chain': chainOf({ 'x-muster-hops': chain.hops, 'x-muster-asked': chain.asked }, mark),
  };
}

async function ownTask(tasks: Stores['tasks'], principal: Principal, header: string | string[]) {
  const what = 'The muster-task header';
  const task = await tasks.find(validate(taskId, header, what));
  const mayNameAny = principal.scope === undefined && missingPermission(principal, 'operator') === undefined;
  if (task !== undefined && (mayNameAny || (task.agent !== undefined && agentOf(task.agent) === principal.agent)))
    return task;
  throw InvalidInput(what, 'name a task that the agent of these credentials runs');
}

/** Tells an agent, in the header `muster-untrusted`, that a response has untrusted data. */
export class ResponseMark {
  #read: Untrusted | undefined;

  /** undefined: the caller is no agent, so that the lookups would be wasted. */
  static of(principal: Principal, headers: Headers): ResponseMark | undefined {
    const actsForWork = ['muster-agent', 'muster-chain', 'muster-task'].some((name) => name in headers);
    return actsForWork || isOnly(principal, 'agent') ? new ResponseMark() : undefined;
  }

  /** For the origin of the route's client. */
  readonly onUntrusted = async (mark: Untrusted): Promise<void> => {
    this.#read = strictest([this.#read, mark]);
  };

  async addTo(response: RouteResponse, route: Route, { client, params, query }: Call): Promise<RouteResponse> {
    // The protocol of agents carries marks in its own fields, and outsiders never see them.
    if (route.role === 'anyone' || route.role === 'guest' || route.path.startsWith('/agents/')) return response;
    const given = { ...(query as object), ...(params as object) };
    const body = route.responses[response.status]?.content === undefined ? response.body : undefined;
    const isRead = route.method === 'GET' && response.status !== 202;
    const mark =
      this.#read ??
      (isRead
        ? await markOfRead(tenantReader(storeReader(client.instance), client.callerContext), given, body)
        : markShownIn(body, given));
    if (mark === undefined) return response;
    const ascii = JSON.stringify(mark).replace(/[^ -~]/g, unicodeEscape);
    return { ...response, headers: { ...response.headers, 'muster-untrusted': ascii } };
  }
}
