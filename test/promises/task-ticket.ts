// A ticket that its customer submits as a task, over HTTP and with the tenant's own API key.
import { callApi, ignoring } from './installation/api.js';
import { RETRY } from './ways/desk.js';
import type { Request, TicketView, Way } from './ways/way.js';

export function taskTicket(
  way: Way,
  request: Request,
  { api, key, folder }: Record<'api' | 'key' | 'folder', string>,
): TicketView {
  const tasks = `${api}/api/v1/tasks`;
  const headers = { authorization: `Bearer ${key}` };
  const parameters = way.input?.(request, folder) ?? { request: request.text };
  let sent = 0;
  let id: string;
  return {
    async send() {
      const task = { capability: 'desk', parameters, budget: request.budget, retry: RETRY };
      // Both customers use the same idempotency keys.
      const options = { headers: { ...headers, 'idempotency-key': `${request.name}-${++sent}` } };
      for (let copy = 0; copy < 2; copy++) id = (await callApi(tasks, task, options)).id;
    },
    async report() {
      const task = await callApi(`${tasks}/${id}/result?wait=0`, undefined, { headers }).catch(
        ignoring('TASK_NOT_FOUND'),
      );
      if (task === undefined) return { status: 'unknown', text: 'The task is not found.' };
      if (task.status === 'completed')
        return { status: 'completed', text: way.answer?.(task.output as never) ?? task.output };
      if (task.status === 'dead') return { status: 'failed', text: `${task.error?.code}: ${task.error?.message}` };
      return { status: task.status === 'cancelled' ? 'cancelled' : 'open', text: '' };
    },
    cancel: async () =>
      (await callApi(`${tasks}/${id}/cancel`, {}).catch(ignoring('TASK_NOT_FOUND')))?.cancelled === true,
  };
}
