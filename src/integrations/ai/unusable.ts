// Finds the answer that has made the SDK throw, so that a retry asks the model again instead of replaying that answer.
import { propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { type Answer, type ModelRequest, textOf, toolCallsIn } from './protocol.js';
import { isValid } from './validity.js';

/** The SDK's errors for an answer that lacks what the request demands. */
const REJECTIONS: readonly unknown[] = [
  'AI_NoObjectGeneratedError',
  'AI_NoOutputGeneratedError',
  'AI_ToolChoiceViolationError',
];

/** The OpenAI Agents SDK's error for an invalid output or an unknown tool. It does not quote the answer. */
const UNQUOTED_REJECTION = 'ModelBehaviorError';

interface Answered {
  readonly step: string;
  readonly isValid: () => boolean;
  /** Set for an answer without tool calls to a request that demands a format or a tool. */
  readonly demanded: { readonly text: string; readonly isCutOff: boolean } | undefined;
  readonly forget: () => void;
}

export class Demands {
  /** The answers that were demanded, oldest first. */
  #answers: Answered[] = [];
  /** All answers since the code last began a step. It has not acted on them. */
  #latest: Answered[] = [];

  /** `forget`: removes the answer from the cache. */
  answered(step: string, request: ModelRequest, answer: Answer, forget: () => void): void {
    this.#latest.push({ step, isValid: validityOf(request, answer), demanded: demandedOf(request, answer), forget });
    if (this.#latest.at(-1)!.demanded !== undefined) this.#answers.push(this.#latest.at(-1)!);
  }

  onStepBegun(): void {
    this.#latest = [];
  }

  /** The step whose answer has caused this error. Removes that answer from the cache. */
  discard(thrown: unknown): string[] {
    const rejected = this.#rejectedBy(causesOf(thrown));
    if (rejected === undefined) return [];
    this.#answers = this.#answers.filter((each) => each !== rejected);
    this.#latest = this.#latest.filter((each) => each !== rejected);
    rejected.forget();
    return [rejected.step];
  }

  #rejectedBy(errors: readonly unknown[]): Answered | undefined {
    const error = errors.find((each) => REJECTIONS.includes(propertyOf(each, 'name')));
    if (error === undefined) return errors.some(isUnquotedRejection) ? this.#unquoted() : undefined;
    const content = propertyOf(error, 'content') as Answer['content'] | undefined;
    const quoted = content === undefined ? propertyOf(error, 'text') : textOf(content);
    return this.#answers.findLast(({ demanded }) =>
      quoted === undefined ? demanded!.isCutOff : demanded!.text === quoted,
    );
  }

  /** An answer that matches its JSON Schema may still have failed a refinement. */
  #unquoted(): Answered | undefined {
    return (
      this.#latest.findLast((each) => !each.isValid()) ??
      this.#latest.findLast(({ demanded }) => demanded !== undefined) ??
      this.#answers.findLast((each) => !each.isValid())
    );
  }
}

const isUnquotedRejection = (error: unknown): boolean =>
  [error, propertyOf(error, 'constructor')].some((each) => propertyOf(each, 'name') === UNQUOTED_REJECTION);

/** The function does not keep the prompt in memory. */
function validityOf({ responseFormat, tools }: ModelRequest, answer: Answer): () => boolean {
  return () => isValid({ responseFormat, tools, prompt: [] }, answer);
}

function demandedOf({ toolChoice, responseFormat }: ModelRequest, answer: Answer): Answered['demanded'] {
  const demandsTool = ['required', 'tool'].includes(propertyOf(toolChoice, 'type') as string);
  if ((responseFormat?.type !== 'json' && !demandsTool) || toolCallsIn(answer.content).length > 0) return undefined;
  const text = textOf(answer.content);
  return { text, isCutOff: answer.finishReason.unified !== 'stop' || text === '' };
}
