// Finds the answer that has made the SDK throw, so that a retry asks the model again instead of replaying that answer.
import { propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { type Answer, type ModelRequest, textOf, toolCallsIn } from './protocol.js';

/** The SDK's errors for an answer that lacks what the request demands. */
const REJECTIONS: readonly unknown[] = [
  'AI_NoObjectGeneratedError',
  'AI_NoOutputGeneratedError',
  'AI_ToolChoiceViolationError',
];

export class Demands {
  /** The answers without tool calls to requests that demand a format or a tool, oldest first. */
  readonly #answers: { readonly step: string; readonly text: string; readonly isCutOff: boolean; forget(): void }[] =
    [];

  /** `forget`: removes the answer from the cache. */
  answered(step: string, request: ModelRequest, answer: Answer, forget: () => void): void {
    const demandsTool = ['required', 'tool'].includes(propertyOf(request.toolChoice, 'type') as string);
    if ((request.responseFormat?.type !== 'json' && !demandsTool) || toolCallsIn(answer.content).length > 0) return;
    const text = textOf(answer.content);
    this.#answers.push({ step, text, isCutOff: answer.finishReason.unified !== 'stop' || text === '', forget });
  }

  /** The step whose answer has caused this error. Removes that answer from the cache. */
  discard(thrown: unknown): string[] {
    const error = causesOf(thrown).find((each) => REJECTIONS.includes(propertyOf(each, 'name')));
    if (error === undefined) return [];
    const content = propertyOf(error, 'content') as Answer['content'] | undefined;
    const quoted = content === undefined ? propertyOf(error, 'text') : textOf(content);
    const index = this.#answers.findLastIndex(({ text, isCutOff }) =>
      quoted === undefined ? isCutOff : text === quoted,
    );
    return this.#answers.splice(index, index < 0 ? 0 : 1).map(({ step, forget }) => {
      forget();
      return step;
    });
  }
}
