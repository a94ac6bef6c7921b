// What happens inside the step of a model call. model.ts records the result, and retries the step if this throws.
import type { Context } from '../agent/attempt/context.js';
import type { Answer, Model, ModelRequest } from './protocol.js';

/** The first argument of ai.model(). */
export type Models<M extends Model = Model> = M;

/** The options of ai.model() that apply inside the step. */
export type CallOptions = Record<never, never>;
export const CALL_OPTIONS: Readonly<Record<keyof CallOptions, true>> = {};

export interface ModelCall {
  /** Of a task or of a request. */
  readonly context: Context;
  readonly models: Models;
  readonly options: CallOptions;
  readonly request: ModelRequest;
  /**
   * Sends a request to one model, streamed if the caller streams, and resolves to the complete answer. Rejects with the
   * provider's error, or with a BrokenStream (answer.ts) that holds what had arrived. It may be called again, such as
   * for another model: readers then discard the chunks of the earlier call.
   */
  send(model: Model, request: ModelRequest): Promise<Answer>;
}

/** Recorded in the step, so further fields must be JSON. */
export interface CallResult {
  readonly provider: string;
  readonly model: string;
  readonly answer: Answer;
}

/** Checks the arguments of ai.model(), and returns the models that a call may use, in order. */
export function modelsOf(models: Models, _options: CallOptions): readonly Model[] {
  return [models];
}

export async function callModel({ models: model, request, send }: ModelCall): Promise<CallResult> {
  return { provider: model.provider, model: model.modelId, answer: await send(model, request) };
}
