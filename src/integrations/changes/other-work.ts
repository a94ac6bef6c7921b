// Judges the work that a check cannot replay: workflows that the code lacks, tasks without a history, and schedules.
import { list } from '../../base/wording.js';
import type { Survey, SurveyedWork } from '../../core/adapter/trials.js';
import type { Items } from './check-summary.js';
import type { FindingGroup, FindingKind } from './contract.js';
import { FITS, type Judgement, rejected, tryInputs } from './input-trial.js';
import type { Code } from './sandbox.js';

const finding = (message: string): Judgement => ({ findings: [{ kind: 'stranded', message }], gaps: [] });
const gap = (kind: FindingKind, message: string): Judgement => ({ findings: [], gaps: [{ kind, message }] });

/** Divides the items among judgements. Those whose input was tried have their own. */
export async function judgeSurveyed(
  code: Code,
  { of, type, count, examples, inputs = [] }: SurveyedWork,
  agents: Survey['agents'],
  signal: AbortSignal | undefined,
): Promise<(readonly [Items, Judgement])[]> {
  const values = inputs.map(({ input }) => input);
  const judgements = code.versions.has(type)
    ? await tryInputs(code, type, values, signal)
    : bySchema(code, type, values);
  const tried = inputs.flatMap(({ id }, i) =>
    judgements[i] === undefined ? [] : [[{ of, type, count: 1, examples: [id] }, judgements[i]] as const],
  );
  const ids = new Set(tried.map(([items]) => items.examples[0]));
  const rest = { of, type, count: count - tried.length, examples: examples.filter((id) => !ids.has(id)) };
  return rest.count === 0 ? tried : [...tried, [rest, judgeOtherWork(code, rest, agents)]];
}

/** A plain handler cannot run here, but its schema can. */
function bySchema(code: Code, type: string, inputs: readonly unknown[]): Judgement[] {
  const accepts = code.accepts?.get(type);
  if (accepts === undefined) return [];
  return inputs.map((input) => (accepts(input) ? FITS : rejected(`it does not match the schema of '${type}'`)));
}

export function judgeOtherWork(
  { versions, handlers, isPartial }: Code,
  { type, of }: Pick<FindingGroup, 'type' | 'of'>,
  agents: Survey['agents'],
): Judgement {
  if (versions.has(type)) return gap('unrecorded', 'the code has not run on this input yet');
  if (handlers?.includes(type))
    return of === undefined
      ? finding(`'${type}' is no longer a workflow, so its recorded steps would be ignored`)
      : gap('unrecorded', 'a plain handler or a graph cannot be replayed without its effects');
  const lacks = `the code has no ${handlers === undefined ? 'workflow' : 'capability'} '${type}'`;
  if (agents === undefined)
    return gap('stranded', `${lacks}, and the source does not say whether another agent offers it`);
  const offering = agents.filter(({ offers }) => offers.includes(type));
  if (offering.length === 0) {
    const message = `${lacks}, and no running agent offers it`;
    // A task may be for an agent that is started on demand, or that does not register.
    return of === undefined ? finding(message) : gap('stranded', message);
  }
  const names = list(offering.map(({ id }) => `'${id}'`));
  const isKnownWhole = !isPartial && (of === undefined || handlers !== undefined);
  const areReplaced = offering.every(({ offers }) => offers.some((name) => versions.has(name)));
  return isKnownWhole && areReplaced
    ? finding(`${lacks}, and replaces ${names}, so no agent would offer it`)
    : gap('stranded', `${lacks}, so this work continues only while an agent such as ${names} runs`);
}
