// Lets every route that reads a task accept the id of a submission that was merged into it.
import { orSurvivor } from '../../core/queue/task/merged.js';
import type { Call, Route, RouteResponse } from './route.js';

/** Routes that change a task are not repeated, because the journal would record both calls. Their client resolves the id. */
export async function handleForSurvivor(route: Route, call: Call<never, never, never>): Promise<RouteResponse> {
  if (route.method !== 'GET' || !route.path.startsWith('/api/v1/tasks/{task_id}')) return route.handle(call);
  const params: { readonly task_id: string } = call.params;
  return orSurvivor(call.client.instance.ports.tasks, params.task_id, async (id) =>
    route.handle({ ...call, params: { ...params, task_id: id } as never }),
  );
}
