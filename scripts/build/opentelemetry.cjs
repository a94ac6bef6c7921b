// Replaces dist/app/telemetry/opentelemetry.js with a bundle of the packages that it exports, and writes their licences
// next to it. Only the API stays outside: any other import would fail a user's bundler after `--omit=optional`.
const { readdirSync, readFileSync, rmSync, statSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const { buildSync } = require('esbuild');

const MODULE = 'app/telemetry/opentelemetry';

exports.buildOpenTelemetry = function buildOpenTelemetry(src, dist) {
  const { metafile } = buildSync({
    absWorkingDir: src,
    entryPoints: [`./${MODULE}.ts`],
    outfile: join(dist, `${MODULE}.js`),
    bundle: true,
    platform: 'node',
    target: 'node26',
    external: ['@opentelemetry/api'],
    // The ES modules of the gRPC exporter load their library with createRequire(), which a bundler cannot follow.
    conditions: ['require'],
    // The package debug loads this one if it is installed. The bundle must not depend on that.
    alias: { 'supports-color': join(__dirname, 'empty.cjs') },
    minify: true,
    lineLimit: 500,
    banner: { js: '/*! Third-party code. See opentelemetry.LICENSES.txt in the package muster. */' },
    metafile: true,
  });
  // The declarations refer to packages that are not installed.
  rmSync(join(dist, `${MODULE}.d.ts`));
  writeFileSync(join(dist, `${MODULE}.LICENSES.txt`), noticesOf(metafile, src));
};

/** The licences of the packages in a bundle that esbuild made in `workingDir`. */
function noticesOf(metafile, workingDir) {
  const folders = Object.keys(metafile.inputs).flatMap((file) => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  return [...new Set(folders)]
    .sort()
    .map((folder) => noticeOf(join(workingDir, folder)))
    .join('\n\n');
}

/** A package may have a folder of licences. */
const filesAt = (folder, path) =>
  statSync(join(folder, path)).isFile()
    ? [path]
    : readdirSync(join(folder, path)).flatMap((file) => filesAt(folder, join(path, file)));

function noticeOf(folder) {
  const read = (name) => readFileSync(join(folder, name), 'utf8');
  const { name, version, license } = JSON.parse(read('package.json'));
  const files = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|notice)/i.test(file))
    .flatMap((file) => filesAt(folder, file));
  if (files.length === 0) throw new Error(`${name} has no licence file, so it cannot be bundled`);
  return [`===== ${name} ${version} (${license}) =====`, ...files.map(read)].join('\n\n');
}

exports.noticeOf = noticeOf;
exports.noticesOf = noticesOf;
