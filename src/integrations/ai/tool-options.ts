// What a durable tool receives in addition to the options of the AI SDK.

// Not merged into the SDK's own type, which would break programs that read the key untyped.
/** A type for the second argument of `execute`. */
export interface DurableToolOptions {
  /** The id of the tool call, as the AI SDK passes it. */
  readonly toolCallId: string;
  /** Aborts when the call should stop. */
  readonly abortSignal?: AbortSignal | undefined;
  /** The same each time that this call runs. Absent if the tool is called without `ai.tools()`. */
  readonly idempotencyKey?: string;
}
