// Validates a pattern before it starts: no cycles, no template that can never have a value, and no unbounded loop.
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { validate } from '../../../base/validation/validate.js';
import { validateRun } from '../../../core/queue/submit/rules/graph.js';
import { parametersSchema } from '../../../core/registry/short-schema.js';
import { KINDS, type Pattern, type PatternStep, pattern as patternSchema } from './contract.js';
import { ancestors, dependenciesOf, type Steps } from './order.js';
import { inputShape, objectOf, resultShape, type Shape, shapeAt } from './shapes.js';
import { CONDITION, type Expression, expressionsIn, parseExpression } from './template.js';

interface Issue {
  readonly path: readonly string[];
  readonly message: string;
}

/** Workflow step names have at most 90 characters, and the name of a repeated step also includes its loop and round. */
const MAX_NAME = 40;
const MAX_STEPS = 200;
/**
 * A gate allows only one template, since its value is also a result, and two would form a string such as 'falsefalse'.
 */
const GATE = /^(\$\{[^}'][^}]*\}|true|false)$/;
/** An operator outside a template is just literal text. */
const OPERATOR = /\}\s*(&&|\|\||[=!]=|[<>]=?\s)|^!\s*\$\{/;
/** JavaScript and many JSON libraries move such keys to the front of an object, in numeric order. */
const INTEGER = /^(0|[1-9]\d{0,9})$/;
/** The kinds of steps that accept each field. Fields that are not listed apply to all kinds. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  input: ['task'],
  each: ['task'],
  agent: ['task'],
  priority: ['task'],
  deadline_ms: ['task'],
  on_failure: ['task'],
  of: ['merge'],
  voters: ['vote'],
  quorum: ['vote'],
  threshold: ['vote'],
  timeout_ms: ['task', 'approval', 'vote'],
};

export interface CheckOptions {
  /** The input of the run. Templates may read its fields even if the pattern does not declare them. */
  readonly input?: unknown;
  /** The offset of a value in the file that the pattern was read from. */
  readonly offsetOf?: (path: readonly string[]) => number | undefined;
}

/**
 * Parses a pattern without the semantic checks. For patterns that were checked before, possibly by a more lenient
 * version.
 */
export const readPattern = (given: unknown): Pattern => validate(patternSchema, given, 'The pattern');

/** Throws INVALID_INPUT, with `issues` that give the location of each problem. */
export function checkPattern(given: unknown, { input, offsetOf }: CheckOptions = {}): Pattern {
  const pattern = readPattern(given);
  const issues: Issue[] = [];
  const inputs = parametersSchema(pattern.input, 'input');
  if (!inputs.ok) for (const message of inputs.problems) issues.push({ path: ['input'], message });
  const place: Place = {
    issues,
    offsetOf,
    results: new Map(),
    variables: new Map([['input', inputs.ok ? inputShape(inputs.schema, input) : 'unknown']]),
  };
  checkOrder(pattern.steps, ['steps'], place, pattern.output === undefined);
  checkSteps(pattern.steps, ['steps'], place);
  checkReads(pattern.output, ['output'], withResults(place, pattern.steps));
  if (issues.length === 0) return pattern;
  const [{ path, message }] = issues as [Issue, ...Issue[]];
  throw InvalidInput('The pattern', `${path.join('.')}: ${message}`, { details: { issues } });
}

/** A position in a pattern, with the values that templates can read at that position. */
interface Place extends Pick<CheckOptions, 'offsetOf'> {
  readonly issues: Issue[];
  /** The steps that have ended. */
  readonly results: ReadonlyMap<string, Shape>;
  /** The first segments of valid paths, except 'steps'. */
  readonly variables: ReadonlyMap<string, Shape>;
}

function withResults(place: Place, steps: Steps, names: Iterable<string> = Object.keys(steps)): Place {
  const results = new Map(place.results);
  // A step of a loop may have the name of an outer step, and the first round can then read either.
  for (const name of names) results.set(name, results.has(name) ? 'unknown' : resultShape(steps[name]!));
  return { ...place, results };
}

const withVariables = (place: Place, variables: Readonly<Record<string, Shape>>): Place => ({
  ...place,
  variables: new Map([...place.variables, ...Object.entries(variables)]),
});

/**
 * Rejects step names that would lose their position. `isLastResult`: the last step's result is the pattern's result.
 */
function checkOrder(steps: Steps, at: readonly string[], { issues, offsetOf }: Place, isLastResult: boolean): void {
  const names = Object.keys(steps);
  const numbers = names.filter((name) => INTEGER.test(name)).slice(0, MAX_STEPS);
  if (!isLastResult && names.every((name) => steps[name]!.after !== undefined)) return;
  const offsets = numbers.map((name) => offsetOf?.([...at, name]) ?? 0);
  const moved = numbers.find((_, i) => numbers.length < names.length || offsets[i]! > (offsets[i + 1] ?? Infinity));
  if (moved !== undefined)
    issues.push({
      path: [...at, moved],
      message: `a step whose name is a number does not keep its position; name it 'step-${moved}', for example`,
    });
}

function checkSteps(steps: Steps, at: readonly string[], outer: Place, isLoop = false): void {
  const { issues } = outer;
  const names = Object.keys(steps);
  if (names.length === 0 || names.length > MAX_STEPS)
    issues.push({ path: at, message: `there must be 1 to ${MAX_STEPS} steps` });
  const after = dependenciesOf(steps);
  try {
    validateRun(names.map((key) => ({ key, after: after.get(key)! })));
  } catch (error) {
    if (!(error instanceof MusterError)) throw error;
    const path = (error.details.path as string[] | undefined)?.join(' -> ');
    const message = path === undefined ? error.message : `these steps form a dependency cycle: ${path}`;
    issues.push({ path: at, message });
    return;
  }
  for (const name of names) {
    const step = steps[name]!;
    const here = [...at, name];
    if (name.length > MAX_NAME) issues.push({ path: here, message: `its name is longer than ${MAX_NAME} characters` });
    checkKind(step, here, issues);
    // A gate may have constant strings next to its conditions, since its values are its result.
    const gate = Object.values(step.gate ?? {});
    const fixed = gate.some((value) => GATE.test(value)) ? gate.filter((value) => OPERATOR.test(value)) : gate;
    const conditions = [step.when, step.repeat?.until].filter((text) => text !== undefined);
    for (const condition of [...conditions.filter((text) => !CONDITION.test(text)), ...fixed])
      issues.push({
        path: here,
        message: `'${condition}' is always true; write one template, such as \${steps.review.approved}`,
      });
    // In a loop, a later step has its result from the previous round.
    const place = withResults(outer, steps, isLoop ? names : ancestors(name, after));
    const { repeat, after: _, when, each, ...own } = step;
    checkVotes(
      [when, ...gate.filter((value) => GATE.test(value))],
      here,
      withResults(outer, steps, ancestors(name, after)),
    );
    checkReads([when, each], here, place);
    checkReads(own, here, each === undefined ? place : withVariables(place, { item: 'unknown', index: 'scalar' }));
    if (repeat === undefined) continue;
    const inLoop = withVariables(place, { round: 'scalar' });
    checkOrder(repeat.steps, [...here, 'repeat', 'steps'], inLoop, false);
    checkSteps(repeat.steps, [...here, 'repeat', 'steps'], inLoop, true);
    checkReads(repeat.until, [...here, 'repeat', 'until'], withResults(inLoop, repeat.steps));
    checkVotes(repeat.until, [...here, 'repeat', 'until'], withResults(inLoop, repeat.steps));
  }
}

function checkKind(step: PatternStep, path: readonly string[], issues: Issue[]): void {
  const kinds = KINDS.filter((kind) => step[kind] !== undefined);
  if (kinds.length !== 1)
    issues.push({
      path,
      message: `it needs exactly one of ${KINDS.join(', ')}, and has ${kinds.join(', ') || 'none'}`,
    });
  for (const [field, of] of Object.entries(FIELDS))
    if (step[field as keyof PatternStep] !== undefined && !of.some((kind) => kinds.includes(kind as never)))
      issues.push({ path: [...path, field], message: `it applies only to steps with ${of.join(', ')}` });
  if (step.vote !== undefined && step.voters === undefined) issues.push({ path, message: "a vote needs 'voters'" });
  if (step.merge !== undefined && step.of === undefined) issues.push({ path, message: "a merge needs 'of'" });
}

function checkReads(value: unknown, path: readonly string[], place: Place): void {
  for (const text of expressionsIn(value)) {
    const expression = parseExpression(text);
    const problems = expression?.paths.flatMap((read) => readProblem(read, place) ?? []) ?? [
      `'\${${text}}' is not a valid template; write a path such as \${steps.review.approved}. ${ESCAPE_HINT}`,
    ];
    const mismatch = expression && comparisonProblem(expression, place);
    for (const message of mismatch === undefined ? problems : [mismatch]) place.issues.push({ path, message });
  }
}

function comparisonProblem({ paths, compared }: Expression, place: Place): string | undefined {
  if (compared === undefined || compared.with === null) return undefined;
  const shapes = paths.map((read) => shapeOf(read, place));
  if (!shapes.every((shape) => typeof shape === 'object' && 'values' in shape)) return undefined;
  const values = [...new Set(shapes.flatMap((shape) => shape.values))];
  if (values.includes(compared.with)) return undefined;
  const listed = values.map((value) => JSON.stringify(value)).join(', ');
  return `'${paths[0]!.join('.')}' is never ${JSON.stringify(compared.with)}; it is one of ${listed}`;
}

/** Rejects conditions that are true for both a rejected and an approved vote. */
function checkVotes(conditions: unknown, path: readonly string[], place: Place): void {
  const expressions = [...expressionsIn(conditions)].flatMap((text) => parseExpression(text) ?? []);
  const reads = (isCompared: boolean): (readonly string[])[] =>
    expressions.filter(({ compared }) => (compared !== undefined) === isCompared).flatMap(({ paths }) => paths);
  for (const read of reads(false)) {
    const shape = shapeOf(read, place);
    if (typeof shape !== 'object' || 'item' in shape || shape.isVote !== true) continue;
    const decision = ('fields' in shape ? [...read, 'decision'] : read).join('.');
    // A gate may include the whole vote in its result, next to a condition on the decision.
    if (reads(true).some((other) => other.join('.') === decision)) continue;
    const message = `'${read.join('.')}' is true for a rejected vote too; write \${${decision} == 'approved'}`;
    place.issues.push({ path, message });
  }
}

const scopeShape = ({ results, variables }: Place): Shape => objectOf([...variables, ['steps', objectOf(results)]]);

function shapeOf(read: readonly string[], place: Place): Shape {
  const found = shapeAt(scopeShape(place), read);
  return 'shape' in found ? found.shape : 'unknown';
}

const ESCAPE_HINT = "For a literal '${', write ${'$'}{";

function readProblem(read: readonly string[], place: Place): string | undefined {
  const { results, variables } = place;
  const [first = '', second = ''] = read;
  if (first === 'steps') {
    if (!results.has(second)) return `step '${second}' has not finished at this point; list it in 'after'`;
  } else if (!variables.has(first)) {
    return first === 'item' || first === 'index'
      ? `'${first}' exists only in 'task', 'input' and 'agent' of a step with 'each'; 'when' applies to the whole step, so filter the list in an earlier task`
      : `'${first}' is not defined; a template begins with ${[...variables.keys(), 'steps'].join(', ')}. ${ESCAPE_HINT}`;
  }
  const found = shapeAt(scopeShape(place), read);
  return 'problem' in found ? `'${read.join('.')}' never has a value: ${found.problem}` : undefined;
}
