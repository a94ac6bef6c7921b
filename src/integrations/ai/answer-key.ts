// The key that a chat supplies for its turn.
//
// Invariant: only the conversation whose result the chat's function returns receives it. Its position would not identify
// that conversation, since a deployment may add a call before it, or reorder those that write to one stream.
import { nextTurn } from '../../base/async/event-loop.js';

export const ANSWER_KEY = '#answer';

export class AnswerKey {
  #isAvailable = false;
  #hasRivals = false;
  #waiting = 0;

  /** The chat's function has returned this value. A stream of chunks may combine any number of conversations. */
  onReturned(source: object): void {
    this.#isAvailable = 'toUIMessageStream' in Object(source);
  }

  /** Call it for each streamed call that begins a conversation outside steps. */
  async take(): Promise<string | undefined> {
    this.#hasRivals = ++this.#waiting > 1;
    // streamText() may call its model before the function has returned, or beside another streamText().
    await nextTurn();
    this.#waiting -= 1;
    const isAnswer = this.#isAvailable && !this.#hasRivals;
    this.#isAvailable = false;
    return isAnswer ? ANSWER_KEY : undefined;
  }
}
