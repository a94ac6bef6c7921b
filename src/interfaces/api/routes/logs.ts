// The route that follows the log of a task; see docs/guides/task-trees.md.

import { z } from 'zod';
import { taskId } from '../../../base/names.js';
import { SSE_TYPE } from '../../../base/net/sse.js';
import { readLogEntries } from '../../../core/data/output/logs/read.js';
import { END_ID, entryEvents } from '../../../integrations/ai/web/events.js';
import { logQuery } from '../../operations/logs.js';
import { OF_LOGS } from '../../operations/scoping.js';
import { resumeAfter, sseResponse } from '../output-stream.js';
import { route } from '../route.js';
import { scopeGuard } from '../scope.js';

export const followLogs = route({
  method: 'GET',
  path: '/api/v1/tasks/{task_id}/logs/stream',
  id: 'followLogs',
  tag: 'tasks',
  scope: OF_LOGS,
  summary: 'Follow the log of a task (server-sent events)',
  description:
    'Each event holds one line, and the last one the end of the task. A client that reconnects with the last id resumes where it left off.',
  role: 'viewer',
  params: z.strictObject({ task_id: taskId }),
  query: z.strictObject(logQuery),
  headers: { 'last-event-id': 'The id of the last event received. Overrides `after`.' },
  responses: {
    200: { description: 'The events, until the task or tree has ended.', content: SSE_TYPE },
    204: { description: 'The client has already received the end.' },
  },
  errors: ['TASK_NOT_FOUND', 'OVERLOADED'],
  async handle(call) {
    const { client, params, query } = call;
    const options = { ...query, after: resumeAfter(call, query.after), onRead: scopeGuard(call) };
    if (options.after === END_ID) return { status: 204 };
    // Fails while the error can still become the status of the response.
    for await (const _ of readLogEntries(client.instance, params.task_id, { ...options, level: undefined })) break;
    async function* pages(signal: AbortSignal) {
      for await (const entry of readLogEntries(client.instance, params.task_id, { ...options, follow: true, signal }))
        yield [entry];
    }
    return sseResponse(call, 'followLogs', (signal) => entryEvents(pages(signal), signal));
  },
});
