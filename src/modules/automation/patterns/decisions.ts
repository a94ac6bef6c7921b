// Finds the approvals and votes whose outcome would otherwise have no effect. They act as gates: a refusal stops the
// pattern.
import type { Pattern, PatternStep } from './contract.js';
import { dependenciesOf, type Steps } from './order.js';
import { expressionsIn, parseExpression } from './template.js';

/** The approvals and votes that another step waits for, and whose result no template reads. */
export function unreadDecisions(pattern: Pattern): ReadonlySet<PatternStep> {
  const found = new Set<PatternStep>();
  const reads = resultsReadIn([pattern.steps, pattern.output]);
  const awaited = awaitedIn(pattern.steps);
  for (const [name, step] of Object.entries(pattern.steps)) {
    const own = reads.filter(([first]) => first === name);
    if (isDecision(step) && awaited.has(name) && own.length === 0) found.add(step);
    if (step.repeat === undefined) continue;
    const readInLoop = resultsReadIn(step.repeat).map(([first]) => first);
    const awaitedInLoop = awaitedIn(step.repeat.steps);
    for (const [innerName, inner] of Object.entries(step.repeat.steps)) {
      const isRead = readInLoop.includes(innerName) || own.some(([, field = innerName]) => field === innerName);
      if (isDecision(inner) && (awaited.has(name) || awaitedInLoop.has(innerName)) && !isRead) found.add(inner);
    }
  }
  return found;
}

const isDecision = ({ approval, vote }: PatternStep): boolean => approval !== undefined || vote !== undefined;

const awaitedIn = (steps: Steps): ReadonlySet<string> => new Set([...dependenciesOf(steps).values()].flat());

/** The paths below `steps` that templates read. */
const resultsReadIn = (value: unknown): (readonly string[])[] =>
  [...expressionsIn(value)]
    .flatMap((text) => parseExpression(text)?.paths ?? [])
    .filter(([first]) => first === 'steps')
    .map((path) => path.slice(1));

const isRefusal = ({ approval, vote }: PatternStep, result: unknown): boolean =>
  approval === undefined
    ? vote !== undefined && result !== null && Object(result).decision !== 'approved'
    : result === false;

/** Whether a step is a refused approval or vote, or a loop whose last round had one. */
function hasRefusal(step: PatternStep, result: unknown): boolean {
  const inner = Object.entries(step.repeat?.steps ?? {});
  return isRefusal(step, result) || inner.some(([name, one]) => isRefusal(one, Object(result)[name] ?? null));
}

const hasEffect = (step: PatternStep): boolean =>
  isDecision(step) || [step.task, step.session, step.repeat].some((kind) => kind !== undefined);

/**
 * The refusal that stops a step: one among its dependencies that its `when` does not test, directly or through steps
 * that only compute a value. `results`: those of its dependencies.
 */
export function untestedRefusal(
  step: PatternStep,
  steps: Steps,
  results: Readonly<Record<string, unknown>>,
): string | undefined {
  if (!hasEffect(step)) return undefined;
  const namesIn = (value: unknown): string[] => resultsReadIn(value).map(([name]) => name!);
  const tested = new Set(namesIn(step.when));
  for (const name of tested)
    if (Object.hasOwn(steps, name) && !hasEffect(steps[name]!))
      for (const read of namesIn(steps[name])) tested.add(read);
  return Object.keys(results).find((name) => !tested.has(name) && hasRefusal(steps[name]!, results[name]));
}
