// Enforces the scope of credentials, by the declarations of src/interfaces/operations/scoping.ts.
//
// Invariant: a scoped caller neither sees nor changes work outside its scope, and cannot tell it from missing work.

import type { z } from 'zod';
import { Forbidden } from '../../base/errors/http-errors.js';
import { splitTaskId } from '../../base/names.js';
import type { Scope } from '../../core/access/contract.js';
import {
  forbiddenCapability,
  forbiddenStart,
  missingOwnership,
  startsExposed,
  tenantWithin,
} from '../../core/access/rules.js';
import { PROTOCOLS } from '../../core/ports/exposure/contract.js';
import { LetterNotFound } from '../../core/queue/dead-letters/errors.js';
import type { DeadLetterStore } from '../../core/queue/dead-letters/store.js';
import type { TaskLookup } from '../../core/queue/task/lookup.js';
import type { TaskListing } from '../../core/tasks/queries/store.js';
import { findRefusal, taskNotFound } from '../../core/tasks/refusals.js';
import { areInScope, covers, isInScope, isTreeInScope } from '../../core/tasks/scope.js';
import { findBySourceId } from '../../core/tasks/source-id.js';
import { findRoot } from '../../core/tasks/views/list.js';
import { WorkflowNotFound } from '../../core/workflows/histories/errors.js';
import { ownersOfWorkflow } from '../../core/workflows/histories/owners.js';
import { ConversationNotFound } from '../../integrations/chat/conversations/errors.js';
import { listExposed } from '../../modules/tenancy/exposure/exposed.js';
import { NO_WORK, type Scoping, SHARED_BY_AGENTS, type Work } from '../operations/scoping.js';
import type { AnyCall, Call, Handle, Route, RouteResponse } from './route.js';

type Tasks = TaskListing & TaskLookup;

type Fields = Readonly<Record<string, unknown>>;
type Filters = Readonly<Record<string, string | undefined>>;

const NOT_FOUND = { workflow: WorkflowNotFound, letter: LetterNotFound, conversation: ConversationNotFound } as const;

/** Calls `handle` with the filters of the caller's scope. Rejects with FORBIDDEN, INVALID_INPUT or a 404 error. */
export async function handleInScope(route: Route, received: AnyCall, handle: Handle): Promise<RouteResponse> {
  if (received.principal.scope === undefined) return handle(received);
  const scope = await withExposed(route, received, received.principal.scope);
  const call = { ...received, principal: { ...received.principal, scope } };
  const what = `'${route.id}'`;
  const { work, filters, calls, refuses } = scopingOf(route, scope);
  const { tasks, letters, conversations } = call.client.instance.ports;
  const part = route.method === 'GET' ? 'query' : 'body';
  const input = (route.bodyType === undefined ? call[part] : undefined) as Fields | undefined;
  const given = { ...input, ...(call.params as Fields) } as never;

  // An implied scope restricts tasks, and not the requests and handoffs between agents.
  const called = scope.isImplied ? [] : (calls?.(given).filter((name) => name !== undefined) ?? []);
  const why = refuses?.(given, scope) ?? searchOfErrors(route, given, scope) ?? forbiddenStart(scope, called);
  if (why !== undefined) throw Forbidden(what, why);
  for (const named of work?.(given) ?? [])
    if (named?.kind === 'conversation') {
      const found = await conversations.find(named.id);
      if (found === undefined || !covers(scope, found.tenant, found.chat)) throw ConversationNotFound(named.id);
    } else if (
      named !== undefined &&
      !(await isOwnLetter(letters, scope, named)) &&
      !(await isSharedWorkflow(call, named))
    )
      await requireWork(tasks, letters, scope, named, what);
  if (filters === undefined || filters.unless?.(given) === true) return handle(call);

  const { in: field, item, capability = 'capability' } = filters;
  const schema = route[part] as z.ZodObject;
  const { shape } = (field === undefined ? schema : schema.shape[field]) as z.ZodObject;
  const own = ((field === undefined ? input : input?.[field]) ?? {}) as Filters;
  const forced = {
    ...(scope.tenants && { tenant: tenantWithin(scope, own.tenant, what) }),
    ...(scope.capabilities && item === undefined && { [capability]: capabilityWithin(scope, own[capability], what) }),
  };
  // A handler ignores a filter that its schema lacks.
  const lacking = Object.keys(forced).find((name) => !(name in shape));
  if (lacking !== undefined) throw Forbidden(what, `it cannot be restricted by ${lacking}, as these credentials need`);
  const restricted = field === undefined ? { ...own, ...forced } : { ...input, [field]: { ...own, ...forced } };
  const response = await handle({ ...call, [part]: restricted });
  if (item === undefined || scope.capabilities === undefined) return response;
  return { ...response, body: await pageInScope(tasks, scope, response.body as Page, item) };
}

/** A search of dead letters would reveal their errors one character at a time. */
function searchOfErrors({ tag }: Route, { text, select }: Fields, { tenants }: Scope): string | undefined {
  if (tenants === undefined || tag !== 'dead letters' || (text ?? Object(select).text) === undefined) return undefined;
  return "the filter 'text' searches errors, which a tenant's credentials cannot read";
}

async function withExposed({ method, role }: Route, { client }: AnyCall, scope: Scope): Promise<Scope> {
  if (method === 'GET' || role === 'guest' || !startsExposed(scope)) return scope;
  const exposed = await Promise.all(PROTOCOLS.map((protocol) => listExposed(client.instance, protocol)));
  return { ...scope, exposed: exposed.flat().map(({ name }) => name) };
}

/** Throws FORBIDDEN if the route is not for credentials with this scope. */
export function scopingOf({ id, tag, scope: declared }: Route, scope: Scope): Scoping<never> {
  if (declared?.isLeaving && !scope.may_leave)
    throw Forbidden(`'${id}'`, 'it needs credentials without a scope, or a key that was created with --may-leave');
  if (declared !== undefined) return declared;
  if (scope.isImplied && SHARED_BY_AGENTS.has(tag)) return NO_WORK;
  const needed = scope.isImplied ? "a key with --only '*'" : 'credentials without a scope';
  throw Forbidden(`'${id}'`, `it concerns the whole installation, so it needs ${needed}`);
}

/** An implied scope also has the workflows without a task or tenant, and those that its agent has started or takes part in. */
async function isSharedWorkflow({ client, principal }: AnyCall, { id, kind, reach = 'self' }: Work): Promise<boolean> {
  if (!principal.scope?.isImplied || kind !== 'workflow' || reach !== 'self') return false;
  const { ports } = client.instance;
  const stored = await ports.workflows.find(id);
  if (stored?.hasTask === false && stored.tenant === undefined) return true;
  const owners = await ownersOfWorkflow(ports, { workflow_id: id });
  return owners !== undefined && missingOwnership(principal, owners) === undefined;
}

/** For a stream of a tree: rejects a page if a task outside the scope has joined since the stream was opened. */
export function scopeGuard({ principal: { scope }, client }: Pick<Call, 'principal' | 'client'>) {
  if (scope === undefined) return undefined;
  const checked = new Set<string>();
  return async (ids: readonly string[]): Promise<void> => {
    for (const id of ids) {
      if (checked.has(id)) continue;
      if (!(await isInScope(client.instance.ports.tasks, scope, id)))
        throw Forbidden('Reading this stream', 'its tree now has tasks outside the scope of these credentials');
      checked.add(id);
    }
  };
}

/** A dead letter may outlast its task. It is then judged as the lists of dead letters judge it. */
async function isOwnLetter(letters: DeadLetterStore, scope: Scope, work: Work): Promise<boolean> {
  const letter = work.kind === 'letter' ? await letters.find(work.id) : undefined;
  // An edited row of the outbox can start any task.
  return letter !== undefined && letter.source !== 'outbox' && covers(scope, letter.tenant, letter.capability);
}

async function requireWork(
  tasks: Tasks,
  letters: DeadLetterStore,
  scope: Scope,
  work: Work,
  what: string,
): Promise<void> {
  const { reach = 'self', kind = 'task' } = work;
  const named = kind === 'letter' ? work.id.split(':', 1)[0]! : work.id;
  if (!(await isInScope(tasks, scope, named))) {
    if (work.orRefusal && (await findRefusal(letters, named, scope)) !== undefined) return;
    if (work.orSourceId && (await findBySourceId(tasks, named, { scope })).length > 0) return;
    throw kind === 'task' ? await taskNotFound({ letters, tasks }, named, scope) : NOT_FOUND[kind](work.id);
  }
  if (reach === 'self') return;
  const id = (await tasks.survivorOf(named)) ?? named;
  const isBelow = (other: string): boolean => other === id || splitTaskId(other).run === id;
  const isWhole =
    reach === 'run'
      ? await areInScope(tasks, scope, await tasks.runTasks(splitTaskId(id).run))
      : await isTreeInScope(
          tasks,
          scope,
          await findRoot(tasks, id),
          (member) => reach === 'tree' || isBelow(member.id) || member.path.some(isBelow),
        );
  if (!isWhole)
    throw Forbidden(
      what,
      `it would include tasks outside the scope of these credentials, which are related to '${id}'`,
    );
}

function capabilityWithin({ capabilities = [] }: Scope, named: string | undefined, what: string): string {
  const capability = named ?? (capabilities.length === 1 ? capabilities[0] : undefined);
  if (capability === undefined)
    throw Forbidden(what, 'these credentials are for several capabilities, so the request must select one of them');
  const why = forbiddenCapability(capabilities, [capability]);
  if (why !== undefined) throw Forbidden(what, why);
  return capability;
}

interface Page {
  readonly items: readonly Fields[];
  readonly total?: number;
}

/** No index knows the ancestors of a task, so a page is filtered after it has been read, and may be short. */
async function pageInScope(tasks: Tasks, scope: Scope, page: Page, field: string): Promise<Page> {
  const answers = await Promise.all(
    page.items.map(({ [field]: id }) => typeof id === 'string' && isInScope(tasks, scope, id)),
  );
  const items = page.items.filter((_, i) => answers[i]);
  return { ...page, items, ...(page.total !== undefined && { total: items.length }) };
}
