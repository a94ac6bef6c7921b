// The source files that comments name exist. test/contracts/doc-links.test.ts checks the pages of the manual.
const { posix } = require('node:path');

const FOLDERS = ['src', 'samples/src', 'scripts', 'bin', 'bench', 'test'];
const COMMENT = { ts: /(?<=^|\s)\/\/.*|\/\*\*[\s\S]*?\*\//gm, lua: /(?<=^|\s)--.*/gm };
/** A path that is no part of a URL, a pattern or a placeholder. */
const SOURCE_FILE = /(?<![\w./*<>${}'`-])(?:\.\.\/|[\w.-]+\/)*[\w-][\w.-]*\.(?:tsx?|lua|cjs)\b(?![.-]\w)/g;

module.exports = function lintComments(tree) {
  const files = FOLDERS.filter(tree.exists).flatMap((folder) => tree.files(folder));
  const byName = Map.groupBy(files, (file) => posix.basename(file));
  /** A comment may omit the first folders of a path. */
  const exists = (path, from) =>
    tree.exists(posix.join(posix.dirname(from), path)) ||
    (byName.get(posix.basename(path)) ?? []).some((file) => `/${file}`.endsWith(`/${path}`));
  const missingIn = (file) =>
    (tree.read(file).match(COMMENT[file.endsWith('.lua') ? 'lua' : 'ts']) ?? [])
      .flatMap((comment) => comment.match(SOURCE_FILE) ?? [])
      .filter((path) => !exists(path, file))
      .map((path) => `${file}: ${path}`);
  return {
    'A comment may name only files that exist': files
      .filter((file) => /^(src|samples)\/.*\.(tsx?|lua)$/.test(file))
      .flatMap(missingIn),
  };
};
