/** The version of Muster, such as '0.8.0'. */
export const { version: VERSION } = require('../../../package.json') as { version: string };
