// Runs patterns: a workflow that does the steps which a YAML file describes.
import { z } from 'zod';
import { InvalidInput } from '../../base/errors.js';
import { json } from '../../base/json.js';
import { compileSchema } from '../../base/json-schema.js';
import { checkPattern, dependenciesOf, readPattern, type Steps } from '../../features/patterns/check.js';
import type { Pattern, PatternStep } from '../../features/patterns/contract.js';
import { GateClosed } from '../../features/patterns/errors.js';
import { merge } from '../../features/patterns/merge.js';
import { RUN_PATTERN } from '../../features/patterns/run.js';
import { fill, isTrue, type Scope } from '../../features/patterns/template.js';
import { parametersSchema } from '../../features/registry/short-schema.js';
import { capability } from '../capability.js';
import { MAX_SUBTASKS } from '../durable/waits.js';
import type { Flow, TaskOfAll } from './flow.js';
import { workflow } from './workflow.js';

const runPattern = capability(RUN_PATTERN, {
  input: z.object({ pattern: z.unknown(), input: z.unknown().optional() }),
  output: json,
  description: 'Runs a pattern: several agents work together as a YAML file describes it',
});

export const runPatterns = workflow(runPattern, async ({ pattern: given, input }, flow) => {
  const pattern = flow.context.attempt === 1 ? checkPattern(given) : readPattern(given);
  return new PatternRun(flow).run(pattern, checkedInput(pattern, input));
});

/** The input with the defaults of the schema. Throws INVALID_INPUT. */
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
  throw InvalidInput(`Step '${step}'`, `'${field}' is no list, but ${shown(value)}`);
}

/** Whether a gate stays closed. */
const isMissing = (value: unknown): boolean =>
  value === null ||
  value === '' ||
  value === false ||
  (typeof value === 'object' && Object.keys(value as object).length === 0);

class PatternRun {
  readonly #flow: Flow;

  constructor(flow: Flow) {
    this.#flow = flow;
  }

  async run({ steps, output }: Pattern, input: unknown): Promise<unknown> {
    const results: Record<string, unknown> = {};
    const scope = { input, steps: results };
    await this.#all(steps, scope, results, '');
    return output === undefined ? (results[Object.keys(steps).at(-1)!] ?? null) : fill(output, scope);
  }

  /** Does the steps, each as soon as those before it have ended. */
  async #all(steps: Steps, scope: Scope, results: Record<string, unknown>, prefix: string): Promise<void> {
    const ended = new Map<string, Promise<void>>();
    const after = dependenciesOf(steps);
    const begin = (name: string): Promise<void> => {
      const known = ended.get(name);
      if (known !== undefined) return known;
      const one = Promise.all(after.get(name)!.map(begin)).then(async () => {
        const step = steps[name]!;
        const isWanted = step.when === undefined || isTrue(step.when, scope);
        results[name] = isWanted ? await this.#one(`${prefix}${name}`, step, scope) : null;
      });
      ended.set(name, one);
      return one;
    };
    await Promise.all(Object.keys(steps).map(begin));
  }

  async #one(name: string, step: PatternStep, scope: Scope): Promise<unknown> {
    const text = (value: unknown): string => String(fill(value, scope));
    const { task, approval, vote, session, gate, repeat, timeout_ms: timeoutMs } = step;
    if (task !== undefined) return this.#tasks(name, step, scope);
    if (approval !== undefined) {
      return this.#flow.approval(name, {
        question: text(approval),
        ...(timeoutMs === undefined ? {} : { expiresMs: timeoutMs }),
      });
    }
    if (vote !== undefined) {
      const voters = fill(step.voters, scope) as string[];
      const { quorum, threshold } = step;
      return this.#flow.vote(name, text(vote), {
        ...{ voters, ...(quorum && { quorum }), ...(threshold && { threshold }) },
        ...(timeoutMs === undefined ? {} : { timeoutMs }),
      });
    }
    if (session !== undefined)
      return this.#flow.step(name, async () => {
        const id = `${this.#flow.id}-${name}`.replaceAll(/[^\w-]/g, '-').slice(-64);
        await this.#flow.context.client.sessions.start(id, { topic: text(session) });
        return { session_id: id };
      });
    if (step.merge !== undefined) return merge(listOf(name, 'of', fill(step.of, scope)), step.merge) ?? null;
    if (gate !== undefined) {
      const found = fill(gate, scope) as Record<string, unknown>;
      const missing = Object.entries(found).filter(([, value]) => isMissing(value));
      if (missing.length > 0)
        throw GateClosed(
          name,
          missing.map(([artifact]) => artifact),
        );
      return found;
    }
    if (repeat !== undefined) return this.#repeat(name, repeat, scope);
    return fill(step.value, scope);
  }

  async #tasks(name: string, step: PatternStep, scope: Scope): Promise<unknown> {
    const { each, on_failure: rule, priority, timeout_ms: timeoutMs } = step;
    const one = (own: Scope): TaskOfAll => {
      const agent = step.agent === undefined ? null : fill(step.agent, own);
      const options = {
        ...(priority === undefined ? {} : { priority }),
        ...(timeoutMs === undefined ? {} : { timeoutMs }),
        ...(agent === null || agent === '' ? {} : { assignedTo: String(agent) }),
      };
      const capability = fill(step.task, own);
      // Otherwise it would wait for an agent that offers 'null'.
      if (typeof capability !== 'string' || capability === '')
        throw InvalidInput(`Step '${name}'`, `'task' is no capability, but ${shown(capability)}`);
      return [capability, fill(step.input ?? {}, own), options];
    };
    const items = each === undefined ? undefined : listOf(name, 'each', fill(each, scope));
    if (items !== undefined && items.length > MAX_SUBTASKS)
      throw InvalidInput(`Step '${name}'`, `'each' has ${items.length} items, and may have at most ${MAX_SUBTASKS}`);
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
    const inner: Record<string, unknown> = {};
    for (let round = 1; ; round++) {
      const known = { ...(scope.steps as object), ...inner };
      const own = { ...scope, steps: known, round };
      await this.#all(steps, own, known, `${name} ${round} `);
      for (const step of Object.keys(steps)) inner[step] = known[step as keyof typeof known];
      const isMet = isTrue(until, own);
      if (isMet || round === most) return { rounds: round, is_met: isMet, ...inner };
    }
  }
}
