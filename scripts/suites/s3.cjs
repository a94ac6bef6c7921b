// `npm run test:s3`: tests the S3 blob store against SeaweedFS, from PATH or from conda-forge.
const { join } = require('node:path');
const { condaEnvironment, onPath } = require('../install/conda.cjs');
const { installDependencies, requireNode, root, run } = require('../install/prepare.cjs');

requireNode();
installDependencies();
const weed = onPath('weed') ?? join(condaEnvironment('seaweedfs', ['seaweedfs'], ['weed']), 'bin/weed');
const env = { ...process.env, MUSTER_TEST_WEED: weed };
const jest = join(root, 'node_modules/jest/bin/jest.js');
process.exitCode = run(process.execPath, [jest, 'test/core/data/blobs/seaweedfs.test.ts'], { env });
