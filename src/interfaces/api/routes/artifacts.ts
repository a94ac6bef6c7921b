// Download and upload of artifacts, as streams of bytes.

import { Readable } from 'node:stream';
import { z } from 'zod';
import { agentName, taskId } from '../../../base/names.js';
import { type Artifact, artifact, artifactName, mediaType } from '../../../core/data/artifacts/contract.js';
import { ArtifactTooLarge } from '../../../core/data/artifacts/errors.js';
import { blobRef } from '../../../core/data/blobs/contract.js';
import { httpAgentsOf } from '../../http-agents/agents.js';
import { instance } from '../../operations/http-agents.js';
import { OF_AGENT, OF_TASK } from '../../operations/scoping.js';
import { BYTES_TYPE } from '../body-parsers.js';
import { type Call, ok, type RouteResponse, route } from '../route.js';

const STORE_ERRORS = ['NO_BLOB_STORE', 'BLOB_STORE_MISMATCH'];

export const downloadArtifact = route({
  method: 'GET',
  path: '/api/v1/tasks/{task_id}/artifacts/{name}',
  id: 'downloadArtifact',
  tag: 'tasks',
  scope: OF_TASK,
  summary: 'Download an artifact',
  description:
    'Viewers may not download artifacts, because secrets in a file cannot be redacted. The list of artifacts has the media type.',
  role: 'agent',
  params: z.strictObject({ task_id: taskId, name: artifactName }),
  query: z.strictObject({
    sha256: blobRef.shape.sha256.optional().meta({ description: 'The version with this digest. Default: the latest.' }),
  }),
  responses: {
    200: {
      description: 'The content. If it is damaged, the response ends before its declared length.',
      content: BYTES_TYPE,
      headers: { etag: 'The SHA-256 digest in quotes.', 'content-disposition': 'An attachment with the name.' },
    },
  },
  errors: ['TASK_NOT_FOUND', 'ARTIFACT_NOT_FOUND', 'BLOB_MISSING', 'BLOB_CORRUPT', ...STORE_ERRORS],
  async handle({ client, params, query }) {
    return artifactResponse(client, await client.artifacts.get(params.task_id, params.name, query.sha256));
  },
});

export async function artifactResponse(client: Call['client'], found: Artifact): Promise<RouteResponse> {
  const chunks = (await client.artifacts.read(found))[Symbol.asyncIterator]();
  // Read before the headers are set, so that an early failure is an ordinary error response.
  const first = await chunks.next();
  const body = Readable.from({ [Symbol.asyncIterator]: () => chunks }, { objectMode: false });
  if (first.done !== true) body.unshift(first.value);
  // A handler chooses the content, so a browser must never run it in the origin of the dashboard.
  const headers = {
    'content-disposition': `attachment; filename*=UTF-8''${encodeFileName(found.name)}`,
    'content-security-policy': "default-src 'none'; sandbox",
    'content-length': String(found.size),
    etag: `"${found.sha256}"`,
  };
  return { status: 200, body, headers };
}

export const uploadArtifact = route({
  method: 'PUT',
  path: '/agents/{agent_id}/tasks/{task_id}/artifacts/{name}',
  id: 'uploadArtifact',
  tag: 'agents',
  scope: OF_AGENT,
  summary: 'Store an artifact for a claimed task',
  description: 'It replaces an artifact of the same name. Repeating the request returns the same reference.',
  role: 'agent',
  params: z.strictObject({ agent_id: agentName, task_id: taskId, name: artifactName }),
  query: z.strictObject({
    token: z.coerce.number().int().min(0).meta({ description: 'The token from the claim.' }),
    instance,
    type: mediaType.optional().meta({ description: 'The media type of the artifact.' }),
  }),
  bodyType: BYTES_TYPE,
  responses: { 200: { description: 'The reference, which can be part of a result.', schema: artifact } },
  errors: ['TASK_NOT_FOUND', 'LEASE_LOST', 'ARTIFACT_TOO_LARGE', 'NOT_SUPPORTED', ...STORE_ERRORS],
  ofAgent: ({ params }) => params.agent_id,
  async handle(call) {
    const { client, params, query, headers } = call;
    const { body = new Uint8Array() } = call as unknown as { body: AsyncIterable<Buffer> | undefined };
    const limit = client.instance.config.MUSTER_MAX_ARTIFACT;
    if (Number(headers['content-length']) > limit) throw ArtifactTooLarge(params.name, limit);
    const attempt = { agent: params.agent_id, task: params.task_id, token: query.token, instance: query.instance };
    return ok(await httpAgentsOf(client.instance).artifact(attempt, params.name, body, { type: query.type }));
  },
});

/** RFC 8187 also reserves four characters that encodeURIComponent() leaves. */
const encodeFileName = (text: string): string =>
  encodeURIComponent(text).replace(/['()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
