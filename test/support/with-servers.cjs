// Jest runs this before each file that needs servers.
const { join } = require('node:path');

// Saves a quarter of the CPU time that the programs of a test need to start.
process.env.NODE_COMPILE_CACHE = join(__dirname, '../../node_modules/.cache/muster-programs');

module.exports = require('./shared-servers.ts').takeEmptyServers;
