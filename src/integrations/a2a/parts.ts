// Converts between JSON values and the parts of A2A messages and artifacts.
import type { Message, Part, Role, StreamResponse, Task } from '@a2a-js/sdk';
import { z } from 'zod';

const remoteFile = z.object({
  /** The name of the file. */
  name: z.string(),
  /** Its media type. */
  media_type: z.string(),
  url: z.string().optional().meta({ description: 'Where the remote agent offers the file. It is not fetched.' }),
  /** Its content, if the remote agent sent it inline. */
  base64: z.string().optional(),
});
export type RemoteFile = z.infer<typeof remoteFile>;

export const remoteResult = z.object({
  text: z.string().meta({ description: 'The text parts. A line break separates artifacts.' }),
  data: z.array(z.unknown()).meta({ description: 'The data parts.' }),
  /** The file parts. */
  files: z.array(remoteFile),
});
export type RemoteResult = z.infer<typeof remoteResult>;

/** In the JSON form of the protocol. */
export type SentPart = { readonly text: string } | { readonly data: unknown };

/** A string, or an object with only the field `text`, is text. */
export function partOf(value: unknown): SentPart {
  if (typeof value === 'string') return { text: value };
  const { text, ...rest } = Object(value) as { text?: unknown };
  return typeof text === 'string' && Object.keys(rest).length === 0 ? { text } : { data: value };
}

const textOf = (parts: readonly Part[] = []): string =>
  parts.map(({ content }) => (content?.$case === 'text' ? content.value : '')).join('');

/** For a person. Agents often state what they want approved in a data part. */
export const wordsOf = (parts: readonly Part[] = []): string =>
  [textOf(parts), ...dataOf(parts).map((data) => JSON.stringify(data))].filter(Boolean).join(' ');

const dataOf = (parts: readonly Part[]): unknown[] =>
  parts.flatMap(({ content }) => (content?.$case === 'data' ? [content.value] : []));

/** The artifacts in which another Muster fleet offers a task's chunks and its result, which often repeats them. */
export const STREAM = 'stream';
export const RESULT = 'result';

/** Role.ROLE_AGENT of the A2A library, which is loaded on first use. */
const AGENT: Role.ROLE_AGENT = 2;

/** The agent's last message stands in for missing artifacts, or for their missing text. */
function groupsOf({ artifacts, status, history }: Task): Part[][] {
  if (artifacts.length === 0) return [(status?.message ?? history.findLast(({ role }) => role === AGENT))?.parts ?? []];
  const hasResult = artifacts.some(({ artifactId }) => artifactId === RESULT);
  const groups = artifacts.filter(({ artifactId }) => !hasResult || artifactId !== STREAM).map(({ parts }) => parts);
  if (textOf(groups.flat()) !== '') return groups;
  return [...groups, status?.message?.parts.filter(({ content }) => content?.$case === 'text') ?? []];
}

/** The task after an event of its stream. */
export function applyEvent(task: Task, { payload }: StreamResponse): Task {
  if (payload?.$case === 'task') return payload.value;
  if (payload?.$case === 'statusUpdate') return { ...task, status: payload.value.status };
  if (payload?.$case !== 'artifactUpdate' || payload.value.artifact === undefined) return task;
  const { artifact, append } = payload.value;
  const known = task.artifacts.find(({ artifactId }) => artifactId === artifact.artifactId);
  if (known === undefined) return { ...task, artifacts: [...task.artifacts, artifact] };
  const next = append ? { ...known, parts: known.parts.concat(artifact.parts) } : artifact;
  return { ...task, artifacts: task.artifacts.map((one) => (one === known ? next : one)) };
}

export const isEmpty = ({ text, data, files }: RemoteResult): boolean => text.length + data.length + files.length === 0;

export function resultOf(response: Task | Message): RemoteResult {
  const groups = 'parts' in response ? [response.parts] : groupsOf(response);
  const parts = groups.flat();
  return {
    text: groups.flatMap((group) => textOf(group) || []).join('\n'),
    data: dataOf(parts),
    files: parts.flatMap(({ content, filename: name, mediaType: media_type }): RemoteFile[] => {
      if (content?.$case === 'url') return [{ name, media_type, url: content.value }];
      return content?.$case === 'raw' ? [{ name, media_type, base64: content.value.toString('base64') }] : [];
    }),
  };
}
