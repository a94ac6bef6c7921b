// Gets a complete answer from a model, and converts between an answer and a stream.

import { BROKEN_STREAM } from '../../base/errors/failed-response.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { compact } from '../../base/objects.js';
import { distinctIds } from './distinct-ids.js';
import type { Answer, Model, ModelRequest, Part } from './protocol.js';

/** The SDK's reasons for an answer that the model has ended. Servers have many names for that, which become 'other'. */
const FINISHED: readonly unknown[] = ['stop', 'length', 'content-filter', 'tool-calls', 'other'];
/** The reasons with which servers report their own failure. Provider packages map them to 'other' too. */
const FAILED = /(^|_)(error|failed|abort(ed)?|cancell?ed|interrupted|timeout)$|^insufficient_system_resource$/i;

/** A response that failed after the provider had accepted the request. The provider may charge for it. */
export class BrokenStream extends Error {
  readonly hadOutput: boolean;
  readonly #partial: Pick<Answer, 'content'> & Partial<Answer>;

  constructor(cause: unknown, partial: Pick<Answer, 'content'> & Partial<Answer>, hadOutput: boolean) {
    super(`its response broke off: ${errorMessage(propertyOf(cause, 'message') ?? cause)}`, { cause });
    this.name = BROKEN_STREAM;
    this.hadOutput = hadOutput;
    this.#partial = partial;
  }

  /** What had arrived. A method, so that a failed step does not record it. */
  partial(): Pick<Answer, 'content'> & Partial<Answer> {
    return this.#partial;
  }
}

export async function generate(model: Model, request: ModelRequest): Promise<Answer> {
  const result = (await model.doGenerate(request as never)) as Answer;
  const content = result.content.map(distinctIds());
  const { finishReason, usage, warnings = [], providerMetadata, response } = result;
  const { id, modelId, timestamp } = response ?? {};
  const answer = { content, finishReason, usage, warnings, providerMetadata, response: { id, modelId, timestamp } };
  return finished(answer, true);
}

/** Resolves when the stream has finished. `onPart` receives each part as it arrives. */
export async function collect(
  model: Model,
  request: ModelRequest,
  onPart: (part: Part) => Promise<void> | void,
): Promise<Answer> {
  const { stream } = (await model.doStream(request as never)) as { stream: AsyncIterable<Part> };
  const content: Part[] = [];
  /** Text and reasoning by kind and id. */
  const blocks = new Map<string, { type: string; text: string }>();
  const answer: Pick<Answer, 'content' | 'warnings'> & Partial<Answer> = { content, warnings: [] };
  /** By id: the input of the tool calls that are not complete yet. */
  const inputs = new Map<unknown, string>();
  const partial = () => ({
    ...answer,
    content: [...content, ...[...inputs.values()].map((input) => ({ type: 'tool-input', input }))],
  });
  const add = (part: Part): void => {
    const { type, ...fields } = part;
    const [, kind, phase] = /^(text|reasoning)-(start|delta|end)$/.exec(type) ?? [];
    if (kind !== undefined) {
      const { id, delta = '', ...rest } = fields;
      const key = `${kind} ${id}`;
      if (phase === 'start' || !blocks.has(key)) {
        blocks.set(key, { type: kind, text: '' });
        content.push(blocks.get(key)!);
      }
      // As in the SDK, the last metadata of a block applies. It holds the signature of reasoning, for example.
      Object.assign(blocks.get(key)!, compact(rest)).text += delta;
    } else if (type === 'error') throw part.error;
    else if (type === 'stream-start' || type === 'finish') Object.assign(answer, fields);
    else if (type === 'response-metadata') Object.assign(answer, { response: { ...answer.response, ...fields } });
    else if (type === 'tool-input-delta') inputs.set(part.id, (inputs.get(part.id) ?? '') + part.delta);
    else if (!/^(tool-input-.*|raw|ping)$/.test(type)) content.push(part);
    if (type === 'tool-call') inputs.delete(part.toolCallId);
  };
  const withOwnId = distinctIds();
  let hadOutput = false;
  try {
    for await (const received of stream) {
      const part = withOwnId(received);
      add(part);
      hadOutput ||= part.delta === undefined ? content.at(-1) === part : part.delta !== '';
      await onPart(part);
    }
  } catch (error) {
    throw new BrokenStream(error, partial(), hadOutput);
  }
  // Older provider packages add a finish part to a stream that merely ends. It has no reason of the server, and no usage.
  const { finishReason: reason, usage } = answer;
  if (reason === undefined || (reason.unified === 'other' && (reason.raw ?? usage?.outputTokens.total) === undefined))
    throw new BrokenStream('it ended without a finish reason', partial(), hadOutput);
  return finished(answer as Answer, hadOutput);
}

function finished(answer: Answer, hadOutput: boolean): Answer {
  const { unified, raw } = answer.finishReason;
  if (FINISHED.includes(unified) && !FAILED.test(raw ?? '')) return answer;
  throw new BrokenStream(`it ended with the finish reason '${raw ?? unified}'`, answer, hadOutput);
}

/** The parts of a stream that yields this answer. `idOf`: names a block of text by its place in the content. */
export function partsOf(
  { content, warnings, response, ...finish }: Answer,
  idOf: (index: number) => string = String,
): Part[] {
  const streamed = content.flatMap((part, i): Part[] => {
    const { type, text, ...rest } = part;
    const id = idOf(i);
    if (type === 'text' || type === 'reasoning')
      return [
        { type: `${type}-start`, id, providerMetadata: rest.providerMetadata },
        { type: `${type}-delta`, id, delta: text },
        { type: `${type}-end`, id, ...rest },
      ];
    if (type !== 'tool-call') return [part];
    const { toolCallId, input, ...tool } = rest;
    return [
      { type: 'tool-input-start', id: toolCallId, ...tool },
      { type: 'tool-input-delta', id: toolCallId, delta: input },
      { type: 'tool-input-end', id: toolCallId },
      part,
    ];
  });
  return [
    { type: 'stream-start', warnings },
    { type: 'response-metadata', ...response },
    ...streamed,
    { type: 'finish', ...finish },
  ];
}
