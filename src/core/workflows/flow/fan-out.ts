// flow.all() and flow.allSettled(): many tasks, of which a bounded number run concurrently. Each is a step of its own.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { Engine, TaskStep } from '../engine/step.js';
import { MAX_SUBTASKS } from '../engine/waits.js';
import type { FanOutOptions, Settled, TaskOfAll } from './flow.js';

/** The tasks by name, or one name and a list of tasks. */
export type FanOut =
  | [tasks: Readonly<Record<string, TaskOfAll>>, options?: FanOutOptions]
  | [name: string, tasks: readonly TaskOfAll[], options?: FanOutOptions];

const MAX_TASKS = 100_000;
const concurrencySchema = z.int().min(1).max(MAX_SUBTASKS).default(MAX_SUBTASKS);

export function fanOut(
  engine: Engine,
  how: 'all' | 'allSettled',
  args: FanOut,
  stepOf: (name: string, task: TaskOfAll) => TaskStep<unknown>,
): Promise<unknown> {
  const names: string[] = [];
  const run = async (): Promise<unknown> => {
    const { tasks, isList, options = {} } = read(`flow.${how}()`, args);
    checkOptions(`flow.${how}`, options, { concurrency: true });
    const concurrency = validate(concurrencySchema, options.concurrency, `The concurrency of flow.${how}()`);
    const group = {};
    const steps = tasks.map(([name, task]) => ({ ...stepOf(name, task), group }));
    for (const { name } of steps) names.push(name);
    const settled = await runAll(engine, steps, concurrency);
    const failed = settled.find((each) => 'error' in each);
    if (how === 'all' && failed !== undefined) throw failed.error;
    const results = how === 'all' ? settled.map((each) => (each as { value: unknown }).value) : settled;
    return isList ? results : Object.fromEntries(results.map((result, i) => [tasks[i]![0], result]));
  };
  return engine.expose(run(), names);
}

function read(
  what: string,
  args: FanOut,
): { tasks: (readonly [string, TaskOfAll])[]; isList: boolean; options: FanOutOptions | undefined } {
  const isList = typeof args[0] === 'string';
  const [given, options] = (isList ? args.slice(1) : args) as [object, FanOutOptions?];
  if (typeof given !== 'object' || given === null || (isList && !Array.isArray(given)))
    throw InvalidInput(`The argument of ${what}`, 'pass an object of tasks by name, or a name and an array of tasks');
  const tasks = Object.entries(given).map(([key, task], i) => [isList ? `${args[0]} ${i + 1}` : key, task] as const);
  if (tasks.length > MAX_TASKS) throw InvalidInput(`The argument of ${what}`, `it has more than ${MAX_TASKS} tasks`);
  const wrong = tasks.find(([, task]) => !Array.isArray(task));
  if (wrong !== undefined) throw InvalidInput(`Step '${wrong[0]}'`, 'it is not an array [capability, input, options]');
  return { tasks, isList: Array.isArray(given), options };
}

/** The ends of steps are delivered in a fixed order, so a replay begins the same steps after the same ends. */
async function runAll(
  engine: Engine,
  steps: readonly TaskStep<unknown>[],
  concurrency: number,
): Promise<Settled<unknown>[]> {
  const settled: Settled<unknown>[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    for (let i = next++; i < steps.length; i = next++)
      settled[i] = await engine.begin(steps[i]!).then(
        (value) => ({ value }),
        (error: Error) => ({ error }),
      );
  };
  await Promise.all(steps.slice(0, concurrency).map(work));
  return settled;
}
