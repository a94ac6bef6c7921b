// The kernel, src/core/queue/, can be read alone: it names no policy, and its files form no cycle.
const { posix } = require('node:path');
const { importsIn } = require('./imports.cjs');
const { captures, differences } = require('./tree.cjs');

const KERNEL = 'core/queue/';
const POLICIES = 'core/policies/';
const COMMENT = /^ *--.*$/gm;

const luaFiles = (tree, folder) => tree.files('src', /\.lua$/).filter((path) => path.startsWith(`src/${folder}`));

/** The files that the scripts of a folder include. A lazy module may use the file that loads it. */
function includesIn(tree, folder) {
  return luaFiles(tree, folder).flatMap((path) =>
    [...tree.read(path).matchAll(/^-- @(include|lazy) (\S+)$/gm)].map(([, directive, name]) => {
      const file = posix.relative('src', path);
      const target = `${name.includes('/') ? name : posix.join(posix.dirname(file), name)}.lua`;
      return { file, target, isLazy: directive === 'lazy' };
    }),
  );
}

/** Matches what the policies declare: their keys, their fields of tasks and runs, their modules and shared functions. */
function namesOfPolicies(tree) {
  const declarations = tree.files('src', /^keys\.ts$/).filter((path) => path.startsWith(`src/${POLICIES}`));
  const membersOf = (suffix) =>
    declarations
      .flatMap((path) => captures(tree.read(path), new RegExp(`^export const \\w+${suffix} = \\{([^]*?)\\};$`, 'gm')))
      .flatMap((members) => captures(members, /(?:^| )(\w+): \w+\(/gm));
  const modules = includesIn(tree, POLICIES).filter(({ isLazy }) => isLazy);
  const shared = luaFiles(tree, POLICIES).filter((path) => /\/(hooks|restrictions)\.lua$/.test(path));
  const anyOf = (names) => `(?:${[...names, '$^'].join('|')})\\b`;
  return new RegExp(
    [
      `\\bKEY\\.${anyOf(membersOf('Keys'))}`,
      `\\b(?:TASK|RUN|task|run)\\.${anyOf(membersOf('Fields'))}`,
      `\\blazy\\.${anyOf(modules.map(({ target }) => posix.basename(target, '.lua').replaceAll('-', '_')))}`,
      `\\b${anyOf(shared.flatMap((path) => captures(tree.read(path), /^local function (\w+)/gm)))}`,
    ].join('|'),
    'g',
  );
}

function filesInCycles(edges) {
  const targets = new Map();
  for (const { file, target } of edges) targets.set(file, [...(targets.get(file) ?? []), target]);
  return [...targets.keys()].filter((file) => {
    const reached = new Set(targets.get(file));
    for (const each of reached) for (const next of targets.get(each) ?? []) reached.add(next);
    return reached.has(file);
  });
}

module.exports = function lintKernel(tree) {
  const edges = [...importsIn(tree).imports, ...includesIn(tree, KERNEL)].filter(({ file }) => file.startsWith(KERNEL));
  const ofPolicies = namesOfPolicies(tree);
  const hooksIn = (folder, pattern) => luaFiles(tree, folder).flatMap((path) => captures(tree.read(path), pattern));

  return {
    'The kernel may not import or include a policy. Declare a hook instead': edges
      .filter(({ target }) => target.startsWith(POLICIES))
      .map(({ file, target }) => `${file} -> ${target}`),
    "The kernel's scripts may not use the keys, fields or functions of a policy": luaFiles(tree, KERNEL).flatMap(
      (path) => (tree.read(path).replace(COMMENT, '').match(ofPolicies) ?? []).map((name) => `${path}: ${name}`),
    ),
    'The kernel must declare exactly the hooks that policies have': differences(
      hooksIn(KERNEL, /^-- @hook (\w+)/gm),
      hooksIn(POLICIES, /^function hooks\.(\w+)/gm),
    ),
    'The files of the kernel may not form a cycle, not even of types': filesInCycles(
      edges.filter(({ target, isLazy }) => target.startsWith(KERNEL) && !isLazy),
    ),
  };
};
