// Draws the work of a canary, as `drawn_canary` in choice.lua does.
import { hash } from 'node:crypto';

/** From 0 to 99. A key that a canary has drawn stays with it while its percentage grows. */
export const draw = (canary: string, key: string): number =>
  Number.parseInt(hash('sha1', `${canary} ${key}`, 'hex').slice(0, 6), 16) % 100;
