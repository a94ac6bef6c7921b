// Installs the libraries that examples of the manual use, on first use. Their peers, such as zod and pg, are not
// installed again: Node finds those of the checkout, above .muster/.
const { createRequire } = require('node:module');
const { join } = require('node:path');
const { root } = require('../../../scripts/install/prepare.cjs');
const { installPackages, lockDigest } = require('../../support/install-packages.cjs');

const folder = join(root, '.muster/manual-libraries', lockDigest(__dirname));

const installLibraries = () =>
  installPackages({
    title: "the libraries of the manual's examples",
    source: __dirname,
    command: ['ci', '--legacy-peer-deps'],
    folder,
  });

const requireLibrary = (name) => createRequire(join(installLibraries(), 'package.json'))(name);

module.exports = { requireLibrary };

if (require.main === module) installLibraries();
