// Defers a call until no promise can continue.

/** Calls `next` once all promises that can continue have done so: Node runs such a tick after the last microtask. */
export const afterMicrotasks = (next: () => void): void => queueMicrotask(() => process.nextTick(next));
