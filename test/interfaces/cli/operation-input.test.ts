// A command line becomes the input of an operation.
import { z } from 'zod';
import { Command, collect } from '../../../src/interfaces/cli/program/command.js';
import { defineOperation } from '../../../src/interfaces/cli/program/operation-command.js';
import { NO_FIELD, readGiven } from '../../../src/interfaces/cli/program/operation-input.js';
import { operation } from '../../../src/interfaces/operations/operation.js';

const tune = operation({
  id: 'tune',
  path: 'PUT /api/v1/engines/{engine_id}',
  role: 'operator',
  summary: 'Tune an engine',
  answer: 'The engine was tuned.',
  params: z.strictObject({ engine_id: z.string().min(2) }),
  input: z.strictObject({
    step: z.union([z.string(), z.int()]).optional(),
    for_seconds: z.number().max(600).optional(),
    idle_ms: z.int().optional(),
    modes: z.array(z.enum(['eco', 'fast'])).optional(),
    dry_run: z.boolean().optional(),
    stop_if: z.strictObject({ max_heat: z.number() }).optional(),
  }),
  run: async () => undefined,
});

function read(...words: string[]) {
  const command = new Command('tune')
    .argument('<engine>')
    .argument('[step]')
    .option('--for <duration>')
    .option('--idle <duration>')
    .option('--mode <name>', '', collect)
    .option('--dry-run')
    .option('--max-heat <number>')
    .option('--wait')
    .action(() => undefined)
    .parse(words, { from: 'user' });
  return readGiven(command, tune, { mode: 'modes', maxHeat: 'stop_if.max_heat', wait: NO_FIELD });
}

it.each([
  ['3', { step: 3 }],
  ['1.5', { step: '1.5' }],
  ['--for 2m --idle 2m', { for_seconds: 120, idle_ms: 120_000 }],
  ['--mode eco --mode fast', { modes: ['eco', 'fast'] }],
  ['--dry-run --wait', { dry_run: true }],
  ['--max-heat 0.5', { stop_if: { max_heat: 0.5 } }],
])('reads %s', (line, fields) => {
  expect(read('12', ...line.split(' '))).toEqual({ engine_id: '12', ...fields });
});

it.each([
  ['a', 'The engine is not valid: it must have at least 2 characters'],
  ['ab --for 1h', '--for is not valid: it must be at most 600 seconds'],
  ['ab --mode eco --mode slow', '--mode is not valid: it must be one of eco, fast'],
  ['ab --max-heat hot', '--max-heat is not valid: it must be a number'],
])('names what is wrong in %s', (line, problem) => {
  expect(() => read(...line.split(' '))).toThrow(`${problem}. Nothing was done.`);
});

it('passes the options that it has generated to the action of printsWith()', async () => {
  let given: unknown;
  const print = async (_output: unknown, _words: unknown, _options: unknown, command: Command) => {
    given = readGiven(command, tune);
  };
  const command = new Command('tune').printsWith(async () => ({ print }), 'print');
  defineOperation(command, tune);
  await command.parseAsync(['ab', '--idle-ms', '5', '--stop-if', '{"max_heat":1}'], { from: 'user' });
  expect(given).toEqual({ engine_id: 'ab', idle_ms: 5, stop_if: { max_heat: 1 } });
});
