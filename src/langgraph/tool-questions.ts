// Refuses concurrent tools of one node that both ask a question. LangGraph gives an answer to whichever of them calls
// interrupt() first, and does not reveal which that was.
import { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { isGraphInterrupt } from '@langchain/langgraph';
import { NotSupported } from '../base/errors/errors.js';
import { keyOf, textOf } from './answers.js';
import type { Question } from './invoke.js';

/** Watches one invocation. */
export class ToolQuestions extends BaseCallbackHandler {
  name = 'MusterToolQuestions';
  override awaitHandlers = true;
  readonly #ends: Promise<void>[] = [];
  /** By the run of a tool. */
  readonly #resolvers = new Map<string, () => void>();
  /** By the id of a question, which is its position in its node. */
  readonly #texts = new Map<string | undefined, Set<string>>();

  override handleToolStart(_tool: unknown, _input: string, run: string): void {
    this.#ends.push(new Promise((resolve) => this.#resolvers.set(run, resolve)));
  }

  override handleToolEnd(_output: unknown, run: string): void {
    this.#resolvers.get(run)?.();
  }

  override handleToolError(error: unknown, run: string): void {
    for (const question of isGraphInterrupt(error) ? error.interrupts : [])
      this.#texts.set(question.id, (this.#texts.get(question.id) ?? new Set<string>()).add(textOf(question)));
    this.#resolvers.get(run)?.();
  }

  /** Waits for the tools that are still running, since they may ask too. Rejects with NOT_SUPPORTED. */
  async requireUnambiguous(questions: readonly Question[]): Promise<void> {
    if (questions.some(({ id }) => this.#texts.has(id))) await Promise.all(this.#ends);
    const shared = questions.find(({ id }) => (this.#texts.get(id)?.size ?? 0) > 1);
    if (shared !== undefined)
      throw NotSupported(
        `Concurrent tools of one node call interrupt(), so the answer to '${keyOf(shared)}' could reach another tool`,
        'Run each tool call in a node of its own with Send, or run the tools in sequence',
      );
  }
}
