// Stops what global-setup.cjs started. If Jest is killed first, the servers' guards do that instead.
module.exports = async function globalTeardown() {
  await globalThis.musterTestServers?.disposeAsync();
};
