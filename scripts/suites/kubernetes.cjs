// `npm run test:kubernetes`: installs the chart and the overlays on a private API server. Its programs come from PATH or
// from conda-forge.
const { delimiter, dirname, join } = require('node:path');
const { condaEnvironment, onPath } = require('../install/conda.cjs');
const { prepareHelm } = require('../install/deploy-tools.cjs');
const { build, fail, installDependencies, requireNode, root, run } = require('../install/prepare.cjs');

const PROGRAMS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'];
const PACKAGES = ['etcd', 'kubernetes-server', 'kubernetes-client'];

requireNode();
installDependencies();
const missing = PROGRAMS.filter((program) => onPath(program) === undefined);
const installed = missing.length === 0 ? [] : [join(condaEnvironment('kubernetes', PACKAGES, missing), 'bin')];
installed.push(dirname(prepareHelm()));
if (build() !== 0) fail('The build failed. Nothing was tested.');
const env = { ...process.env, PATH: [...installed, process.env.PATH].join(delimiter) };
const jest = [join(root, 'node_modules/jest/bin/jest.js'), ...process.argv.slice(2), '--verbose', '--runInBand'];
// The files are in no tier, since their names do not end in .test.ts.
const files = ['--selectProjects=slow', '--testMatch=**/test/deploy/*.check.ts'];
process.exitCode = run(process.execPath, [...jest, ...files], { env });
