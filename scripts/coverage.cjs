// `npm run coverage [-- FILES]`: which lines of src the suite runs, child processes included. Arguments go to jest. Prints a table by room;
// exits 1 below 85 % of all lines, or when a test fails. A line is one that is left of the source once its types are gone.
const { spawn } = require('node:child_process');
const { mkdtempSync, existsSync, readFileSync, readdirSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join, relative, sep } = require('node:path');
const { fileURLToPath } = require('node:url');
const { transformSync } = require('@swc/core');
const { TraceMap, eachMapping } = require('@jridgewell/trace-mapping');
const { swcOptions } = require('../test/support/register.cjs');

const LEAST = 85;
const WORST = 15;
const COLLECT_MS = 3000;

const root = join(__dirname, '..');
const src = join(root, 'src') + sep;
const dist = join(root, 'dist') + sep;

/** What a process runs of a source: its text, and which line of the source each place of it comes from. */
class Script {
  constructor(text, map) {
    this.ran = new Uint8Array(text.length);
    const starts = [0];
    for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) starts.push(at + 1);
    this.places = [];
    eachMapping(new TraceMap(map), ({ generatedLine, generatedColumn, originalLine }) => {
      const offset = starts[generatedLine - 1] + generatedColumn;
      if (originalLine !== null && offset < text.length) this.places.push([offset, originalLine]);
    });
  }

  /** One report of one process. Ranges are given from the outside in: the innermost says whether a place was run. */
  take(functions) {
    const ran = new Uint8Array(this.ran.length);
    for (const { ranges } of functions)
      for (const { startOffset, endOffset, count } of ranges) ran.fill(count > 0 ? 1 : 0, startOffset, endOffset);
    for (let i = 0; i < ran.length; i++) this.ran[i] |= ran[i];
  }

  lines() {
    const lines = new Map();
    for (const [offset, line] of this.places) lines.set(line, lines.get(line) === true || this.ran[offset] === 1);
    return lines;
  }
}

/** By file of src: line -> whether it was run. */
const covered = new Map();
function note(file, lines) {
  const known = covered.get(file);
  for (const [line, ran] of lines) if (known?.has(line) && ran) known.set(line, true);
}

function compiled(file) {
  const { code, map } = transformSync(readFileSync(file, 'utf8'), { ...swcOptions(file), sourceMaps: true });
  return new Script(code, map);
}

const scripts = new Map();
function scriptOf(url) {
  if (scripts.has(url)) return scripts.get(url);
  const file = url.startsWith('file:') ? fileURLToPath(url) : url;
  let script;
  if (file.startsWith(src) && file.endsWith('.ts')) {
    script = { file, script: compiled(file) };
  } else if (file.startsWith(dist) && existsSync(`${file}.map`)) {
    const source = join(src, relative(dist, file).replace(/\.js$/, '.ts'));
    script = { file: source, script: new Script(readFileSync(file, 'utf8'), readFileSync(`${file}.map`, 'utf8')) };
  }
  scripts.set(url, script);
  return script;
}

/** Takes in what processes wrote, and removes it: a suite leaves gigabytes. What is being written is taken the next time. */
function collect(directory, isLast) {
  for (const name of readdirSync(directory)) {
    if (!/^coverage-\d+-\d+-\d+\.json$/.test(name)) continue;
    const file = join(directory, name);
    let report;
    try {
      report = JSON.parse(readFileSync(file, 'utf8'));
    } catch (error) {
      if (!isLast || !(error instanceof SyntaxError)) continue;
      process.stderr.write(`${name}: left out, its process was killed while it wrote\n`);
    }
    for (const { url, functions } of report?.result ?? []) scriptOf(url)?.script.take(functions);
    rmSync(file);
  }
}

/** What jest's own processes ran, as jest tells it. */
function collectJest(file) {
  if (!existsSync(file)) return;
  for (const { path, statementMap, s } of Object.values(JSON.parse(readFileSync(file, 'utf8')))) {
    if (!path.startsWith(src)) continue;
    note(
      path,
      Object.entries(statementMap).map(([id, { start }]) => [start.line, s[id] > 0]),
    );
  }
}

function runJest(args, directory) {
  const jest = join(root, 'node_modules/jest/bin/jest.js');
  const options = [
    '--coverage',
    '--coverageProvider=v8',
    '--coverageReporters=json',
    `--coverageDirectory=${directory}`,
  ];
  const environment = `--testEnvironment=${join(root, 'test/support/coverage-environment.cjs')}`;
  const env = { ...process.env, MUSTER_COVERAGE: directory };
  const child = spawn(process.execPath, [jest, ...options, environment, ...args], { cwd: root, env, stdio: 'inherit' });
  const timer = setInterval(() => collect(directory, false), COLLECT_MS);
  return new Promise((resolve) =>
    child.once('exit', (code) => {
      clearInterval(timer);
      resolve(code ?? 1);
    }),
  );
}

const percent = ({ ran, lines }) => (lines === 0 ? 100 : (100 * ran) / lines);
const row = (name, count) =>
  `${name.padEnd(28)} ${String(count.lines).padStart(7)} ${percent(count).toFixed(1).padStart(7)} %`;

function report() {
  const rooms = new Map();
  const files = [];
  const all = { ran: 0, lines: 0 };
  for (const [file, lines] of covered) {
    const name = relative(src, file);
    const count = { ran: [...lines.values()].filter(Boolean).length, lines: lines.size };
    const room = name.includes(sep) ? name.split(sep)[0] : name;
    const sum = rooms.get(room) ?? { ran: 0, lines: 0 };
    rooms.set(room, { ran: sum.ran + count.ran, lines: sum.lines + count.lines });
    all.ran += count.ran;
    all.lines += count.lines;
    const missing = [...lines].filter(([, ran]) => !ran).map(([line]) => line);
    files.push({ name, ...count, missing });
  }
  const worst = files.sort((a, b) => b.missing.length - a.missing.length).slice(0, WORST);
  const out = ['', `${'Room'.padEnd(28)} ${'Lines'.padStart(7)} ${'Run'.padStart(9)}`];
  for (const [room, count] of [...rooms].sort()) out.push(row(room, count));
  out.push(row('all', all), '', 'Most lines not run:');
  for (const file of worst)
    out.push(
      `${row(file.name, file)}  ${file.missing
        .sort((a, b) => a - b)
        .slice(0, 12)
        .join(' ')}`,
    );
  process.stdout.write(`${out.join('\n')}\n`);
  return percent(all);
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-coverage-'));
  try {
    for (const entry of readdirSync(src, { recursive: true })) {
      if (!entry.endsWith('.ts')) continue;
      const file = join(src, entry);
      covered.set(file, new Map([...compiled(file).lines().keys()].map((line) => [line, false])));
    }
    const code = await runJest(process.argv.slice(2), directory);
    collect(directory, true);
    for (const one of scripts.values()) if (one !== undefined) note(one.file, one.script.lines());
    collectJest(join(directory, 'coverage-final.json'));
    const reached = report();
    if (code !== 0) process.stdout.write('A test failed: see above.\n');
    process.stdout.write(`${reached.toFixed(1)} % of the lines of src are run; at least ${LEAST} % are wanted.\n`);
    process.exitCode = code === 0 && reached >= LEAST ? 0 : 1;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

void main();
