// Validates a model's response as a plan. The problems are written for the model, which is asked to repair them.
import { z } from 'zod';
import { MusterError } from '../../base/errors/muster-error.js';
import { compileSchema } from '../../base/json/schema.js';
import { unknownName } from '../../base/validation/closest.js';
import { validate } from '../../base/validation/validate.js';
import type { JsonSchema } from '../../core/registry/short-schema.js';
import { checkPattern } from '../../modules/automation/patterns/check.js';
import { expressionsIn, parseExpression } from '../../modules/automation/patterns/template.js';
import { TRUTH } from '../../modules/automation/patterns/truth.js';
import type { Usable } from './catalog.js';
import { MAX_STEPS, type PlanStep, type PlanSteps, planSteps } from './contract.js';
import { fieldsOf, ignoringTemplates, schemaAt, schemaOfPart, typesOf } from './schemas.js';

/** A plan without steps means that the capabilities cannot do what was requested. */
const response = z.strictObject({ explanation: z.string().trim().min(1).max(1000), steps: planSteps });
export type Plan = z.output<typeof response>;
export type Checked = { readonly plan: Plan } | { readonly problems: readonly string[] };

/** The plan must fit into the state of the workflow. */
const MAX_BYTES = 32 * 1024;
const MAX_PROBLEMS = 20;

/** `reuseProblems`: called for a plan that is otherwise valid. */
export function checkResponse(
  text: string,
  catalog: readonly Usable[],
  reuseProblems: (steps: PlanSteps) => readonly string[] = () => [],
): Checked {
  let given: unknown;
  try {
    // Many models wrap their JSON in a code block or precede it with prose.
    given = JSON.parse(text.slice(text.indexOf('{'), text.lastIndexOf('}') + 1));
  } catch {
    return { problems: ['The response is not one complete JSON object'] };
  }
  try {
    const plan = validate(response, given, 'The response');
    const invalid = [...new Set(problemsOf(plan.steps, catalog))];
    const problems = (invalid.length > 0 ? invalid : reuseProblems(plan.steps)).slice(0, MAX_PROBLEMS);
    return problems.length === 0 ? { plan } : { problems };
  } catch (error) {
    if (!(error instanceof MusterError)) throw error;
    return { problems: [error.message] };
  }
}

function* problemsOf(steps: PlanSteps, catalog: readonly Usable[]): Generator<string> {
  const count = Object.keys(steps).length;
  if (count === 0) return;
  if (count > MAX_STEPS || Buffer.byteLength(JSON.stringify(steps)) > MAX_BYTES)
    return yield `A plan has at most ${MAX_STEPS} steps and ${MAX_BYTES} bytes`;
  yield* structureProblems(steps);
  const usable = new Map(catalog.map((one) => [one.name, one]));
  const results = Object.entries(steps).map(([name, { task, each }]) => {
    const result = usable.get(task)?.result ?? {};
    return [name, each === undefined ? result : { type: 'array', items: result }];
  });
  const scope = { properties: { steps: { properties: Object.fromEntries(results) }, item: {}, index: {} } };
  for (const [name, step] of Object.entries(steps)) {
    const input = usable.get(step.task)?.input;
    const problems = [
      ...(input === undefined
        ? [`task: ${unknownName(step.task, [...usable.keys()])}`]
        : inputProblems(step, input, scope)),
      ...readProblems(step, scope),
    ];
    for (const problem of problems) yield `steps.${name}: ${problem}`;
  }
}

/** Cycles, invalid templates, and results that are read before they exist. */
function structureProblems(steps: PlanSteps): readonly string[] {
  try {
    const plain = Object.entries(steps).map(([name, { again: _, ...step }]) => [name, step]);
    checkPattern({ pattern: 'plan', steps: Object.fromEntries(plain) });
    return [];
  } catch (error) {
    if (!(error instanceof MusterError)) throw error;
    const issues = error.details.issues as readonly { path: string[]; message: string }[];
    return issues.map(({ path, message }) => `${path.join('.')}: ${message}`);
  }
}

function* inputProblems({ task, input = {} }: PlanStep, schema: JsonSchema, scope: JsonSchema): Generator<string> {
  for (const problem of compileSchema(JSON.stringify(ignoringTemplates(schema, input)))(input))
    yield `the input does not match the schema of '${task}': ${problem}`;
  yield* partProblems(input, schema, 'input', scope);
}

/** What a schema cannot report: templates of the wrong type, and fields that the agent would silently ignore. */
function* partProblems(value: unknown, schema: JsonSchema, at: string, scope: JsonSchema): Generator<string> {
  if (typeof value === 'string' && value.includes('${')) {
    const [has, needs] = [typesOf(schemaOfTemplate(value, scope)), typesOf(schema)];
    if (has !== undefined && needs !== undefined && !has.some((type) => needs.includes(type)))
      yield `${at} must be of type ${needs.join(' or ')}, but '${value}' is of type ${has.join(' or ')}`;
  }
  if (typeof value !== 'object' || value === null) return;
  const fields = fieldsOf(schema);
  for (const [key, inner] of Object.entries(value)) {
    if (fields?.includes(key) === false) yield `${at}: ${unknownName(key, fields)}`;
    yield* partProblems(inner, schemaOfPart(schema, key), `${at}.${key}`, scope);
  }
}

function schemaOfTemplate(text: string, scope: JsonSchema): JsonSchema {
  const [first] = expressionsIn(text);
  if (text !== `\${${first}}`) return { type: 'string' };
  const expression = parseExpression(first!);
  if (expression?.not || expression?.compared) return { type: 'boolean' };
  const schema = expression?.paths.length === 1 ? schemaAt(scope, expression.paths[0]!) : {};
  return typeof schema === 'string' ? {} : schema;
}

/** Compares templates with the result schemas. A wrong condition would otherwise run a step that must be skipped. */
function* readProblems({ when, each, input }: PlanStep, scope: JsonSchema): Generator<string> {
  if (each !== undefined) yield* partProblems(each, { type: 'array' }, 'each', scope);
  if (each?.includes('${') === false) yield 'each must be a template that reads a list';
  const conditions = [...expressionsIn(when)];
  // In a pattern, one of them suffices. A model or an approver may expect that all must hold.
  if (conditions.length > 1) yield 'when must be a single template';
  for (const text of [...conditions, ...expressionsIn([each, input])]) {
    const { paths = [], compared } = parseExpression(text) ?? {};
    for (const path of paths) {
      const [read, schema] = [path.join('.'), schemaAt(scope, path)];
      if (typeof schema === 'string') {
        yield `'${read}' never has a value: ${schema}`;
        continue;
      }
      const verdict = Object.keys(Object(schema.properties)).find((field) => valuesOf(schemaOfPart(schema, field)));
      if (verdict !== undefined && paths.length === 1 && compared === undefined && conditions.includes(text))
        yield `'${read}' is true whatever its fields say; read a field such as '${read}.${verdict}', or compare it with null`;
      const values = valuesOf(schema);
      if (values === undefined || paths.length > 1) continue;
      const listed = values.map((value) => JSON.stringify(value)).join(', ');
      if (compared !== undefined && compared.with !== null && !values.includes(compared.with))
        yield `'${read}' is never ${JSON.stringify(compared.with)}; it is one of ${listed}`;
      if (compared === undefined && conditions.includes(text) && values.every(TRUTH.isTrue))
        yield `'${read}' is true for each of its values (${listed}); compare it with ==`;
    }
  }
}

const valuesOf = (schema: JsonSchema): readonly unknown[] | undefined =>
  Array.isArray(schema.enum) ? schema.enum : schema.type === 'boolean' ? [true, false] : undefined;
