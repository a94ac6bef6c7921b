// A plain handler that calls once() in a loop with one key would get the first result for every item. Numbering the calls
// would be no better, since the retry may loop over other items.
//
// Invariant: one run uses a key for one effect. It may call again only to try after a failure, or to join the function
// while that is running.

interface Use {
  state: 'requested' | 'running' | 'done';
  /** The function was called in this run, so the result is not that of an earlier one. */
  hasRun: boolean;
}

export class EffectKeys {
  /** By execution of the calling code. */
  readonly #uses = new WeakMap<object, Map<string, Use>>();

  /** The earlier call whose result would replace this one's, if there is such a call. */
  conflict(pass: object, key: string): Pick<Use, 'hasRun' | 'state'> | undefined {
    const use = this.#uses.get(pass)?.get(key);
    return use?.state === 'running' ? undefined : use;
  }

  /** Follows a call. `start` must call its argument when it calls the function. */
  follow<T>(pass: object, key: string, start: (onRun: () => void) => Promise<T>): Promise<T> {
    const uses = this.#uses.getOrInsertComputed(pass, () => new Map());
    const use: Use = uses.getOrInsert(key, { state: 'requested', hasRun: false });
    const effect = start(() => Object.assign(use, { state: 'running', hasRun: true }));
    effect.then(
      () => Object.assign(use, { state: 'done' }),
      () => uses.delete(key),
    );
    return effect;
  }
}
