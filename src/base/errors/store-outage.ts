// Recognizes the errors with which Redis and PostgreSQL delay work. A refused login counts, since passwords are rotated.

export const STORE_OUTAGES: readonly unknown[] = ['STORE_UNAVAILABLE', 'STORE_REFUSED'];

export const isStoreOutage = (error: unknown): boolean =>
  STORE_OUTAGES.includes((error as { code?: unknown } | undefined)?.code);
