// Translates the stack traces of failures from compiled code to the TypeScript sources. Tests that pass need no source
// map.
const { existsSync } = require('node:fs');
const { SourceMap } = require('node:module');

const POSITION = /(\/[^\s()]+\.ts):(\d+):(\d+)/g;
const maps = new Map();
const mapped = new WeakSet();

/** A listener for the events of jest-circus. */
function mapFailure(event, state) {
  if (event.name === 'test_done') mapErrors(event.test.errors);
  if (event.name === 'run_finish') mapErrors(state.unhandledErrors);
}

/** jest-circus pairs an error with another one, whose stack shows where the test or hook was declared. */
function mapErrors(errors) {
  for (const error of errors.flat()) {
    if (typeof error?.stack !== 'string' || mapped.has(error)) continue;
    mapped.add(error);
    Reflect.set(error, 'stack', error.stack.replace(/^ +at .*$/gm, mapFrame));
    mapErrors([error.cause]);
  }
}

const mapFrame = (frame) =>
  frame.replace(POSITION, (position, file, line, column) => {
    if (!existsSync(file)) return position;
    if (!maps.has(file)) maps.set(file, new SourceMap(require('../compile.cjs').sourceMapOf(file)));
    const { originalLine, originalColumn } = maps.get(file).findEntry(line - 1, column - 1);
    return originalLine === undefined ? position : `${file}:${originalLine + 1}:${originalColumn + 1}`;
  });

module.exports = { mapFailure };
