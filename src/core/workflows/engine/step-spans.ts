// The spans of steps, named `<kind> <name>`. All are children of the task's span, so that the steps of all
// attempts form one list. A span is created only where a step runs or its end is recorded, so a replay creates none.

import type { Attributes } from '@opentelemetry/api';
import { redactText } from '../../../base/telemetry/redact.js';
import { addPastSpan, isTracing, withSpan } from '../../../base/telemetry/tracing.js';
import { taskTraceparent } from '../../spans.js';
import type { StepKind } from '../histories/contract.js';
import { isInternal, type StepEntry } from '../histories/history.js';
import type { Host } from './host.js';

/** The names of steps of `context` that end in a key chosen by the handler. */
const KEYED = /^#(?:tasks?|sleep|approval \d+|once \d+):(.+)$/s;

/** undefined: the name is generated, and would make span names unbounded. */
const labelOf = (name: string): string | undefined => (isInternal(name) ? KEYED.exec(name)?.[1] : name);

const parentOf = (host: Host): string => taskTraceparent(host.id, host.submitTraceparent);

/** Runs the code of a step inside its span. Each retry has a span of its own. */
export function traceCode<T>(host: Host, name: string, attempt: number, run: () => T): T {
  const label = isTracing() ? labelOf(name) : undefined;
  if (label === undefined) return run();
  const attributes = (): Attributes => ({ ...ofStep(host, 'step', name), 'muster.step.attempt': attempt });
  const options = { extras: host.message.trace_extras };
  return withSpan('internal', `step ${redactText(label)}`, parentOf(host), attributes, () => run(), options);
}

/**
 * Adds spans for waits whose ends were just stored. A wait can outlast the attempt and the process in which it began.
 */
export function traceWaits(host: Host, entries: readonly StepEntry[], workflow: string | undefined): void {
  if (!isTracing()) return;
  for (const { kind, name, at, ms = 0, error, task, agent, decision } of entries) {
    if (kind === 'step' || at === undefined) continue;
    const label = labelOf(name);
    const attributes = {
      ...ofStep(host, kind, name),
      ...(kind === 'task' && {
        'gen_ai.operation.name': 'invoke_agent',
        'gen_ai.agent.id': agent,
        'muster.step.task_id': task,
      }),
      'muster.approval.outcome': decision?.outcome,
      'muster.approval.by': decision?.by,
    };
    const title = label === undefined ? kind : `${kind} ${redactText(label)}`;
    const how = { from: at - ms, to: at, error, extras: host.message.trace_extras, workflow };
    addPastSpan(title, parentOf(host), attributes, how);
  }
}

const ofStep = (host: Host, kind: StepKind, name: string): Attributes => ({
  'muster.task.id': host.id,
  'muster.capability': host.capability,
  workflow_type: host.message.workflow_type,
  'muster.step.kind': kind,
  'muster.step.name': redactText(name),
});
