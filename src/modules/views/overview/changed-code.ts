// Reports the workflows that deployed code does not fit. Pure functions.

import { count, list } from '../../../base/wording.js';
import { CHANGED_CODE_ERRORS } from '../../../core/queue/attempt/rules/verdict.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import { mismatchText } from '../../../core/workflows/histories/mismatch.js';
import {
  KINDS,
  MAX_WORKFLOWS,
  type MismatchedType,
  type MissingVersion,
} from '../../../core/workflows/mismatches/store.js';
import { isMissing, offeredVersions } from '../../../core/workflows/mismatches/versions.js';
import { shownStep } from '../../../integrations/ai/history/model-steps.js';
import type { Need } from './contract.js';
import { type Deferred, type DeferredGroup, missingVersionOf } from './deferred.js';

export interface ChangedCode {
  readonly mismatched: readonly MismatchedType[];
  readonly missing: readonly MissingVersion[];
  readonly deferred: Deferred;
}

const GUIDE = 'See docs/guides/changes.md.';
const CHECK = 'muster workflow check FILE';

export function changedCodeNeeds(
  { mismatched, missing, deferred }: ChangedCode,
  agents: readonly AgentRecord[],
): Need[] {
  const held = deferred.groups.filter(
    ({ error }) => CHANGED_CODE_ERRORS.includes(error.code) && missingVersionOf(error) === undefined,
  );
  return [
    ...mismatched.map(mismatchNeed),
    ...held.map((group) => heldNeed(group, deferred.isMore)),
    ...missingNeeds(missing, deferred, agents),
  ];
}

const amount = (number: number, noun: string, isMore: boolean): string =>
  `${isMore ? 'At least ' : ''}${count(number, noun)}`;

function mismatchNeed({ type, count: workflows, example, steps, at }: MismatchedType): Need {
  const isMore = workflows >= MAX_WORKFLOWS;
  const causes = KINDS.flatMap((kind) =>
    steps[kind] === undefined ? [] : [mismatchText({ kind, step: steps[kind] }, shownStep)],
  );
  return {
    kind: 'workflow_mismatch',
    title: `${amount(workflows, 'workflow', isMore)} of ${type} continued on code that does not fit ${workflows === 1 ? 'its history' : 'their histories'}`,
    detail: `${example}: ${causes.join('; ')}`,
    note: `Check whether an effect was repeated or skipped. Guard the change with flow.patched(), or give the new code a version and keep the old code in 'previous'. ${GUIDE} This report ends after a day.`,
    last_at: new Date(at).toISOString(),
    count: workflows,
    ...(isMore && { count_is_more: true }),
    capability: type,
    task: example,
    command: CHECK,
  };
}

function heldNeed({ capability, count: tasks, example, error }: DeferredGroup, isMore: boolean): Need {
  // A plain handler can call a model too.
  const isPrompt = error.code === 'PROMPT_CHANGED';
  const remedy = isPrompt
    ? ', or pass the key that the error names'
    : ", guard the change with flow.patched(), or keep the old code in 'previous'";
  return {
    kind: 'workflow_held',
    title: `${amount(tasks, isPrompt ? 'task' : 'workflow', isMore)} of ${capability} ${tasks === 1 ? 'is' : 'are'} held because the code has changed: ${error.code}`,
    detail: `${example}: ${error.message}`,
    note: `${tasks === 1 ? 'It continues' : 'They continue'} automatically when the code fits. Restore the earlier code${remedy}. ${GUIDE}`,
    count: tasks,
    ...(isMore && { count_is_more: true }),
    capability,
    task: example,
    command: CHECK,
  };
}

/** A manager's count includes the deferred workflows, but is older, and lacks the tasks that compensate. */
function missingNeeds(counted: readonly MissingVersion[], deferred: Deferred, agents: readonly AgentRecord[]): Need[] {
  const seen = deferred.groups.flatMap(({ capability: type, count, example, error }) => {
    const version = missingVersionOf(error);
    return version === undefined ? [] : [{ type, version, count, example }];
  });
  const largest = new Map(
    [...seen, ...counted].sort((a, b) => a.count - b.count).map((each) => [`${each.type} ${each.version}`, each]),
  );
  const offered = offeredVersions(agents);
  return [...largest.values()]
    .filter(({ type, version }) => isMissing(offered, type, version))
    .map(({ type, version, count: workflows, example }) => ({
      kind: 'version_missing',
      title: `No agent offers version '${version}' of ${type}, which ${count(workflows, 'unfinished workflow')} ${workflows === 1 ? 'needs' : 'need'}`,
      detail: `${example} started on version '${version}', and agents offer only ${list(offered.get(type)!.map((each) => `'${each}'`))}`,
      note: `A workflow continues only on its own version. List that code in the option 'previous' of the workflow, or start an agent that has it. ${GUIDE}`,
      count: workflows,
      capability: type,
      task: example,
      command: CHECK,
    }));
}
