// Marked work can perform no operator action, whatever its credentials. The SDK, the HTTP API and the MCP server all
// decide with the functions of this file.
import { Forbidden } from '../../../base/errors/http-errors.js';
import type { CallerContext } from '../../context/caller-context.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import { chainText } from '../../queue/task/untrusted/rules.js';
import type { TaskListing } from '../../tasks/queries/store.js';
import { eachTask } from '../../tasks/views/list.js';

type Tasks = TaskListing & TaskLookup;

const PAGE = 1000;

/** Throws FORBIDDEN if the caller of this operator action is marked. */
export function requireTrusted(mark: Untrusted | undefined, action: string): void {
  if (mark !== undefined)
    throw Forbidden(
      `'${action}'`,
      `it is an operator action, and the caller is untrusted work from ${chainText(mark)}`,
    );
}

/** The exception: rejects with FORBIDDEN if a marked caller cancels anything but its own task and what it has started. */
export async function requireOwnWork(
  store: Tasks,
  caller: CallerContext,
  target: { readonly task: string } | { readonly run: string },
): Promise<void> {
  const { mark } = caller;
  if (mark === undefined) return;
  const ids: string[] = [];
  if ('task' in target) ids.push(target.task);
  else for await (const { id } of eachTask(store, { run: target.run, outline: true, limit: PAGE })) ids.push(id);
  if (ids.length > 0 && (await ownsAll(store, caller, ids))) return;
  throw Forbidden(
    `Cancelling '${'task' in target ? target.task : target.run}'`,
    `the caller is untrusted work from ${chainText(mark)}, and may cancel only the tasks that it has started`,
  );
}

async function ownsAll(store: Tasks, caller: CallerContext, ids: readonly string[]): Promise<boolean> {
  const others = ids.filter((id) => !caller.owns(id));
  for (let i = 0; i < others.length; i += PAGE) {
    const page = others.slice(i, i + PAGE);
    const own = (await store.findTreeTasks(page)).filter(({ path }) => path.some((id) => caller.owns(id)));
    if (own.length < page.length) return false;
  }
  return true;
}

/**
 * Makes every method of `feature` an operator action, except the `allowed` ones. A method that is added later is
 * therefore refused to marked work until it is listed.
 */
export function forOperators<T extends object>(
  name: string,
  feature: T,
  caller: CallerContext,
  allowed: readonly (keyof T)[],
): T {
  const methods = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(feature));
  for (const [method, { value }] of Object.entries(methods)) {
    if (method === 'constructor' || typeof value !== 'function' || allowed.includes(method as keyof T)) continue;
    const checked = async (...args: unknown[]): Promise<unknown> => {
      requireTrusted(caller.mark, `${name}.${method}`);
      return value.apply(feature, args);
    };
    Object.defineProperty(feature, method, { value: checked, writable: true, configurable: true });
  }
  return feature;
}
