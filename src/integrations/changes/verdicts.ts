// Checks code against certain workflows, for a move to its release.

import type { Config } from '../../base/process/config.js';
import { redactText } from '../../base/telemetry/redact.js';
import { validate } from '../../base/validation/validate.js';
import type { Offer } from '../../core/adapter/index.js';
import { type RecordSource, storedRecords } from '../../core/adapter/trials.js';
import type { Values } from '../../core/data/values/values.js';
import { checkRequest, type Verdicts } from '../../modules/automation/releases/contract.js';
import { type CheckRecordsOptions, checkCode } from './check.js';
import { codeOf, type StartAgent } from './code.js';
import { shortened } from './entries.js';
import type { Judgement } from './input-trial.js';

interface VerdictDeps {
  readonly ports: Parameters<typeof storedRecords>[0];
  readonly config: Config;
  readonly values: Values;
}

/** A workflow fits only if it has no finding, and nothing about it was left unchecked. */
function verdictOf({ findings, gaps }: Judgement): Verdicts[string] {
  const [first] = [...findings, ...gaps];
  if (first === undefined) return null;
  return { reason: findings.length > 0 ? 'misfit' : 'unproven', message: shortened(redactText(first.message), 600) };
}

/** Checks the history of each workflow, or its input if it has not started. One that has ended gets no verdict. */
export async function verdictsOf(
  { ports, config, values }: VerdictDeps,
  ids: readonly string[],
  check: (source: RecordSource, options: CheckRecordsOptions) => Promise<unknown>,
): Promise<Verdicts> {
  const verdicts = new Map<string, Verdicts[string]>();
  const source: RecordSource = async function* (query, onSurvey) {
    const recorded = new Set<string>();
    for await (const record of storedRecords(ports, { config })(query)) {
      recorded.add(record.id);
      yield record;
    }
    const work = new Map<string, { id: string; input: unknown }[]>();
    for (const id of ids.filter((each) => !recorded.has(each))) {
      const task = await ports.tasks.find(id);
      if (task?.attempt !== 0) continue;
      const { parameters: input = {} } = await values.load({
        parameters: task.parameters,
        parameters_blob: task.parameters_blob,
      });
      work.set(task.capability, [...(work.get(task.capability) ?? []), { id, input }]);
    }
    onSurvey?.({
      work: [...work].map(([type, inputs]) => ({ of: 'task', type, count: inputs.length, examples: [], inputs })),
    });
  };
  const onJudged = (id: string, judgement: Judgement): void => void verdicts.set(id, verdictOf(judgement));
  await check(source, {
    query: { ids },
    allowsMissing: true,
    onWorkflow: (each) => onJudged(each.id, each),
    onInput: onJudged,
  });
  return Object.fromEntries(verdicts);
}

/** Serves CHECK_ACTION in an agent. */
export function checkOwnCode(
  startAgent: StartAgent,
  deps: VerdictDeps,
  offers: readonly Offer[],
  request: unknown,
  signal: AbortSignal,
): Promise<Verdicts> {
  const { ids } = validate(checkRequest, request, 'The request');
  return verdictsOf(deps, ids, (source, options) =>
    checkCode(codeOf(startAgent, offers, { needsWorkflow: false }), source, { ...options, signal }),
  );
}
