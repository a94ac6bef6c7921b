// Lets every route accept the id of a task that the application has committed, but that is still in its outbox.

import { propertyOf } from '../../base/errors/record.js';
import { statedScope } from '../../core/access/rules.js';
import { isNotFound } from '../../core/tasks/pending.js';
import { longPoll } from './long-poll.js';
import type { AnyCall, Handle, Route, RouteResponse } from './route.js';

/** What the routes that wait for an outcome respond meanwhile, so that their callers outlast a stopped relay. */
const PENDING: Readonly<Record<string, (id: string) => object>> = {
  taskResult: (id) => ({ id, status: 'scheduled' }),
  runResult: (run) => ({ run, status: 'running', done: 0, total: 1 }),
};

/** Repeats a call that has not found its task, once the relay has stored that task. */
export async function handleOnceRelayed(route: Route, call: AnyCall, handle: Handle): Promise<RouteResponse> {
  const { pendingTasks, ports } = call.client.instance;
  const { scope } = call.principal;
  const began = ports.clock.monotonic();
  try {
    return await handle(call);
  } catch (error) {
    const id = isNotFound(error) ? namedId(call) : undefined;
    if (id === undefined) throw error;
    const pending = PENDING[route.id];
    if (pending === undefined) {
      // A change of a workflow that has yet to start would fail again, and the journal would record both calls.
      const isFinal =
        route.method !== 'GET' && statedScope(scope) === undefined && 'workflow_id' in Object(call.params);
      if (isFinal || !(await pendingTasks.hasArrived(id, scope))) throw error;
      return handle(call);
    }
    const secondsLeft = (): number =>
      Math.max(0, Number(propertyOf(call.query, 'wait')) - (ports.clock.monotonic() - began) / 1000);
    const where = await pendingTasks.locate(id, scope);
    if (where === 'nowhere') throw error;
    const isStored =
      where === 'stored' ||
      (await longPoll(call, secondsLeft(), (signal) => pendingTasks.untilRelayed(id, signal, scope)));
    if (isStored === undefined) return { status: 202, body: pending(id) };
    return handle({ ...call, query: { wait: secondsLeft() } as never });
  }
}

function namedId({ params, query, body }: AnyCall): string | undefined {
  const inPath = ['task_id', 'run_id', 'workflow_id'].map((name) => propertyOf(params, name));
  return [...inPath, propertyOf(body, 'parent'), propertyOf(query, 'root')].find((id) => typeof id === 'string');
}
