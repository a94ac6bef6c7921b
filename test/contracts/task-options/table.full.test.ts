/**
 * Checks each cell of the manual's table of task options.
 *
 * @isolated It expects warnings that a process emits only once.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { scheduledTask } from '../../../src/core/schedules/contract.js';
import { constraints, publishedTask, singleTaskSpec } from '../../../src/core/tasks/contract.js';
import { SUBMIT_OPTIONS } from '../../../src/core/tasks/option-fields.js';
import { submission } from '../../../src/interfaces/operations/tasks.js';
import { IS_FULL_RUN } from '../../support/seeds.js';
import { ENTRANCES, sdkName } from './entrances.js';
import { PROBES, type Probe } from './probes.js';
import { type Fields, Stage } from './stage.js';

const page = readFileSync(join(__dirname, '../../../docs/reference/input-limits.md'), 'utf8');
const section = /\n## Task options\n.*?\n## /s.exec(page)![0];
const [header, ...lines] = section.match(/^\| .*/gm)!.map((line) => line.slice(2, -2).split(' | '));
const columns = header!.slice(1);
const rows = lines.map(([option, ...cells]) => ({ option: option!.replaceAll('`', ''), cells }));

function submit(entrance: string, { set, given }: Probe, { omitsOption = false } = {}): Promise<Fields> {
  return Stage.with(async (stage) => {
    const option = typeof set === 'function' ? await set(stage) : set;
    const task = { capability: 'work', parameters: {}, ...given, ...(omitsOption ? {} : option) };
    return stage.observe(await ENTRANCES[entrance]!(stage, task));
  });
}

afterEach(() => jest.restoreAllMocks());

it('has a column for every entrance', () => {
  expect(columns).toEqual(Object.keys(ENTRANCES));
});

it('has a row for every option', () => {
  const options = rows.map(({ option }) => option);
  const notOptions = /The other fields.*/s.exec(section)![0];
  const fields = [
    ...[singleTaskSpec, submission, scheduledTask].flatMap(({ shape }) => Object.keys(shape)),
    ...Object.keys(publishedTask.shape).filter((field) => !notOptions.includes(`\`${field}\``)),
    ...Object.keys(constraints.shape).map((field) => `constraints.${field}`),
  ];
  expect(fields.filter((field) => field !== 'constraints' && !options.includes(field))).toEqual([]);
  expect(options.map(sdkName)).toEqual(expect.arrayContaining(Object.keys(SUBMIT_OPTIONS)));
  expect(options).toEqual(Object.keys(PROBES));
});

describe.each(rows)('$option', ({ option, cells }) => {
  const probe = PROBES[option]!;
  const alone = { set: probe.set };

  if (cells.includes('Yes'))
    it('is the cause of the expected effect', async () => {
      expect(await submit('SDK', probe, { omitsOption: true })).not.toMatchObject(probe.effect!);
    });

  // Outside a full run, each option is tried at every third entrance, beginning with another one.
  const offset = rows.findIndex((row) => row.option === option);
  const tried = columns
    .map((entrance, i) => [entrance, cells[i]!] as const)
    .filter((_, i) => IS_FULL_RUN || (i + offset) % 3 === 0);

  it.each(tried)('%s: %s', async (entrance, cell) => {
    if (cell === 'Yes') {
      expect(await submit(entrance, probe)).toMatchObject(probe.effect!);
    } else if (cell === 'No effect') {
      const warn = jest.spyOn(process, 'emitWarning').mockReturnValue();
      expect(await submit(entrance, alone)).toMatchObject({ status: 'completed' });
      expect(warn).toHaveBeenCalledWith(expect.stringContaining(`'${option}' has no effect`));
    } else {
      const alternative = /^No: (.+)/.exec(cell)![1]!.replaceAll('`', "'");
      await expect(submit(entrance, alone)).rejects.toMatchObject({
        code: 'INVALID_INPUT',
        message: expect.stringContaining(alternative),
      });
    }
  });
});
