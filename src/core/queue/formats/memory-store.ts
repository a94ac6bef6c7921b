// The FormatStore in memory, where one process, and therefore one version, uses the data.
import type { FormatStore } from './store.js';

export const memoryFormats = (): FormatStore => ({
  register: async () => () => undefined,
  readers: async () => [],
  behind: async () => [],
});
