// Remembers the answers that may have made their node fail. A retry keeps them, and a replay asks for them again.
//
// An answer is dropped only once its node has repeated the question. Until then, a refusal still guards the node.

import { adviceOf, causesOf } from '../../base/errors/retry-advice.js';
import { isStoreOutage } from '../../base/errors/store-outage.js';
import { whyUnreachable } from '../../base/net/unreachable.js';
import { type Context, servicesOf } from '../../core/adapter/index.js';
import type { AttemptSaver } from './attempt-saver.js';
import type { Question } from './invoke.js';
import type { Questions } from './questions.js';

/** A note: how often the task had died when the node of this question failed. Null once the node has asked again. */
const SUSPECT = 'suspect ';

export class SuspectAnswers {
  readonly #context: Context;
  readonly #saver: AttemptSaver;
  readonly #questions: Questions;

  constructor(context: Context, saver: AttemptSaver, questions: Questions) {
    this.#context = context;
    this.#saver = saver;
    this.#questions = questions;
  }

  /** `ids`: the questions of the nodes that have failed. */
  async onFailure(error: unknown, ids: readonly string[]): Promise<void> {
    const { client, signal } = this.#context;
    if (ids.length === 0 || signal.aborted) return;
    if (isUnavailable(error, servicesOf(client).clock.now())) return;
    const deaths = await this.#deaths();
    for (const id of ids) await this.#saver.note(SUSPECT + id, deaths);
  }

  async onAsked(questions: readonly Question[]): Promise<void> {
    for (const question of questions) {
      const before = this.#saver.notes.get(SUSPECT + question.id);
      if (typeof before !== 'number') continue;
      if ((await this.#deaths()) > before) await this.#questions.reopen(question);
      await this.#saver.note(SUSPECT + question.id, null);
    }
  }

  async #deaths(): Promise<number> {
    const { id, client, signal } = this.#context;
    const { tasks, throughOutages } = servicesOf(client);
    const task = await throughOutages(signal, () => tasks.find(id));
    return task?.deaths ?? 0;
  }
}

/** No other answer would have prevented an outage or a rate limit. */
function isUnavailable(error: unknown, now: number): boolean {
  const { status = 0, rateLimited, retryAfterMs } = adviceOf(error, now);
  if (status >= 500 || rateLimited || retryAfterMs !== undefined) return true;
  return causesOf(error).some((cause) => isStoreOutage(cause) || whyUnreachable(cause) !== undefined);
}
