// `npm run test:promises`: runs the whole suite with a fresh seed, and prints its tables. See docs/internals/promises.md.

import { randomInt } from 'node:crypto';
import { Command, InvalidArgumentError } from 'commander';
import { seedOr } from '../support/seeds.js';
import { takeEmptyServers } from '../support/shared-servers.js';
import { DISTURBANCE_NAMES } from './disturbances.js';
import { stopLaunchers } from './installation/processes.js';
import { drawPlans, needsServers, oneOf, PAIRS, type Plan, parsePlan, planText } from './plan.js';
import { story, summary } from './report.js';
import { type Result, runPlan } from './result.js';
import { WAY_NAMES } from './ways/index.js';

const atLeast = (min: number) => (text: string) => {
  if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
  throw new InvalidArgumentError(`It must be a whole number of at least ${min}.`);
};

const command = new Command('npm run test:promises --')
  .argument('[plans...]', "run only these plans, such as 'chat kill@refund seed=7', and print what the judges saw")
  .option('--way <names...>', `only these of ${WAY_NAMES.join(', ')}`)
  .option('--disturbance <names...>', `only trials with one of ${DISTURBANCE_NAMES.join(', ')}`)
  .option(
    '--pairs <count>',
    `how many of the ${PAIRS.length} pairs of disturbances to draw for each way`,
    atLeast(0),
    5,
  )
  .option('--seed <number>', 'default: MUSTER_TEST_SEED, or a fresh one', atLeast(0))
  .option('--jobs <count>', 'concurrent trials', atLeast(1), 4)
  .option('--json', 'print the results and their evidence as JSON')
  .parse();
const options = command.opts<{
  way?: string[];
  disturbance?: string[];
  pairs: number;
  seed?: number;
  jobs: number;
  json?: true;
}>();
const log = (line: string) => process.stderr.write(`${line}\n`);

function selectPlans(): Plan[] {
  if (command.args.length > 0) return command.args.map(parsePlan);
  const ways = options.way?.map((name) => oneOf('a way', name, WAY_NAMES)) ?? WAY_NAMES;
  const names = options.disturbance?.map((name) => oneOf('a disturbance', name, DISTURBANCE_NAMES));
  const seed = options.seed ?? seedOr(randomInt(2, 1_000_000));
  log(`To repeat this run, pass --seed ${seed}`);
  return ways
    .flatMap((way) => drawPlans(way, seed, options.pairs))
    .filter(({ disturbances }) => names === undefined || disturbances.some(({ name }) => names.includes(name)));
}

async function runAll(plans: readonly Plan[]): Promise<Result[]> {
  const results: Result[] = [];
  const queue = plans.values();
  async function work(): Promise<void> {
    for (const plan of queue) {
      const began = performance.now();
      const result = await runPlan(plan);
      const verdict = result.failures.length > 0 ? `FAILED: ${result.failures.join('; ')}` : 'ok';
      log(
        `${results.push(result)}/${plans.length} ${planText(plan)} (${Math.round((performance.now() - began) / 1000)} s): ${verdict}`,
      );
      if (command.args.length > 0) log(story(result));
    }
  }
  await Promise.all(Array.from({ length: options.jobs }, work));
  return results;
}

async function main(): Promise<number> {
  const plans = selectPlans();
  if (plans.some(needsServers)) {
    await require('../support/global-setup.cjs')();
    await takeEmptyServers();
  }
  const results = await runAll(plans);
  await stopLaunchers();
  await require('../support/global-teardown.cjs')();

  const failed = results.filter(({ failures }) => failures.length > 0);
  const lines = [
    ...(command.args.length > 0 ? [] : [summary(results), '']),
    ...failed.map(({ plan, failures }) => `FAILED '${planText(plan)}': ${failures.join('; ')}`),
    `${results.length - failed.length} passed, ${failed.length} failed`,
  ];
  await new Promise((resolve) =>
    process.stdout.write(`${options.json ? JSON.stringify(results) : lines.join('\n')}\n`, resolve),
  );
  return failed.length === 0 ? 0 : 1;
}

// A trial that could not be carried out may have left connections open.
main().then(process.exit, (error) => command.error(error.message, { exitCode: 2 }));
