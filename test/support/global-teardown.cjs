// Ends what global-setup.cjs started. If jest is killed before it comes here, the guard of the services does the same.
module.exports = async function globalTeardown() {
  await Promise.all([globalThis.musterTestCleaner?.stop(), globalThis.musterTestBrokerWatch?.stop()]);
  await Promise.all([globalThis.musterTestServices?.stop(), globalThis.musterTestPostgres?.stop()]);
  await globalThis.musterTestCluster?.stop();
  globalThis.musterRemoveTemporary?.();
};
