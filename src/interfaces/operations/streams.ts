// Operations on the stream of a task. src/interfaces/api/routes/stream.ts follows it as server-sent events.

import { z } from 'zod';
import { taskId } from '../../base/names.js';
import { flag } from '../../base/paging.js';
import { gives } from '../../base/validation/named-schemas.js';
import { streamEntry } from '../../core/data/output/contract.js';
import { readChunkPage } from '../../core/data/output/pages.js';
import { hidden, TOKEN_MS, tokenMs } from '../../integrations/ai/web/contract.js';
import { streamToken } from '../../integrations/ai/web/serve.js';
import { operation } from './operation.js';
import { OF_OUTPUT } from './scoping.js';

export const streamQuery = {
  after: z
    .string()
    .max(1000)
    .optional()
    .meta({ description: 'Start after the entry with this cursor. Default: from the start.' }),
  tree: flag.meta({
    description: "If true, also includes the task's descendants, and ends when all of them have ended.",
  }),
};

const listChunks = operation({
  id: 'listChunks',
  path: 'GET /api/v1/tasks/{task_id}/chunks',
  role: 'viewer',
  scope: OF_OUTPUT,
  summary: 'Get a page of the stream of a task, without waiting',
  description: 'Poll with `after` set to `next` until an entry of the type `end` arrives.',
  params: z.strictObject({ task_id: taskId }),
  input: z.strictObject({
    ...streamQuery,
    limit: z.coerce
      .number()
      .int()
      .min(1)
      .max(1000)
      .default(1000)
      .meta({ description: 'The maximum number of entries.' }),
  }),
  output: gives(
    'StreamPage',
    z.strictObject({
      items: z.array(streamEntry),
      next: z.string().optional().meta({ description: 'The cursor to continue after. Absent before the first entry.' }),
      more: z.boolean().meta({ description: 'Whether further entries are already stored.' }),
    }),
  ),
  answer: 'The chunks and resets after the cursor, and the end if the task has ended.',
  errors: ['TASK_NOT_FOUND', 'OUTPUT_GONE'],
  run: ({ client }, { task_id: id, ...query }) => readChunkPage(client.instance, id, query),
});

const createStreamToken = operation({
  id: 'createStreamToken',
  path: 'POST /api/v1/tasks/{task_id}/stream-token',
  // A viewer's responses are redacted, and those of a token's holder are not.
  role: 'agent',
  scope: OF_OUTPUT,
  summary: 'Create a short-lived token that opens only the stream of a task',
  params: z.strictObject({ task_id: taskId }),
  input: z.strictObject({
    tree: z.boolean().optional().meta({ description: 'If true, the token also opens the stream with `tree=true`.' }),
    hide: hidden
      .optional()
      .meta({ description: 'What the holder is not shown. Such a token opens only `format=ai-sdk`.' }),
    expires_ms: tokenMs.default(TOKEN_MS).meta({ description: 'How long the token is valid.' }),
  }),
  output: gives('StreamToken', z.strictObject({ token: z.string(), expires_at: z.string() })),
  answer: 'The token. It is not shown again.',
  creates: {},
  errors: ['TASK_NOT_FOUND'],
  run: ({ client, origin }, { task_id: id, tree, hide, expires_ms: expiresMs }) =>
    streamToken(client.instance, id, { tree, hide, expiresMs }, origin?.scope),
});

export const operations = [listChunks, createStreamToken];
