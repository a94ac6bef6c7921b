// The output of a command that is the main process of a container.
import { Output } from '../../../src/interfaces/cli/output/output.js';

const { isTTY } = process.stderr;

function outputWith(format: string, isTerminal: boolean): Output {
  process.env.MUSTER_LOG_FORMAT = format;
  process.stderr.isTTY = isTerminal;
  const output = new Output(false);
  output.belongsToLog();
  return output;
}

afterEach(() => {
  outputWith('text', isTTY);
  delete process.env.MUSTER_LOG_FORMAT;
});

it.each([
  ['json', false, 'http://0.0.0.0:9464/metrics', ''],
  ['json', true, 'http://127.0.0.1:9464/metrics', '; press Ctrl-C to stop'],
  ['text', false, 'http://127.0.0.1:9464/metrics', '; press Ctrl-C to stop'],
])('with the format %s and a terminal being %s, it names %s', (format, isTerminal, address, hint) => {
  const output = outputWith(format, isTerminal);
  expect([output.address('http://127.0.0.1:9464/metrics', '0.0.0.0'), output.stopHint]).toEqual([address, hint]);
});
