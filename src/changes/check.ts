// Checks code against the histories of unfinished workflows, and sums up what a deployment would do to them.
import type { Offer } from '../agent/capability.js';
import { InvalidInput } from '../base/errors/errors.js';
import { systemClock } from '../base/time/clock.js';
import {
  type ExportedWorkflow,
  type RecordQuery,
  type RecordSource,
  UNFINISHED,
} from '../features/workflows/record.js';
import { batchesOf } from './batches.js';
import { CheckTrial } from './check-trial.js';
import { codeOf, typesOf } from './code.js';
import type { CheckedWorkflow, CheckOptions, CheckReport, Finding, FindingGroup, FindingKind } from './contract.js';
import { type Code, Sandbox } from './sandbox.js';

/** Changed code leaves a workflow idle for a second or more, which is why a batch is large. */
const BATCH_SIZE = 500;
const MAX_GROUPS = 200;
const MAX_EXAMPLES = 5;

const REDACTED = 'the API has hidden secrets in this history, which may be the cause';

const NEXT: Readonly<Record<FindingKind, string>> = {
  behind: 'If the step was renamed, keep its old name. If it was added, put it under flow.patched().',
  unreached: 'Keep the step under its name, or remove it only where flow.patched() is true.',
  approval: 'Use the new question only where flow.patched() is true, unless approvers should decide again.',
  kind: 'Give the new step another name, under flow.patched().',
  prompt:
    "Make the new call only where flow.patched() is true, keep the recorded answers with changedPrompt: 'reuse', or give the code a new version.",
  version: "List the earlier code in the option 'previous', or keep an agent with it until these workflows have ended.",
  error: "Correct the code, or give it a new version and list the earlier code in the option 'previous'.",
  unreadable: 'Fix the cause, and check again.',
};

export interface CheckRecordsOptions extends CheckOptions {
  readonly query?: RecordQuery | undefined;
}

export const checkRecords = (
  offers: readonly Offer[],
  source: RecordSource,
  options?: CheckRecordsOptions,
): Promise<CheckReport> => checkCode(codeOf(offers), source, options);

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
  const records = source({ ...query, types, phases, subtasks: false });
  const missing = new Set(query.ids);
  for await (const batch of batchesOf(records, BATCH_SIZE)) {
    for (const { id } of batch) missing.delete(id);
    const check = async (sandbox: Sandbox, record: ExportedWorkflow): Promise<void> => {
      const checked = await checkOne(code, sandbox, record, signal);
      if (signal?.aborted) return;
      summary.add(checked);
      onWorkflow?.(checked);
    };
    await Sandbox.use(code, { concurrency: batch.length }, async (sandbox) => {
      await Promise.all(batch.map((record) => check(sandbox, record)));
    });
    signal?.throwIfAborted();
  }
  // A mistyped id must not pass as safe.
  for (const id of missing)
    throw InvalidInput(
      `The id '${id}'`,
      `no unfinished or dead workflow of this code has it. Run 'muster workflow show ${id}' to see its type and status`,
    );
  return { ...summary.report(), types, duration_ms: Math.round(systemClock.monotonic() - beganAt) };
}

async function checkOne(
  code: Code,
  sandbox: Sandbox,
  record: ExportedWorkflow,
  signal: AbortSignal | undefined,
): Promise<CheckedWorkflow> {
  const { id, type } = record;
  const found = (kind: FindingKind, message: string) => ({ id, type, findings: [{ kind, message }], starts: [] });
  if ('unreadable' in record) return found('unreadable', record.unreadable);
  const { version } = record;
  if (version !== undefined && !code.versions.get(type)!.includes(version))
    return found('version', `the code lacks version '${version}', so the workflow would wait for an agent that has it`);
  const trial = new CheckTrial(record);
  await sandbox.run(trial, 'history', signal);
  const checked = await trial.ended;
  if (!record.redacted) return checked;
  const findings = checked.findings.map((each) => ({ ...each, message: `${each.message} (${REDACTED})` }));
  return { ...checked, findings };
}

class Summary {
  #checked = 0;
  #unsafe = 0;
  #omitted = 0;
  readonly #groups = new Map<string, { -readonly [Name in keyof FindingGroup]: FindingGroup[Name] }>();

  add({ id, type, findings }: CheckedWorkflow): void {
    this.#checked += 1;
    if (findings.length > 0) this.#unsafe += 1;
    const counted = new Set<string>();
    for (const finding of findings) {
      const key = keyOf(type, finding);
      if (!this.#groups.has(key) && this.#groups.size < MAX_GROUPS) {
        const empty = { workflows: 0, examples: [], steps: [], occurrences: 0 };
        this.#groups.set(key, { ...finding, type, next: NEXT[finding.kind], ...empty });
      }
      const group = this.#groups.get(key);
      if (group === undefined) {
        this.#omitted += 1;
        continue;
      }
      group.occurrences += 1;
      group.steps = withExample(group.steps, finding.step);
      if (counted.has(key)) continue;
      counted.add(key);
      group.workflows += 1;
      group.examples = withExample(group.examples, id);
    }
  }

  report(): Omit<CheckReport, 'types' | 'duration_ms'> {
    return {
      safe: this.#unsafe === 0,
      checked: this.#checked,
      unsafe: this.#unsafe,
      findings: [...this.#groups.values()].sort((a, b) => b.workflows - a.workflows),
      omitted: this.#omitted,
    };
  }
}

/** The name of a step often has the number of a round, or an id. */
const keyOf = (type: string, { kind, step, message }: Finding): string =>
  JSON.stringify([type, kind, kind === 'version' ? message : (step ?? message).replace(/[\w-]*\d[\w-]*/g, '#')]);

const withExample = (examples: readonly string[], example: string | undefined): readonly string[] =>
  example === undefined || examples.length === MAX_EXAMPLES || examples.includes(example)
    ? examples
    : [...examples, example];
