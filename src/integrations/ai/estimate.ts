// Estimates the input of a request before it is sent, and corrects estimates by the usage that providers report.
import { propertyOf } from '../../base/errors/record.js';
import { kindOf, type Size, sizeOfFile } from './file-size.js';
import type { ModelRequest, Part } from './protocol.js';

/** Splits text roughly as tokenizers do: words, groups of digits, spaces, punctuation, and other scripts. */
const PIECES = / ?[A-Z]?[a-z]+| ?[A-Z]+|\d{1,3}| ?[\u0080-\u2e7f]{1,2}| ?[!-/:-@[-`{-~]{1,2}|\s{1,8}|./gs;
/** Tokenizers differ, and an estimate that is too low lets a call exceed the budget. */
const MARGIN = 1.1;
const MIN_BYTES_PER_TOKEN = 2;
const REQUEST: Size = { likely: 10, most: 50 };
const MESSAGE: Size = { likely: 6, most: 30 };
/** Providers add instructions of their own to a request with tools. */
const TOOL_USE: Size = { likely: 300, most: 800 };
/** The provider adds to the prompt: the results of its own tools, or a context that it has stored. */
const HOSTED_TOOL = /search|fetch|url_context|maps|rag_store|code_(execution|interpreter)|mcp|image_generation|advisor/;
const STORED_CONTEXT = ['previousResponseId', 'conversation', 'cachedContent', 'mcpServers'];
const FILE_PART = /^(file|image|media|reasoning-file)/;
/** The usage of a shorter prompt says more about the provider's overhead than about its tokenizer. */
const MIN_CALIBRATED_TOKENS = 500;

/** The type of a part whose `text` is a sample of a string of `bytes` bytes. */
export const SAMPLE = 'muster-sample';

export interface Estimate extends Size {
  /** The share of the tokens that is audio. */
  readonly audioShare: number;
  /** The kinds of files in the prompt. Estimates of the same kind err alike. */
  readonly kind: string;
}

function sizeOfText(text: string): Size {
  let tokens = 0;
  // A run of more than 20 letters is no word.
  for (const [{ length }] of text.matchAll(PIECES)) tokens += length <= 8 ? 1 : length / (length <= 20 ? 6 : 4);
  return { likely: tokens * MARGIN, most: Math.max(tokens * 1.5, Buffer.byteLength(text) / MIN_BYTES_PER_TOKEN) };
}

function sizeOfSample(text: string, bytes: number): Size {
  const { likely, most } = sizeOfText(text);
  const factor = bytes / (Buffer.byteLength(text) || 1);
  return { likely: likely * factor, most: Math.max(most * factor, bytes / MIN_BYTES_PER_TOKEN) };
}

const sum = (sizes: readonly Size[]): Size => ({
  likely: Math.ceil(sizes.reduce((total, { likely }) => total + likely, 0)),
  most: Math.ceil(sizes.reduce((total, { most }) => total + most, 0)),
});

/** The parts of all messages, with those of tool results in their place. */
const partsIn = ({ prompt }: ModelRequest): Part[] =>
  prompt
    .flatMap(({ content }) => (typeof content === 'string' ? [{ type: 'text', text: content }] : content))
    .flatMap((part: Part) =>
      propertyOf(part.output, 'type') === 'content' ? (propertyOf(part.output, 'value') as Part[]) : part,
    );

export function estimateInput(request: ModelRequest, modelId: string): Estimate {
  const { prompt, tools = [], responseFormat, providerOptions } = request;
  const texts = [...tools, responseFormat?.schema ?? []].flat().map((each) => JSON.stringify(each));
  const files: (Size & { kind: string })[] = [];
  const sampled: Size[] = [];
  for (const part of partsIn(request)) {
    if (part.type === SAMPLE) {
      sampled.push(sizeOfSample(String(part.text), Number(part.bytes)));
      continue;
    }
    const size = FILE_PART.test(part.type) ? sizeOfFile(part, modelId) : (part.text ?? JSON.stringify(part));
    if (typeof size === 'string') texts.push(size);
    else files.push({ ...(size as Size), kind: kindOf(part) });
  }
  const isOpenEnded =
    tools.some(({ type, id }) => type === 'provider' && HOSTED_TOOL.test(String(id))) ||
    Object.values(Object(providerOptions)).some((options) => STORED_CONTEXT.some((name) => propertyOf(options, name)));
  const overhead = [REQUEST, ...prompt.map(() => MESSAGE), ...(tools.length > 0 ? [TOOL_USE] : [])];
  const { likely, most } = sum([sizeOfText(texts.join('\n')), ...sampled, ...files, ...overhead]);
  return {
    likely,
    most: isOpenEnded ? Number.POSITIVE_INFINITY : most,
    audioShare: sum(files.filter(({ kind }) => kind === 'audio')).likely / (likely || 1),
    kind: [...new Set(files.map(({ kind }) => kind))].sort().join(),
  };
}

/** Without the margin, for a request whose usage the provider has not reported. */
export const usualInput = (request: ModelRequest, modelId: string): number =>
  Math.ceil(estimateInput(request, modelId).likely / MARGIN);

/** What the responses of one model have shown. */
export class Calibration {
  /** The model that answered last, which differs from the one requested for a deployment or an alias. */
  answeredBy: string | undefined;
  /** By kind of estimate: the lowest and highest ratio of reported to estimated tokens. */
  readonly #ratios = new Map<string, readonly [lowest: number, highest: number]>();

  learn({ likely, most, kind }: Estimate, reported: number): void {
    if (!Number.isFinite(most) || likely < MIN_CALIBRATED_TOKENS) return;
    const ratio = reported / likely;
    const [lowest, highest] = this.#ratios.get(kind) ?? [ratio, ratio];
    this.#ratios.set(kind, [Math.min(lowest, ratio), Math.max(highest, ratio)]);
  }

  correct({ likely, most, kind }: Estimate): Size {
    const ratios = this.#ratios.get(kind);
    if (ratios === undefined || !Number.isFinite(most)) return { likely, most };
    const [lowest, highest] = [Math.ceil(likely * ratios[0]), Math.ceil(likely * ratios[1] * MARGIN)];
    // One unusual response must not make the budget refuse ordinary calls.
    return { likely: Math.min(most, lowest), most: Math.max(most, highest) };
  }
}
