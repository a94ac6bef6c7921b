// The workflow that runs the steps of a YAML pattern.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { compileSchema } from '../../../base/json/schema.js';
import { json } from '../../../base/json/value.js';
import { RUN_PATTERN } from '../../../core/queue/task/rules/of-pattern.js';
import { parametersSchema } from '../../../core/registry/short-schema.js';
import { capability } from '../../../core/worker/capability.js';
import { MAX_SUBTASKS } from '../../../core/workflows/engine/waits.js';
import type { Flow, TaskOfAll } from '../../../core/workflows/flow/flow.js';
import { workflow } from '../../../core/workflows/flow/workflow.js';
import { checkPattern, readPattern } from './check.js';
import type { Pattern, PatternStep } from './contract.js';
import { unreadDecisions, untestedRefusal } from './decisions.js';
import { GateClosed } from './errors.js';
import { merge } from './merge.js';
import { ancestors, dependenciesOf, type Steps } from './order.js';
import { fill, holds, type Scope, textOf } from './template.js';
import { TRUTH, type Truth, VERSION_1_TRUTH } from './truth.js';

const runPattern = capability(RUN_PATTERN, {
  input: z.object({ pattern: z.unknown(), input: z.unknown().optional() }),
  output: json,
  description: 'Runs a pattern: a multi-agent workflow defined in a YAML file',
  untrusted: 'allow',
});

/** Finishes the runs that began under version 1, whose check accepted more patterns and whose decisions differ. */
const version1 = workflow(runPattern, ({ pattern: given, input }, flow) => {
  const pattern = readPattern(given);
  return new PatternRun(flow, VERSION_1_TRUTH, new Set(), () => undefined).run(pattern, checkedInput(pattern, input));
});

const runChecked = ({ pattern: given, input }: { pattern: unknown; input?: unknown }, flow: Flow, stops: Stops) => {
  const pattern = checkPattern(given, { input });
  return new PatternRun(flow, TRUTH, unreadDecisions(pattern), stops).run(pattern, checkedInput(pattern, input));
};

/** Finishes the runs that began under version 2, in which any template that read a refusal let all steps continue. */
const version2 = workflow(runPattern, (given, flow) => runChecked(given, flow, () => undefined), { version: '2' });

/**
 * A change that rejects more patterns or alters a decision needs a new version, since a run repeats both when it
 * resumes.
 */
export const runPatterns = workflow(runPattern, (given, flow) => runChecked(given, flow, untestedRefusal), {
  version: '3',
  previous: [version1, version2],
});

/** Applies the schema's defaults to the input, and validates it. Throws INVALID_INPUT. */
export function checkedInput({ pattern, input: parameters }: Pattern, given: unknown): unknown {
  const schema = parametersSchema(parameters, 'input');
  if (!schema.ok) return given;
  const { properties = {} } = schema.schema as { properties?: Record<string, { default?: unknown }> };
  const defaults = Object.entries(properties).flatMap(([name, { default: value }]) =>
    value === undefined ? [] : [[name, value]],
  );
  const input = { ...Object.fromEntries(defaults), ...(given as object | undefined) };
  const problems = compileSchema(JSON.stringify(schema.schema))(input);
  if (problems.length > 0) throw InvalidInput(`The input of pattern '${pattern}'`, problems.join('; '));
  return input;
}

const shown = (value: unknown): string => JSON.stringify(value).slice(0, 100);

function listOf(step: string, field: string, value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw InvalidInput(`Step '${step}'`, `'${field}' must be a list, but is ${shown(value)}`);
}

type Stops = typeof untestedRefusal;
type Results = Readonly<Record<string, unknown>>;

class PatternRun {
  readonly #flow: Flow;
  readonly #truth: Truth;
  /** The approvals and votes that stop the pattern unless they approve. */
  readonly #required: ReadonlySet<PatternStep>;
  readonly #stops: Stops;

  constructor(flow: Flow, truth: Truth, required: ReadonlySet<PatternStep>, stops: Stops) {
    this.#flow = flow;
    this.#truth = truth;
    this.#required = required;
    this.#stops = stops;
  }

  async run({ steps, output }: Pattern, input: unknown): Promise<unknown> {
    const results = await this.#runSteps(steps, { input, steps: {} }, '');
    if (output === undefined) return results[Object.keys(steps).at(-1)!] ?? null;
    return this.#fill(output, { input, steps: results });
  }

  #fill(value: unknown, scope: Scope): unknown {
    return fill(value, scope, this.#truth);
  }

  /**
   * Runs each step as soon as its dependencies have ended. A step sees only their results, so timing cannot change what
   * it reads.
   */
  async #runSteps(steps: Steps, outer: Scope, prefix: string): Promise<Results> {
    const results = new Map<string, unknown>();
    const resultsOf = (names: Iterable<string>): Results =>
      Object.fromEntries([...names].map((name) => [name, results.get(name)]));
    const ended = new Map<string, Promise<void>>();
    const after = dependenciesOf(steps);
    const begin = (name: string): Promise<void> =>
      ended.getOrInsertComputed(name, () =>
        Promise.all(after.get(name)!.map(begin)).then(async () => {
          const step = steps[name]!;
          const earlier = resultsOf(ancestors(name, after));
          const scope = withResults(outer, earlier);
          const isWanted = step.when === undefined || holds(step.when, scope, this.#truth);
          const refusal = isWanted ? this.#stops(step, steps, earlier) : undefined;
          if (refusal !== undefined) throw GateClosed(`${prefix}${name}`, [`approval by '${refusal}'`]);
          results.set(name, isWanted ? await this.#runStep(`${prefix}${name}`, step, scope) : null);
        }),
      );
    await Promise.all(Object.keys(steps).map(begin));
    return resultsOf(Object.keys(steps));
  }

  async #runStep(name: string, step: PatternStep, scope: Scope): Promise<unknown> {
    const text = (value: unknown): string => textOf(this.#fill(value, scope));
    const { task, approval, vote, session, gate, repeat, timeout_ms: timeoutMs } = step;
    if (task !== undefined) return this.#tasks(name, step, scope);
    if (approval !== undefined) {
      const isApproved = await this.#flow.approval(name, {
        question: text(approval),
        ...(timeoutMs === undefined ? {} : { expiresMs: timeoutMs }),
      });
      if (!isApproved && this.#required.has(step)) throw GateClosed(name, ['approval']);
      return isApproved;
    }
    if (vote !== undefined) {
      const voters = this.#fill(step.voters, scope) as string[];
      const { quorum, threshold } = step;
      const ended = await this.#flow.vote(name, text(vote), {
        voters,
        ...(quorum && { quorum }),
        ...(threshold && { threshold }),
        ...(timeoutMs === undefined ? {} : { timeoutMs }),
      });
      if (ended.decision !== 'approved' && this.#required.has(step)) throw GateClosed(name, ['approval by the vote']);
      return ended;
    }
    if (session !== undefined)
      return this.#flow.step(name, async () => {
        const id = `${this.#flow.id}-${name}`.replaceAll(/[^\w-]/g, '-').slice(-64);
        await this.#flow.context.client.sessions.start(id, { topic: text(session) });
        return { session_id: id };
      });
    if (step.merge !== undefined) return merge(listOf(name, 'of', this.#fill(step.of, scope)), step.merge) ?? null;
    if (gate !== undefined) {
      const found = this.#fill(gate, scope) as Record<string, unknown>;
      const missing = Object.entries(found).filter(([, value]) => !this.#truth.opensGate(value));
      if (missing.length > 0)
        throw GateClosed(
          name,
          missing.map(([artifact]) => artifact),
        );
      return found;
    }
    if (repeat !== undefined) return this.#repeat(name, repeat, scope);
    return this.#fill(step.value, scope);
  }

  async #tasks(name: string, step: PatternStep, scope: Scope): Promise<unknown> {
    const { each, on_failure: rule, priority, timeout_ms: timeoutMs, deadline_ms: withinMs } = step;
    const { schedules } = this.#flow.context.client.instance.ports;
    const deadline = withinMs && (await this.#flow.step(`${name} due`, async () => (await schedules.now()) + withinMs));
    const one = (own: Scope): TaskOfAll => {
      const agent = step.agent === undefined ? null : this.#fill(step.agent, own);
      const options = {
        ...(priority === undefined ? {} : { priority }),
        ...(timeoutMs === undefined ? {} : { timeoutMs }),
        ...(deadline === undefined ? {} : { deadlineAt: new Date(deadline) }),
        ...(agent === null || agent === '' ? {} : { assignedTo: String(agent) }),
      };
      const capability = this.#fill(step.task, own);
      // Otherwise the task would wait for an agent that offers 'null'.
      if (typeof capability !== 'string' || capability === '')
        throw InvalidInput(`Step '${name}'`, `'task' must be a capability name, but is ${shown(capability)}`);
      return [capability, this.#fill(step.input ?? {}, own), options];
    };
    const items = each === undefined ? undefined : listOf(name, 'each', this.#fill(each, scope));
    if (items !== undefined && items.length > MAX_SUBTASKS)
      throw InvalidInput(`Step '${name}'`, `'each' has ${items.length} items, but the limit is ${MAX_SUBTASKS}`);
    const tasks: Record<string, TaskOfAll> =
      items === undefined
        ? { [name]: one(scope) }
        : Object.fromEntries(
            items.map((item, index) => [`${name} ${index + 1}`, one({ ...scope, item, index: index + 1 })]),
          );
    const ended = Object.values(await this.#flow.allSettled(tasks));
    const failed = ended.find((each) => 'error' in each);
    if (failed !== undefined && 'error' in failed && (rule ?? 'fail') === 'fail') throw failed.error;
    const none = rule === 'as_null' ? [null] : [];
    const results = ended.flatMap((each) => ('error' in each ? none : [each.value]));
    return items === undefined ? (results[0] ?? null) : results;
  }

  async #repeat(
    name: string,
    { most, until, steps }: NonNullable<PatternStep['repeat']>,
    scope: Scope,
  ): Promise<unknown> {
    let last: Results = {};
    for (let round = 1; ; round++) {
      const own = { ...scope, round };
      last = await this.#runSteps(steps, withResults(own, last), `${name} ${round} `);
      const isMet = holds(until, withResults(own, last), this.#truth);
      if (isMet || round === most) return { rounds: round, is_met: isMet, ...last };
    }
  }
}

const withResults = (scope: Scope, results: Results): Scope => ({
  ...scope,
  steps: { ...(scope.steps as Results), ...results },
});
