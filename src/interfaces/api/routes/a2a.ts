// The routes of A2A; see docs/integrations/a2a.md.

import { z } from 'zod';
import { name, taskId } from '../../../base/names.js';
import { loadError } from '../../../base/process/packages.js';
import { artifactName } from '../../../core/data/artifacts/contract.js';
import { OF_GUEST } from '../../operations/scoping.js';
import { BYTES_TYPE, JSON_TYPE } from '../body-parsers.js';
import { type Route, route } from '../route.js';

function a2a(): typeof import('../a2a/serve.js') {
  try {
    return require('../a2a/serve.js');
  } catch (error) {
    throw loadError(error);
  }
}

const params = z.strictObject({ capability: name });
const VERSION = 'The version of the protocol: 1.0 or 0.3. Default: 0.3.';
const versioned = {
  query: z.object({ 'A2A-Version': z.string().optional().meta({ description: 'Instead of the header.' }) }),
  headers: { 'a2a-version': VERSION },
};

export const a2aRoutes: readonly Route[] = [
  route({
    method: 'GET',
    path: '/a2a/{capability}/.well-known/agent-card.json',
    id: 'showA2aCard',
    tag: 'a2a',
    summary: 'Get the agent card of an exposed capability',
    // The card tells a client how to authenticate.
    role: 'anyone',
    params,
    ...versioned,
    responses: {
      200: { description: 'The agent card.', content: JSON_TYPE },
      304: { description: 'The card has the ETag of the header If-None-Match.' },
    },
    errors: ['NOT_EXPOSED', 'STORE_UNAVAILABLE'],
    handle: async (call) => a2a().serveCard(call),
  }),
  route({
    method: 'POST',
    path: '/a2a/{capability}',
    id: 'callA2a',
    tag: 'a2a',
    scope: OF_GUEST,
    summary: 'Call a method of A2A (JSON-RPC)',
    role: 'guest',
    params,
    ...versioned,
    isJsonRpc: true,
    body: z.looseObject({ jsonrpc: z.literal('2.0') }),
    responses: {
      200: {
        description: 'A JSON-RPC response, or server-sent events that hold one each.',
        content: JSON_TYPE,
        mayStream: true,
      },
    },
    errors: ['NOT_EXPOSED', 'OVERLOADED', 'TOO_MANY_TASKS', 'THROTTLED', 'BROKER_UNAVAILABLE'],
    handle: async (call) => a2a().serveRpc(call),
  }),
  route({
    method: 'GET',
    path: '/a2a/{capability}/tasks/{task_id}/artifacts/{name}',
    id: 'downloadA2aArtifact',
    tag: 'a2a',
    scope: OF_GUEST,
    summary: "Download a file of the caller's completed task",
    role: 'guest',
    params: params.extend({ task_id: taskId, name: artifactName }),
    responses: { 200: { description: 'The content.', content: BYTES_TYPE } },
    errors: ['TASK_NOT_FOUND', 'ARTIFACT_NOT_FOUND'],
    handle: async (call) => a2a().serveArtifact(call),
  }),
];
