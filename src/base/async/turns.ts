// Runs operations on the same subject one at a time, in the order of the calls. Others run concurrently.

export class Turns {
  /** The last pending operation per subject. */
  readonly #last = new Map<string, Promise<unknown>>();

  /** Runs `operation` once all earlier ones on any of these subjects have resolved or rejected. */
  async run<T>(subjects: readonly string[], operation: () => Promise<T>): Promise<T> {
    const turn = Promise.allSettled(subjects.map((subject) => this.#last.get(subject))).then(operation);
    for (const subject of subjects) this.#last.set(subject, turn);
    try {
      return await turn;
    } finally {
      for (const subject of subjects) if (this.#last.get(subject) === turn) this.#last.delete(subject);
    }
  }
}
