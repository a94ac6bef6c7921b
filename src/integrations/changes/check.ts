// Checks code against all unfinished and scheduled work. It replays the workflows of that code, and accounts for the rest.

import { addCount } from '../../base/counts.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { systemClock } from '../../base/time/clock.js';
import type { Offer } from '../../core/adapter/index.js';
import {
  coversUnfinished,
  type ExportedWorkflow,
  type RecordQuery,
  type RecordSource,
  type Survey,
  UNFINISHED,
} from '../../core/adapter/trials.js';
import { batchesOf } from './batches.js';
import { type Items, Summary, withExample } from './check-summary.js';
import { CheckTrial } from './check-trial.js';
import { codeOf, type StartAgent, typesOf } from './code.js';
import type { CheckedWorkflow, CheckOptions, CheckReport, FindingKind } from './contract.js';
import type { Judgement } from './input-trial.js';
import { judgeOtherWork, judgeSurveyed } from './other-work.js';
import { type Code, Sandbox } from './sandbox.js';

/** Changed code leaves a workflow idle for a second or more, which is why a batch is large. */
const BATCH_SIZE = 500;

const REDACTED = 'the API has hidden secrets in this history, which may be the cause';

export interface CheckRecordsOptions extends CheckOptions, Pick<Code, 'isPartial'> {
  readonly query?: RecordQuery | undefined;
  /** An id of the query that names no unfinished or dead workflow is no error. */
  readonly allowsMissing?: boolean;
  /** Called for each task or schedule that has a judgement of its own. */
  readonly onInput?: (id: string, judgement: Judgement) => void;
}

export const checkRecords = (
  startAgent: StartAgent,
  offers: readonly Offer[],
  source: RecordSource,
  options?: CheckRecordsOptions,
): Promise<CheckReport> => checkCode({ ...codeOf(startAgent, offers), isPartial: options?.isPartial }, source, options);

export async function checkCode(
  code: Code,
  source: RecordSource,
  options: CheckRecordsOptions = {},
): Promise<CheckReport> {
  const { query = {}, onWorkflow, signal } = options;
  const beganAt = systemClock.monotonic();
  const types = typesOf(code, query);
  const summary = new Summary();
  // A dead workflow runs again only if an operator replays it, who can then name it.
  const phases = query.phases ?? (query.ids === undefined ? UNFINISHED : [...UNFINISHED, 'failed' as const]);
  const isWhole = coversUnfinished(query);
  const surveys: Survey[] = [];
  const records = source({ ...query, ...(!isWhole && { types }), phases }, (survey) => surveys.push(survey));
  const missing = new Set(options.allowsMissing ? [] : query.ids);
  const others = new Map<string, Items>();
  const pinned = new Map<string, number>();
  /** Counts the work that a deployment does not give to this code. */
  const isElsewhere = (release: string | undefined, count: number): boolean => {
    if (release === undefined || release === options.release || query.ids !== undefined) return false;
    addCount(pinned, release, count);
    return true;
  };
  let checked = 0;
  const onChecked = (workflow: CheckedWorkflow): void => {
    checked += 1;
    missing.delete(workflow.id);
    summary.add({ type: workflow.type, count: 1, examples: [workflow.id] }, workflow);
    onWorkflow?.(workflow);
  };
  async function* ownRecords(): AsyncGenerator<ExportedWorkflow> {
    for await (const record of records) {
      const { id, type, release } = record;
      if (isElsewhere(release, 1)) continue;
      const { count = 0, examples = [] } = others.get(type) ?? {};
      if (types.includes(type)) yield record;
      else others.set(type, { type, count: count + 1, examples: withExample(examples, id) });
    }
  }
  for await (const batch of batchesOf(ownRecords(), BATCH_SIZE)) await checkBatch(code, batch, onChecked, signal);
  // A mistyped id must not pass as safe.
  for (const id of missing)
    throw InvalidInput(
      `The id '${id}'`,
      `no unfinished or dead workflow of this code has it. Run 'muster workflow show ${id}' to see its type and status`,
    );
  const agents = surveys.at(-1)?.agents;
  // Exports that overlap have several surveys of the same tenant.
  const work = [...new Map(surveys.map(({ tenant, work }) => [tenant, work])).values()].flat();
  for (const items of others.values()) summary.add(items, judgeOtherWork(code, items, agents));
  for (const group of work) {
    if (isElsewhere(group.release, group.count)) continue;
    for (const [items, judgement] of await judgeSurveyed(code, group, agents, signal)) {
      summary.add(items, judgement);
      if (items.count === 1) options.onInput?.(items.examples[0]!, judgement);
    }
  }
  const report = summary.report();
  const isSourcePartial = isWhole && agents === undefined;
  return {
    safe: report.unsafe === 0,
    complete: report.unsafe + report.unchecked === 0 && !isSourcePartial,
    checked,
    ...report,
    ...(pinned.size > 0 && { pinned: Object.fromEntries(pinned) }),
    ...(isSourcePartial && { partial_source: true }),
    types,
    duration_ms: Math.round(systemClock.monotonic() - beganAt),
  };
}

/** `watchesReads`: see watched-result.ts. A workflow whose code cannot use such results is checked again without them. */
async function checkBatch(
  code: Code,
  batch: readonly ExportedWorkflow[],
  onChecked: (workflow: CheckedWorkflow) => void,
  signal: AbortSignal | undefined,
  watchesReads = true,
): Promise<void> {
  const again: ExportedWorkflow[] = [];
  const check = async (sandbox: Sandbox, record: ExportedWorkflow): Promise<void> => {
    const checked = await checkOne(code, sandbox, record, signal, watchesReads);
    if (checked === undefined) again.push(record);
    else if (!signal?.aborted) onChecked(checked);
  };
  await Sandbox.use(code, { concurrency: batch.length }, async (sandbox) => {
    await Promise.all(batch.map((record) => check(sandbox, record)));
  });
  signal?.throwIfAborted();
  if (again.length > 0) await checkBatch(code, again, onChecked, signal, false);
}

async function checkOne(
  code: Code,
  sandbox: Sandbox,
  record: ExportedWorkflow,
  signal: AbortSignal | undefined,
  watchesReads: boolean,
): Promise<CheckedWorkflow | undefined> {
  const { id, type } = record;
  const found = (kind: FindingKind, message: string) => ({
    id,
    type,
    findings: [{ kind, message }],
    gaps: [],
    starts: [],
  });
  if ('unreadable' in record) return found('unreadable', record.unreadable);
  const { version } = record;
  if (version !== undefined && !code.versions.get(type)!.includes(version))
    return found('version', `the code lacks version '${version}', so the workflow would wait for an agent that has it`);
  const trial = new CheckTrial(record, watchesReads);
  await sandbox.run(trial, 'history', signal);
  const checked = await trial.ended;
  if (watchesReads && trial.hasFailedToClone) return undefined;
  if (!record.redacted) return checked;
  const findings = checked.findings.map((each) => ({ ...each, message: `${each.message} (${REDACTED})` }));
  return { ...checked, findings };
}
