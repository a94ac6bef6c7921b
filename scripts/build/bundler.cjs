// Writes dist/bundler/, which a user selects with the export condition "muster-slim" (package.json). Bundlers cannot
// remove unused CommonJS, so these small ES modules let them omit what a program does not import.
const { mkdirSync, readdirSync, readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const { brotliCompressSync } = require('node:zlib');
const { transformSync } = require('esbuild');

exports.buildForBundlers = function buildForBundlers(src, dist) {
  const folder = join(dist, 'bundler');
  mkdirSync(folder);
  const write = (name, text) => writeFileSync(join(folder, name), text);
  write('package.json', '{ "sideEffects": false }\n');

  // One module per source of exports: a bundler drops an unused module together with its imports.
  const { code } = transformSync(readFileSync(join(src, 'index.ts'), 'utf8'), { loader: 'ts' });
  const lines = [...code.matchAll(/^export \{([^}]+)\} from "\.\/(.+)\.js";$/gm)].map(([, list, path]) => {
    const names = list.trim().replace(/\s+/g, ' ');
    const name = `${path.replaceAll('/', '-')}.mjs`;
    write(name, `import { ${names} } from '../${path}.js';\nexport { ${names} };\n`);
    return `export { ${names} } from './${name}';\n`;
  });
  write('index.mjs', lines.join(''));

  // Only what Muster uses: zod's translations make up half of its size, and the application may have an earlier version.
  const modules = readdirSync(dist, { recursive: true }).filter(
    (file) => file.endsWith('.js') && !file.includes('dashboard'),
  );
  const uses = modules.flatMap((file) => [...readFileSync(join(dist, file), 'utf8').matchAll(/\bzod_1\.z\s*\.(\w+)/g)]);
  const members = [...new Set(uses.map(([, name]) => name))].sort();
  const fields = members.map((name) => `  ${name}: zod.${name},\n`).join('');
  write('zod.mjs', `import * as zod from 'zod';\nexport const z = {\n${fields}};\n`);

  // The Lua scripts are the largest file, and no minifier looks into them.
  const packed = brotliCompressSync(JSON.stringify(require(join(dist, 'base/redis/lua.js')).TEXTS)).toString('base64');
  const texts = `JSON.parse(require('node:zlib').brotliDecompressSync(Buffer.from('${packed}', 'base64')))`;
  write('lua.js', `const TEXTS = ${texts};\nexports.luaText = (path) => TEXTS[path];\n`);

  for (const file of modules) redirect(join(dist, file), 'zod', '#zod');
  redirect(join(dist, 'app/client/connect.js'), './parts.js', '#parts');
  redirect(join(dist, 'base/redis/script.js'), './lua.js', '#lua');
};

function redirect(file, from, to) {
  const text = readFileSync(file, 'utf8');
  const changed = text.replace(`require("${from}")`, `require("${to}")`);
  if (changed !== text) writeFileSync(file, changed);
}
