// The build joins the core into chunks (scripts/build/chunks.cjs). Programs must not notice, except by starting faster.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(__dirname, '../..');

/** Runs an ES module in the package, and returns what it prints as JSON. */
function run<T>(program: string, ...flags: string[]): T {
  const source = `import { createRequire } from 'node:module';
    const require = createRequire(import.meta.url);
    const print = (value) => console.log(JSON.stringify(value));
    ${program}`;
  const words = [...flags, '--input-type=module', '--eval', source];
  const env = { MUSTER_LOG_LEVEL: 'silent' };
  return JSON.parse(execFileSync(process.execPath, words, { cwd: root, env, encoding: 'utf8' }));
}

describe("require('muster')", () => {
  const loaded = (): string[] => run("require('muster'); print(Object.keys(require.cache));");

  it('loads no package for servers, logs, traces or metrics', () => {
    const packages = new Set(loaded().flatMap((file) => /.*node_modules\/([^/]+)/.exec(file)?.[1] ?? []));
    expect([...packages].sort()).toEqual(['cluster-key-slot', 'ms', 'zod']);
  });

  it('reads few files, and none with the stores or the code that runs tasks', () => {
    const own = loaded().filter((file) => file.startsWith(join(root, 'dist')));
    expect(own.length).toBeLessThan(40);
    expect(own.filter((file) => /chunks.(connect|agent)/.test(file))).toEqual([]);
  });
});

it('an ES module can import every name that a module of a chunk exports', () => {
  const missing = run(`
    const { globSync, readFileSync } = require('node:fs');
    const maps = globSync('dist/chunks/*.map').map((file) => JSON.parse(readFileSync(file, 'utf8')));
    const files = maps.flatMap(({ sources }) => sources).map((source) => source.replace(/.*\\/src\\/(.*)ts$/, './dist/$1js'));
    const missing = [];
    // The lease thread runs when it is loaded.
    for (const file of ['muster', ...files.filter((file) => !file.endsWith('lease-thread.js'))]) {
      const imported = await import(file);
      for (const [name, value] of Object.entries(require(file))) if (imported[name] !== value) missing.push(file + ' ' + name);
    }
    print({ hasModules: files.length > 500, missing });`);
  expect(missing).toEqual({ hasModules: true, missing: [] });
});

it.each([
  ['muster', 'muster/client', 'MusterError'],
  ['muster/client', 'muster', 'TaskHandle'],
  ['muster', './dist/app/client/client.js', 'Client'],
  ['./dist/app/client/client.js', 'muster', 'Client'],
])('%s and then %s export the same class %s', (first, second, name) => {
  const classes = `const [a, b] = ['${first}', '${second}'].map((entry) => require(entry).${name});`;
  expect(run(`${classes} print([a === b, a.name]);`)).toEqual([true, name]);
});

it('an agent of muster runs in a world of muster/testing', () => {
  const result = run(`
    import { ManualWorld } from 'muster/testing';
    import { agent, Client, capability } from 'muster';
    const world = await ManualWorld.open();
    const greet = capability('greet').handle((_, { client }) => client instanceof Client);
    const greeter = await agent('greeter', greet).start(world.client);
    print(await world.until(world.client.result(await world.client.submit('greet'))));
    await world.until(greeter.stop());
    await world.close();`);
  expect(result).toBe(true);
});

it('a stack trace names the line of the source with --enable-source-maps', () => {
  const program = "try { require('muster').deliveryOf({}); } catch (error) { print(error.stack); }";
  const [, file, line] = /deliveryOf \((.+):(\d+):\d+\)/.exec(run(program, '--enable-source-maps'))!;
  expect(file).toBe(join(root, 'src/core/messaging/subscriptions/event-delivery.ts'));
  expect(readFileSync(file!, 'utf8').split('\n')[Number(line) - 1]).toContain('throw InvalidInput');
});
