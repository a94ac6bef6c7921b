// Asks the configured language model for an opinion. Agents display the response but never act on it, and continue
// without it if the model fails.

import type { Context } from 'muster';
import { advisorOf, type Question } from 'muster/ai';
import { ReferenceFailure } from 'muster/repositories';

export interface LanguageModel {
  readonly name: string;
  /** Rejects with `MODEL_FAILED`, or with `BUDGET_SPENT` if the task's budget is exhausted. */
  ask(question: Question): Promise<string>;
}

/** Undefined if no model is configured. */
export function languageModel(context: Context): LanguageModel | undefined {
  const advisor = advisorOf(context);
  if (advisor === undefined) return undefined;
  return {
    name: advisor.name,
    async ask(question) {
      const opinion = await advisor.ask(question);
      if ('problem' in opinion) throw failed(opinion.problem, opinion.cause);
      return opinion.text;
    },
  };
}

function failed(why: string, cause?: unknown): ReferenceFailure {
  const explanation = {
    why: `The language model request failed: ${why}.`,
    effect: 'The task continued without the model.',
    next: 'Check MUSTER_LLM_URL, MUSTER_LLM_KEY and MUSTER_LLM_MODEL.',
  };
  return new ReferenceFailure('MODEL_FAILED', explanation, cause);
}
