// Installs the servers of `npm start` if the demo will need them. It takes the demo's arguments. It runs before the
// packages and dist/ exist, so Node loads the demo's own search from the sources, and strips their types.
const { readFileSync } = require('node:fs');
const { registerHooks } = require('node:module');
const { fileURLToPath } = require('node:url');
const { fail, say } = require('./prepare.cjs');

const ADDRESSES = ['AMQP_URL', 'REDIS_URL', 'MUSTER_AMQP_URL', 'MUSTER_REDIS_URL'];

/** The sources are written to become CommonJS: their imports name .js files, and they use __dirname. */
function loadSourcesAsModules() {
  registerHooks({
    resolve(specifier, context, next) {
      const isSource = specifier.startsWith('.') && context.parentURL?.endsWith('.ts');
      return next(isSource ? specifier.replace(/\.js$/, '.ts') : specifier, context);
    },
    load(url, context, next) {
      if (!url.endsWith('.ts')) return next(url, context);
      const source = `const __dirname = import.meta.dirname;${readFileSync(fileURLToPath(url), 'utf8')}`;
      return { format: 'module-typescript', source, shortCircuit: true };
    },
  });
}

async function installServers() {
  loadSourcesAsModules();
  const { findOrInstall } = await import('../../src/interfaces/local/find-servers.ts');
  // The demo explains what to do about a server that is still missing.
  await findOrInstall({ services: ['rabbitmq', 'redis'], log: say });
}

const wantsHelp = process.argv.some((word) => word === '--help' || word === '-h');
if (!wantsHelp && !ADDRESSES.some((name) => process.env[name])) installServers().catch(({ message }) => fail(message));
