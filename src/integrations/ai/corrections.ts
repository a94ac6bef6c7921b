// Where the SDK has derived the input or result of a tool call differently from the history, every later prompt gets the
// recorded value. A value that the application has changed since, for example to shorten the prompt, stays as it is.
import { fingerprintOf } from './exact.js';
import type { Message, Part, ToolCallPart } from './protocol.js';

export class Corrections {
  readonly #ids = new Set<unknown>();
  /** By call and derived value, oldest first: some providers use the same ids in every answer. */
  readonly #recorded = new Map<string, unknown[]>();

  addInput(toolCallId: string, derived: unknown, recorded: unknown): void {
    if (fingerprintOf(derived) !== fingerprintOf(recorded)) this.#add(toolCallId, [derived], recorded);
  }

  /** `call`: as the prompt has it. */
  addOutput(call: ToolCallPart, derived: Part, recorded: Part): void {
    this.#add(call.toolCallId, [call.input, derived], recorded);
  }

  applyTo(prompt: readonly Message[]): readonly Message[] {
    if (this.#ids.size === 0) return prompt;
    const inputs = new Map<unknown, unknown>();
    const places = new Map<string, Part[]>();
    for (const { content } of prompt)
      for (const part of typeof content === 'string' ? [] : content) {
        const { type, toolCallId, input, output } = part;
        if (!this.#ids.has(toolCallId) || (type !== 'tool-call' && type !== 'tool-result')) continue;
        if (type === 'tool-call') inputs.set(toolCallId, input);
        const key = keyOf(toolCallId, type === 'tool-call' ? [input] : [inputs.get(toolCallId), output]);
        if (this.#recorded.has(key)) places.getOrInsert(key, []).push(part);
      }
    const corrected = new Map<Part, Part>();
    // From the end, since a prompt may omit old messages.
    for (const [key, parts] of places)
      for (const [i, value] of this.#recorded.get(key)!.slice(-parts.length).reverse().entries()) {
        const part = parts.at(-1 - i)!;
        corrected.set(part, { ...part, [part.type === 'tool-call' ? 'input' : 'output']: value });
      }
    return prompt.map((message) =>
      typeof message.content === 'string'
        ? message
        : { ...message, content: message.content.map((part) => corrected.get(part) ?? part) },
    );
  }

  #add(toolCallId: string, derived: readonly unknown[], recorded: unknown): void {
    const key = keyOf(toolCallId, derived);
    this.#ids.add(toolCallId);
    this.#recorded.getOrInsert(key, []).push(recorded);
  }
}

const keyOf = (toolCallId: unknown, derived: readonly unknown[]): string => fingerprintOf([toolCallId, ...derived]);
