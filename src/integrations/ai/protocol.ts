// The parts of the AI SDK's provider interface that Muster reads. They are the same in LanguageModelV3 and V4, and are
// declared here so that neither the types nor the code of `muster/ai` need the `ai` package.

/** A language model of any provider package, such as `openai('gpt-5')`. */
export interface Model {
  /** The version of the AI SDK's model interface. */
  readonly specificationVersion: 'v3' | 'v4';
  /** The name of the provider. */
  readonly provider: string;
  /** The provider's name for the model. */
  readonly modelId: string;
  /** The URLs that the provider fetches itself, by media type. */
  readonly supportedUrls: PromiseLike<Record<string, RegExp[]>> | Record<string, RegExp[]>;
  /** Called by the AI SDK for a whole answer. */
  doGenerate(request: never): PromiseLike<unknown>;
  /** Called by the AI SDK for a streamed answer. */
  doStream(request: never): PromiseLike<unknown>;
}

/** What identifies a model and sets its price. */
export type NamedModel = Pick<Model, 'specificationVersion' | 'provider' | 'modelId'>;

/** An embedding model of any provider package, such as `openai.embedding('text-embedding-3-small')`. */
export interface EmbeddingModel extends Pick<Model, 'specificationVersion' | 'provider' | 'modelId'> {
  /** The most values that one call may embed. */
  readonly maxEmbeddingsPerCall: PromiseLike<number | undefined> | number | undefined;
  /** Whether calls may run concurrently. */
  readonly supportsParallelCalls: PromiseLike<boolean> | boolean;
  /** Called by the AI SDK to embed values. */
  doEmbed(request: never): PromiseLike<unknown>;
}

/** The argument of doEmbed(). */
export interface EmbeddingRequest {
  readonly values: readonly string[];
  readonly abortSignal?: AbortSignal | undefined;
  readonly [setting: string]: unknown;
}

/** The result of doEmbed(). */
export interface Embeddings extends Pick<Answer, 'warnings' | 'providerMetadata'> {
  readonly embeddings: readonly (readonly number[])[];
  readonly usage?: { readonly tokens: number } | undefined;
}

/** A part of a message, of an answer or of a stream. */
export interface Part {
  readonly type: string;
  readonly [field: string]: unknown;
}

export interface ToolCallPart extends Part {
  readonly type: 'tool-call';
  readonly toolCallId: string;
  readonly toolName: string;
  /** JSON text in an answer, and the parsed value in a message. */
  readonly input: unknown;
}

export interface Message {
  readonly role: 'system' | 'user' | 'assistant' | 'tool';
  readonly content: string | readonly Part[];
}

/** The argument of doGenerate() and doStream(). */
export interface ModelRequest {
  readonly prompt: readonly Message[];
  readonly maxOutputTokens?: number | undefined;
  readonly responseFormat?: { readonly type: 'text' | 'json'; readonly schema?: object | undefined } | undefined;
  readonly tools?: readonly Part[] | undefined;
  readonly abortSignal?: AbortSignal | undefined;
  readonly [setting: string]: unknown;
}

export interface Usage {
  readonly inputTokens: Readonly<Record<'total' | 'noCache' | 'cacheRead' | 'cacheWrite', number | undefined>>;
  readonly outputTokens: Readonly<Record<'total' | 'text' | 'reasoning', number | undefined>>;
  readonly raw?: object | undefined;
}

/** The result of doGenerate() without the HTTP request and response. A stream is collected into the same form. */
export interface Answer {
  readonly content: readonly Part[];
  readonly finishReason: {
    readonly unified: 'stop' | 'length' | 'content-filter' | 'tool-calls' | 'error' | 'other';
    readonly raw: string | undefined;
  };
  readonly usage: Usage;
  readonly warnings: readonly unknown[];
  readonly providerMetadata?: unknown;
  readonly response?: { readonly id?: string; readonly modelId?: string; readonly timestamp?: Date } | undefined;
}

export type Validation =
  { readonly success: true; readonly value: unknown } | { readonly success: false; readonly error: Error };

/** What the SDK's jsonSchema() returns. */
export const sdkSchema = (jsonSchema: unknown, validate?: (value: unknown) => Promise<Validation>): object => ({
  [Symbol.for('vercel.ai.schema')]: true,
  jsonSchema,
  validate,
});

export const textOf = (content: readonly Part[]): string =>
  content.map(({ type, text }) => (type === 'text' ? text : '')).join('');

export const toolCallsIn = (content: Message['content']): ToolCallPart[] =>
  typeof content === 'string' ? [] : content.filter((part): part is ToolCallPart => part.type === 'tool-call');
