// Replaces parts.ts in a bundle that is built with the export condition `muster-slim`.
import type { parts as all } from './parts.js';

export const parts: typeof all = {};
