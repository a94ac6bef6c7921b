// Passes the artifacts of a remote task on to the stream of the Muster task. Each attempt emits them from the start,
// and the stream skips the chunks that it has already.
import type { Artifact, Part } from '@a2a-js/sdk';
import { canonical } from '../../base/json/digest.js';
import type { Context } from '../../core/adapter/index.js';
import { RESULT, STREAM } from './parts.js';

/** In characters. JSON needs at most six bytes for one, and a chunk may have 64 KiB. */
const MAX_CHUNK = 10_000;
const PIECES = new RegExp(`.{1,${MAX_CHUNK}}`, 'gsu');

export class Relay {
  /** The agent has replaced something that was emitted. Only another attempt can correct the stream. */
  isStale = false;
  readonly #emit: Context['emit'];
  /** By artifact: the trace of what was emitted. An agent may join or split text parts, which leaves it the same. */
  readonly #emitted = new Map<string, string>();

  constructor(emit: Context['emit']) {
    this.#emit = emit;
  }

  /** `artifacts`: all that the task has. */
  async snapshot(artifacts: readonly Artifact[]): Promise<void> {
    const byId = new Map(artifacts.map((artifact) => [artifact.artifactId, artifact]));
    if ([...this.#emitted.keys()].some((id) => !byId.has(id))) this.isStale = true;
    for (const artifact of byId.values()) await this.update(artifact, false);
  }

  async update({ artifactId, parts }: Artifact, isAppended: boolean): Promise<void> {
    if (artifactId === RESULT && this.#emitted.has(STREAM)) return;
    const emitted = this.#emitted.get(artifactId) ?? '';
    const chunks = parts.flatMap(chunksOf);
    const trace = chunks.map(traceOf).join('');
    if (!isAppended && !trace.startsWith(emitted)) this.isStale = true;
    if (this.isStale) return;
    this.#emitted.set(artifactId, isAppended ? emitted + trace : trace);
    let known = isAppended ? 0 : emitted.length;
    for (const chunk of chunks) {
      const { length } = traceOf(chunk);
      if (known < length) await this.#emit(typeof chunk === 'string' ? chunk.slice(known) : chunk);
      known = Math.max(0, known - length);
    }
  }
}

const traceOf = (chunk: unknown): string => (typeof chunk === 'string' ? chunk : `\0${canonical(chunk)}\0`);

/** Files and large data are only in the result. */
function chunksOf({ content }: Part): unknown[] {
  if (content?.$case === 'text') return [...(content.value.match(PIECES) ?? [])];
  return content?.$case === 'data' && JSON.stringify(content.value).length <= MAX_CHUNK ? [content.value] : [];
}
