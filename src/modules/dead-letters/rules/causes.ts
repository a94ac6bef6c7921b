// Assigns dead callers to the failure group of the task that they have died of, so that one cause is one group.

export interface Linked {
  readonly id: string;
  readonly fingerprint: string;
  /** The dead letter of the caller that waits for it. */
  readonly waiter?: string | undefined;
}

/** By dead letter of a caller among `letters`: the fingerprint of the failure at the bottom of its chain of waits. */
export function causesOfCallers(letters: readonly Linked[]): ReadonlyMap<string, string> {
  const byId = new Map(letters.map((letter) => [letter.id, letter]));
  const waiters = new Set(letters.map(({ waiter }) => waiter));
  const causes = new Map<string, string>();
  for (const { fingerprint, waiter } of letters.filter(({ id }) => !waiters.has(id)))
    for (let id = waiter; id !== undefined && byId.has(id) && !causes.has(id); id = byId.get(id)!.waiter)
      causes.set(id, fingerprint);
  return causes;
}
