// The retry of a plain handler may pass another capability or input under the same key.
//
// Invariant: the nth equal call of every run gets the same step, and no other call gets it. A step that was recorded
// without a digest belongs to the first call that has its name.

export class SubtaskNames {
  readonly #byDigest = new Map<string, string[]>();
  readonly #taken: Set<string>;

  /** `recorded`: the digests by step, in the order of the history. */
  constructor(recorded: ReadonlyMap<string, string>) {
    this.#taken = new Set(recorded.keys());
    for (const [name, digest] of recorded) this.#byDigest.getOrInsert(digest, []).push(name);
  }

  /** `earlier`: how many equal calls this run has made. `nameOf` turns a key into the name of a step. */
  of(digest: string, earlier: number, key: string, nameOf: (key: string) => string): string {
    const names = this.#byDigest.getOrInsert(digest, []);
    if (earlier < names.length) return names[earlier]!;
    let name = nameOf(key);
    for (let number = 2; this.#taken.has(name); number++) name = nameOf(`${key} (${number})`);
    this.#taken.add(name);
    names.push(name);
    return name;
  }
}
