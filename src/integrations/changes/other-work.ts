// Judges the work that a check cannot replay: workflows that the code lacks, tasks without a history, and schedules.
import { list } from '../../core/queue/tasks/rules/why-snapshot.js';
import type { Survey } from '../../core/runtime/workflows/survey.js';
import type { CheckedWorkflow, FindingGroup, FindingKind } from './contract.js';
import type { Code } from './sandbox.js';

type Judgement = Pick<CheckedWorkflow, 'findings' | 'gaps'>;

const finding = (message: string): Judgement => ({ findings: [{ kind: 'stranded', message }], gaps: [] });
const gap = (kind: FindingKind, message: string): Judgement => ({ findings: [], gaps: [{ kind, message }] });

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
