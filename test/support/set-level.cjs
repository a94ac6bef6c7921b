// Tests and their processes run at the level of defaults that the manual describes. The upgrade tests run released
// programs, which set no level.
const { sep } = require('node:path');

if (expect.getState().testPath.includes(`${sep}test${sep}upgrade${sep}`)) delete process.env.MUSTER_DEFAULTS;
else process.env.MUSTER_DEFAULTS = '0.3';
