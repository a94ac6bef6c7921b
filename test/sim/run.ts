// `npm run sim -- [--seeds N] [--from S] [--rewind] [--locks] [--workflows] [--published] [--priorities]
// [--seed S] [--story]`: runs any number of simulations outside the tests.
import { parseArgs } from 'node:util';
import { tell } from '../../src/interfaces/testing/simulation/failure-text.js';
import { digestOf } from '../../src/interfaces/testing/simulation/history.js';
import { shrink } from '../../src/interfaces/testing/simulation/shrink.js';
import { type CheckedPlan, simulateAndCheck } from './checked-plan.js';
import { lockPlan, type Seen } from './lockers.js';
import { planOf } from './plan.js';
import { priorityPlan } from './priorities.js';
import { publishedPlan } from './publishers.js';
import { type Travels, tripPlan } from './travellers.js';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1000' },
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
    story: { type: 'boolean', default: false },
    rewind: { type: 'boolean', default: false },
    /** All tasks write to one resource under one lock. */
    locks: { type: 'boolean', default: false },
    /** All tasks are workflows. */
    workflows: { type: 'boolean', default: false },
    /** Other programs publish all tasks. */
    published: { type: 'boolean', default: false },
    /** Tasks have random priorities and routes. */
    priorities: { type: 'boolean', default: false },
  },
});
const say = (text: string): void => void process.stdout.write(`${text}\n`);
const seen: Seen = { held: 0, refused: 0, collisions: [] };
const travels: Travels = { ran: 0, ended: 0, wrong: seen.collisions };
function plan(seed: number): CheckedPlan {
  if (values.priorities) return priorityPlan(seed);
  if (values.published) return publishedPlan(seed);
  if (values.workflows) return tripPlan(seed, travels);
  return values.locks ? lockPlan(seed, seen, values.rewind) : planOf(seed, { rewind: values.rewind });
}
const options = (['rewind', 'locks', 'workflows', 'published', 'priorities'] as const)
  .map((name) => (values[name] ? ` --${name}` : ''))
  .join('');
const again = (seed: number): string => `npm run sim -- --seed ${seed}${options} --story`;
const rejections: unknown[] = [];
process.on('unhandledRejection', (error) => rejections.push(error));

async function tellOne(seed: number): Promise<number> {
  const drawn = plan(seed);
  const report = await simulateAndCheck(drawn);
  const failed = report.violations.length > 0;
  // shrink() does not know the checks of a plan.
  const shrinks = failed && drawn.check === undefined;
  const { plan: told, report: of, tries } = shrinks ? await shrink(drawn) : { plan: drawn, report, tries: 1 };
  for (const collision of seen.collisions) say(collision);
  say(failed || values.story ? tell(told, of, again(seed)) : `Seed ${seed} keeps every promise.`);
  say(`${failed ? `Shrunk in ${tries} simulations. ` : ''}History ${digestOf(report.history).slice(0, 16)}.`);
  return failed ? 1 : 0;
}

async function runMany(from: number, count: number): Promise<number> {
  const began = performance.now();
  const failed: number[] = [];
  let virtualMs = 0;
  let toldAt = began;
  for (let seed = from; seed < from + count; seed++) {
    const report = await simulateAndCheck(plan(seed));
    virtualMs += report.tookMs;
    for (const collision of seen.collisions.splice(0)) {
      if (failed.at(-1) !== seed) failed.push(seed);
      say(`seed ${seed}: ${collision}\n  again: ${again(seed)}`);
    }
    if (report.violations.length > 0) {
      if (failed.at(-1) !== seed) failed.push(seed);
      const { rule, task, text } = report.violations[0]!;
      say(`seed ${seed}: ${rule}: ${task} ${text}\n  again: ${again(seed)}`);
    }
    if (performance.now() - toldAt > 5000) {
      toldAt = performance.now();
      say(`${seed - from + 1} of ${count} seeds, ${failed.length} failed`);
    }
  }
  const seconds = (performance.now() - began) / 1000;
  const rate = `${(count / seconds).toFixed(0)} seeds/s, ${(virtualMs / 1000 / seconds).toFixed(0)} x real time`;
  say(
    `${count} seeds, ${failed.length} failed, ${(virtualMs / 3_600_000).toFixed(1)} h simulated in ${seconds.toFixed(0)} s (${rate})`,
  );
  return failed.length === 0 ? 0 : 1;
}

async function main(): Promise<void> {
  const code =
    values.seed === undefined
      ? await runMany(Number(values.from), Number(values.seeds))
      : await tellOne(Number(values.seed));
  for (const error of rejections) say(`A promise was rejected and nobody heard: ${String(error)}`);
  process.exitCode = rejections.length > 0 ? 1 : code;
}

void main();
