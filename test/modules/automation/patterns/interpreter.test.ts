// Generated patterns must give the same result and submit the same tasks as a plain interpreter of docs/guides/patterns.md.
// The interpreter runs one step at a time on a syntax tree, and shares no code with the engine.
import * as fc from 'fast-check';
import { agent, type Client, capability, connect, patterns } from '../../../../src/index.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { caseCount } from '../../../support/seeds.js';

interface Read {
  readonly not: boolean;
  readonly paths: readonly (readonly string[])[];
  readonly equals?: boolean | number;
}
type Kind =
  | { readonly kind: 'value' | 'task' | 'gate' | 'union'; readonly read: Read }
  | { readonly kind: 'each'; readonly read: Read }
  | { readonly kind: 'repeat'; readonly read: Read; readonly rounds: number; readonly steps: readonly Step[] };
type Step = Kind & { readonly name: string; readonly when?: Read; readonly after?: readonly string[] };
type Values = Record<string, unknown>;

const FALSE: readonly unknown[] = [null, false, 'false', 'False\n', '', ' ', [], {}, 0];
const TRUE: readonly unknown[] = [true, 'true', 'no', '${input.a}', 1, 2, [0], { a: false }];
const isFalse = (value: unknown): boolean => FALSE.some((one) => JSON.stringify(one) === JSON.stringify(value));

function waitedFor(steps: readonly Step[], at: number): string[] {
  const direct = steps[at]!.after ?? steps.slice(Math.max(0, at - 1), at).map(({ name }) => name);
  const indexOf = (name: string): number => steps.findIndex((step) => step.name === name);
  return direct.flatMap((name) => [name, ...waitedFor(steps, indexOf(name))]);
}

function generateRead(chance: Chance, paths: readonly (readonly string[])[]): Read {
  return {
    not: chance.hit(0.3),
    paths: Array.from({ length: chance.from(1, 2) }, () => chance.one(paths)),
    equals: chance.hit(0.15) ? chance.one([true, 1, 2]) : undefined,
  };
}

/** `loop`: the name of the loop that the steps are in. */
function generateSteps(chance: Chance, outer: readonly (readonly string[])[], loop?: string): Step[] {
  const names = Array.from({ length: chance.from(1, loop ? 3 : 5) }, (_, at) => `${loop ?? ''}s${9 - at}`);
  const steps: Step[] = [];
  for (const [at, name] of names.entries()) {
    const after = chance.hit(0.35) ? names.slice(0, at).filter(() => chance.hit(0.5)) : undefined;
    const readable = loop ? names : waitedFor([...steps, { name, after } as Step], at);
    const paths = [...outer, ...readable.map((one) => ['steps', one])];
    const common = { name, after, when: chance.hit(0.4) ? generateRead(chance, paths) : undefined };
    const kind = chance.one(['value', 'task', 'task', 'gate', 'union', 'each', loop ? 'value' : 'repeat'] as const);
    if (kind === 'repeat') {
      const inner = generateSteps(chance, [...paths, ['round']], name);
      const read = generateRead(chance, [['round'], ...inner.map((step) => ['steps', step.name])]);
      steps.push({ ...common, kind, read, rounds: chance.from(1, 3), steps: inner });
    } else {
      const read = generateRead(chance, kind === 'each' ? [...paths, ['item'], ['index']] : paths);
      steps.push({ ...common, kind, read });
    }
  }
  return steps;
}

const template = ({ not, paths, equals }: Read): string =>
  `\${${not ? '!' : ''}${paths.map((path) => path.join('.')).join(' ?? ')}${equals === undefined ? '' : ` == ${equals}`}}`;

function written(steps: readonly Step[]): Values {
  const fieldsOf = (step: Step): object => {
    const text = template(step.read);
    if (step.kind === 'repeat') return { repeat: { most: step.rounds, until: text, steps: written(step.steps) } };
    const task = { task: 'echo', input: { step: step.name, value: text } };
    return {
      value: { value: text },
      task,
      each: { ...task, each: '${input.list}' },
      gate: { gate: { ok: text } },
      union: { merge: 'union', of: [[text], [true]] },
    }[step.kind];
  };
  return Object.fromEntries(
    steps.map((step) => [step.name, { ...fieldsOf(step), after: step.after, when: step.when && template(step.when) }]),
  );
}

class Interpreter {
  readonly calls: string[] = [];
  isClosed = false;

  read({ not, paths, equals }: Read, scope: Values): unknown {
    const found = paths.map(([first, second]) => (second ? (scope[first!] as Values)[second] : scope[first!]));
    const value = found.find((one) => one !== undefined && one !== null) ?? null;
    const compared = equals === undefined ? value : value === equals;
    return not ? isFalse(compared) : compared;
  }

  run(steps: readonly Step[], outer: Values): Values {
    const results: Values = {};
    for (const [at, step] of steps.entries()) {
      const seen = Object.fromEntries(waitedFor(steps, at).map((name) => [name, results[name]]));
      const scope = { ...outer, steps: { ...(outer.steps as Values), ...seen } };
      results[step.name] = step.when && isFalse(this.read(step.when, scope)) ? null : this.step(step, scope);
    }
    return results;
  }

  step(step: Step, scope: Values): unknown {
    const call = (own: Values): unknown => {
      const value = this.read(step.read, own);
      this.calls.push(JSON.stringify({ step: step.name, value }));
      return value;
    };
    if (step.kind === 'task') return call(scope);
    if (step.kind === 'each')
      return ((scope.input as Values).list as unknown[]).map((item, at) => call({ ...scope, item, index: at + 1 }));
    if (step.kind === 'repeat') {
      let last: Values = {};
      for (let round = 1; ; round++) {
        last = this.run(step.steps, { ...scope, round, steps: { ...(scope.steps as Values), ...last } });
        const isMet = !isFalse(this.read(step.read, { round, steps: last }));
        if (isMet || round === step.rounds) return { rounds: round, is_met: isMet, ...last };
      }
    }
    const value = this.read(step.read, scope);
    if (step.kind === 'union') return value === true ? [true] : [value, true];
    if (step.kind === 'value') return value;
    if (value !== 0 && isFalse(value)) this.isClosed = true;
    return { ok: value };
  }
}

let client: Client;
let stop: () => Promise<void>;
/** By seed, since a failed pattern may leave tasks running. */
const calls = new Map<string, string[]>();

beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const echo = capability('echo').handle((input) => {
    const { run, ...call } = input as { run: string; value: never };
    calls.get(run)!.push(JSON.stringify(call));
    return call.value;
  });
  const running = await agent('ops', [patterns(), echo], { concurrency: 50 }).start(client);
  stop = () => running.stop();
});
afterAll(async () => {
  await stop();
  await client.close();
});

async function compare(seed: number): Promise<string> {
  const chance = new Chance(seed);
  const value = () => chance.one([...FALSE, ...TRUE]);
  const input = { a: value(), b: value(), list: Array.from({ length: chance.below(3) }, value) };
  const steps = generateSteps(
    chance,
    ['a', 'b', 'missing'].map((name) => ['input', name]),
  );
  const model = new Interpreter();
  const output = model.run(steps, { input, steps: {} });
  const pattern = {
    pattern: 'generated',
    steps: JSON.parse(JSON.stringify(written(steps)).replaceAll('{"step":', `{"run":"${seed}","step":`)),
    output: Object.fromEntries(steps.map(({ name }) => [name, `\${steps.${name}}`])),
  };
  calls.set(String(seed), []);
  const outcome = await client.outcome(await client.submit('run-pattern', { pattern, input }));
  const seen = { output: outcome.output, error: outcome.error?.code, calls: calls.get(String(seed))!.toSorted() };
  if (model.isClosed) expect({ seed, error: seen.error }).toEqual({ seed, error: 'GATE_CLOSED' });
  else expect({ seed, ...seen }).toEqual({ seed, output, calls: model.calls.toSorted() });
  return outcome.status;
}

it('runs generated patterns as the interpreter does', async () => {
  const seeds = [...new Set(await fc.sample(fc.noBias(fc.nat()), { numRuns: caseCount(300) }))];
  const statuses: string[] = [];
  for (let at = 0; at < seeds.length; at += 10)
    statuses.push(...(await Promise.all(seeds.slice(at, at + 10).map(compare))));
  expect(new Set(statuses)).toEqual(new Set(['completed', 'dead']));
}, 120_000);
