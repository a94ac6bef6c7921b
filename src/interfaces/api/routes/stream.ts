// The route that follows the stream of a task; see docs/guides/streaming.md.

import { z } from 'zod';
import { taskId } from '../../../base/names.js';
import { SSE_TYPE } from '../../../base/net/sse.js';
import { projectionFor } from '../../../core/data/output/projections.js';
import { streamFormat } from '../../../integrations/ai/web/contract.js';
import { openStream } from '../../../integrations/ai/web/serve.js';
import { OF_OUTPUT } from '../../operations/scoping.js';
import { streamQuery } from '../../operations/streams.js';
import { resumeAfter, sseResponse } from '../output-stream.js';
import { route } from '../route.js';
import { scopeGuard } from '../scope.js';
import { requireScope } from '../stream-token.js';

export const streamTask = route({
  method: 'GET',
  path: '/api/v1/tasks/{task_id}/stream',
  id: 'streamTask',
  tag: 'tasks',
  scope: OF_OUTPUT,
  summary: 'Follow the stream of a task (server-sent events)',
  description:
    'Each event holds one entry: a chunk, a reset or the end. A client that reconnects with the last id, as browsers do, resumes where it left off. A stream token may replace the credentials. If the stream cannot continue, it ends with `event: ended`.',
  role: 'viewer',
  acceptsStreamToken: true,
  params: z.strictObject({ task_id: taskId }),
  query: z.strictObject({
    ...streamQuery,
    format: streamFormat.meta({
      description: "`ai-sdk`: the AI SDK's UI message stream, which always starts at the beginning.",
    }),
    continues: z
      .string()
      .min(1)
      .optional()
      .meta({ description: 'For `ai-sdk`: the id of the assistant message that the task continues.' }),
    token: z
      .string()
      .optional()
      .meta({ description: 'A stream token, for clients that cannot send it as a bearer token.' }),
  }),
  headers: { 'last-event-id': 'The id of the last event received. Overrides `after`.' },
  responses: {
    200: { description: 'The events, until the task or tree has ended.', content: SSE_TYPE },
    204: { description: 'The client has already received the end.' },
  },
  errors: ['TASK_NOT_FOUND', 'OUTPUT_GONE', 'OVERLOADED'],
  async handle(call) {
    const { client, principal, params, query } = call;
    const { format, continues, tree = false } = query;
    await requireScope(call, params.task_id, tree, format);
    const request = {
      format,
      continues,
      tree,
      hide: principal.stream?.hide,
      after: resumeAfter(call, query.after),
      projection: projectionFor(principal),
      onRead: scopeGuard(call),
    };
    const opened = await openStream(client.instance, params.task_id, request);
    if (opened === undefined) return { status: 204 };
    const response = sseResponse(call, 'streamTask', opened.events);
    return { ...response, headers: { ...response.headers, ...opened.headers } };
  },
});
