// A counter by which the lease thread sees that the main thread makes progress.

let counter: Int32Array<SharedArrayBuffer> | undefined;

export function sharedPulse(): SharedArrayBuffer {
  counter ??= new Int32Array(new SharedArrayBuffer(4));
  return counter.buffer;
}

/** A timer calls it, and so does the start of each handler: handlers that run back to back are not one stall. */
export function pulse(): void {
  if (counter !== undefined) Atomics.add(counter, 0, 1);
}
