// The large parts of Muster that connect() loads on first use. Bundlers get bundled-parts.ts instead, through the
// `imports` of package.json (scripts/build-bundler.cjs).

const all = {
  tracing: () => import('../telemetry/tracing-sdk.js'),
  loki: () => import('../telemetry/loki.js'),
  memory: async () => ({ stores: await import('../memory-stores.js'), manager: await import('../manager/manager.js') }),
};

export const parts: Partial<typeof all> = all;
