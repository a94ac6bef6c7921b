// Jest runs this before each file that needs servers.
module.exports = require('./shared-servers.ts').takeEmptyServers;
