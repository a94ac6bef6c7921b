// Estimates the heap that the embedded server's data takes. Unlike a reading of the heap, the estimate includes neither
// garbage nor the program's own data.

/** The headers of two strings, and their place in a map. */
const ENTRY_BYTES = 80;

/** Every string has one byte for each character (replies.ts). */
export const bytesOf = (name: string, value?: unknown): number =>
  ENTRY_BYTES + name.length + (typeof value === 'string' ? value.length : 0);
