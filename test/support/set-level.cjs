// Tests and their processes run at the level of defaults that the manual describes. The upgrade tests run released
// programs, which set no level, and test/defaults checks how a level is chosen.
const { relative, sep } = require('node:path');

const [, folder] = relative(__dirname, expect.getState().testPath).split(sep);

if (['upgrade', 'defaults'].includes(folder)) delete process.env.MUSTER_DEFAULTS;
else process.env.MUSTER_DEFAULTS = '0.3';
// A developer's own addresses would override those that tests give to their processes.
delete process.env.MUSTER_AMQP_URL;
delete process.env.MUSTER_REDIS_URL;
