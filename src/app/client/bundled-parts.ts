// Replaces parts.ts in a bundle. It stays empty unless the bundle has all-parts.ts, as those with an agent do.
import type { parts as all } from './parts.js';

export const parts: typeof all = {};
