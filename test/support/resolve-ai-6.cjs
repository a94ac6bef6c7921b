// The resolver of the Jest project `ai-6`: tests and examples receive version 6 of the AI SDK and its providers, which
// package.json installs under aliases. Muster's own sources keep the versions that Muster depends on, as they do for users.
const { join, sep } = require('node:path');

const ALIASES = {
  ai: 'ai-6',
  'ai/test': 'ai-6/test',
  '@ai-sdk/anthropic': 'ai-6-anthropic',
  '@ai-sdk/mcp': 'ai-6-mcp',
  '@ai-sdk/mcp/mcp-stdio': 'ai-6-mcp/mcp-stdio',
  '@ai-sdk/openai': 'ai-6-openai',
  '@ai-sdk/openai-compatible': 'ai-6-openai-compatible',
};
const APPLICATIONS = ['test', 'examples'].map((name) => join(__dirname, '../..', name) + sep);

module.exports = (request, options) => {
  const isApplication = APPLICATIONS.some((directory) => (options.basedir + sep).startsWith(directory));
  return options.defaultResolver((isApplication && ALIASES[request]) || request, options);
};
