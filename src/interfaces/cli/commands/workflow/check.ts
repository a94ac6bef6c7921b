// `muster workflow check FILE`: reports whether the file's code can continue the unfinished workflows.
import { redactPayload } from '../../../../base/telemetry/redact.js';
import { count } from '../../../../base/wording.js';
import { checkText, workflowText } from '../../../../integrations/changes/check-text.js';
import type { CheckedWorkflow } from '../../../../integrations/changes/contract.js';
import { numberText } from '../../../../integrations/changes/lines.js';
import type { Output } from '../../output/output.js';
import { progressOf } from '../../output/progress.js';
import type { Args, Options } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { findFile } from '../agent/find-file.js';
import { runJob } from './run-job.js';

export async function workflowCheck(output: Output, [file = '']: Args, options: Options): Promise<number> {
  const isListing = options.list === true;
  const show = progressOf(output);
  let [checked, unsafe] = [0, 0];
  const onWorkflow = (workflow: CheckedWorkflow): void => {
    checked += 1;
    if (workflow.findings.length > 0) unsafe += 1;
    if (isListing && workflow.findings.length + workflow.gaps.length > 0)
      output.item(redactPayload(workflow), () => workflowText(workflow));
    show(() => `Checked ${count(checked, 'workflow')}, ${numberText(unsafe)} with a finding`);
  };
  const path = findFile(file);
  const report = path.endsWith('.py')
    ? await (await import('./python-check.js')).runPythonCheck(output, path, options, onWorkflow)
    : await runJob({ kind: 'check', file: path, options }, onWorkflow);
  const { code } = (options.complete ? report.complete : report.safe) ? EXITS.ok : EXITS.failed;
  process.exitCode = code;
  if (isListing) output.item(redactPayload(report), () => `${unsafe > 0 ? '\n' : ''}${checkText(report)}`);
  else output.redactedResult(report, checkText);
  return code;
}
