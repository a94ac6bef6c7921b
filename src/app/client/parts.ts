// The large parts of Muster that connect() loads on first use. A slim bundle gets slim-parts.ts instead, through the
// `imports` of package.json (scripts/build/bundler.cjs).

const all = {
  tracing: () => import('../telemetry/tracing-sdk.js'),
  loki: () => import('../telemetry/loki.js'),
  manager: () => import('../manager/manager.js'),
  memory: async () => ({ stores: await import('../memory-stores.js'), manager: await import('../manager/manager.js') }),
};

export const parts: Partial<typeof all> = all;
