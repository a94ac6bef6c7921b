// global-setup.cjs names this file in NODE_OPTIONS. It lets the programs in bin/ and dist/ start in half the time.
// test/e2e/package.test.ts runs an installed copy of them, which Node loads in its own way.
const { join, sep } = require('node:path');

const isBuilt = ['bin', 'dist'].some((folder) => process.argv[1]?.startsWith(join(__dirname, '../..', folder) + sep));
const isMain = () => require('node:worker_threads').isMainThread;
// Coverage needs each module as it is.
if (isBuilt && isMain() && !process.env.NODE_V8_COVERAGE) require('./packed-modules.cjs').packModules();
