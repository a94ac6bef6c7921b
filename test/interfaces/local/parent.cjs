// Starts private services, prints what the test needs to check afterwards, and waits to be killed.
require('../../support/register.cjs');
const { startServices } = require('../../../src/interfaces/local/services.ts');

const { directory, keepData } = JSON.parse(process.argv[2]);
startServices({ directory, keepData, install: false }).then(
  (services) => {
    setInterval(() => {}, 60_000);
    process.stdout.write(`${JSON.stringify({ ...services, pids: services.pids })}\n`);
  },
  (error) => {
    process.stderr.write(`${error.stack}\n`);
    process.exit(1);
  },
);
