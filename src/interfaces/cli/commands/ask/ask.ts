// `muster ask`: submits a request to the planner, has its plans approved, and prints the summary.

import type { Client } from '../../../../app/client/client.js';
import { catalogOf } from '../../../../app/planner/catalog.js';
import { PLAN_AND_RUN, planRequest, planResult } from '../../../../app/planner/contract.js';
import { amountsText, planText } from '../../../../app/planner/text.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { validate } from '../../../../base/validation/validate.js';
import { offers } from '../../../../core/registry/contract.js';
import { rootOptions } from '../../../../core/tasks/client.js';
import type { TaskOutcome } from '../../../../core/tasks/contract.js';
import { asInteger, readDuration } from '../../input/option-values.js';
import { readRootOptions } from '../../input/task-options.js';
import { type Output, painted } from '../../output/output.js';
import { type Action, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withStartingClient } from '../../runtime/starting.js';
import { withTimeout } from '../../runtime/wait-for-result.js';
import { type Approver, Follower } from './follower.js';

export const ask: Action = async (output, [request], options) => {
  const resumed = text(options, 'resume');
  const start = resumed === undefined ? submitting(request, options) : resuming(resumed, request, options);
  const timeoutMs = readDuration(text(options, 'waitTimeout') ?? '1h', '--wait-timeout');
  const isInteractive = process.stdin.isTTY === true && process.stderr.isTTY === true;
  const approver: Approver = options.yes === true ? 'flag' : isInteractive ? 'prompt' : 'others';
  return withStartingClient(options, async (client) => {
    const id = await start(client);
    output.note(`workflow ${id} (continues if you interrupt this command; 'muster workflow cancel ${id}' stops it)`);
    const outcome = await withTimeout(client, timeoutMs, new Follower(output, client, id, approver).follow());
    if (outcome !== 'timeout') return show(output, client, outcome);
    output.result({ workflow_id: id, timed_out: true }, () => id);
    output.note(
      `The request did not finish within --wait-timeout, and continues. Follow it with 'muster ask --resume ${id}'.`,
    );
    return EXITS.timeout.code;
  });
};

/** Resolves to the id of the workflow. */
type Start = (client: Client) => Promise<string>;

function submitting(request: string | undefined, options: Options): Start {
  const given = {
    request,
    capabilities: options.capability,
    max_replans: optional(options, 'maxReplans', asInteger),
    dry_run: options.dryRun,
  };
  const input = validate(planRequest, given, 'The request');
  const root = rootOptions(readRootOptions(options));
  return async (client) => {
    await checkFleet(client, input.capabilities);
    return (await client.submit(PLAN_AND_RUN, input, root)).id;
  };
}

function resuming(id: string, request: string | undefined, options: Options): Start {
  const { capability, maxReplans, dryRun } = options;
  const fixed = [request, capability, maxReplans, dryRun, options.tenant, ...Object.values(readRootOptions(options))];
  if (fixed.some((value) => value !== undefined))
    throw InvalidInput('--resume', 'the request cannot be changed. Only --yes and --wait-timeout apply');
  return async (client) => {
    if ((await client.task(id))?.capability === PLAN_AND_RUN) return id;
    throw InvalidInput('--resume', `'${id}' is not a request of muster ask. 'muster workflow list' shows their ids`);
  };
}

/** Without these checks, the request would wait for an agent indefinitely, or become a dead letter. */
async function checkFleet(client: Client, requested: readonly string[] | undefined): Promise<void> {
  const agents = (await client.instance.ports.agents.all()).filter(({ status }) => status !== 'offline');
  if (!agents.some((agent) => offers(agent, PLAN_AND_RUN)))
    throw new MusterError(
      'NO_AGENT_AVAILABLE',
      { status: 503, retryable: true },
      'No online agent offers the planner, so nothing was submitted. The orchestrator offers it only if it has a language model. ' +
        "Next: set MUSTER_LLM_URL, MUSTER_LLM_MODEL and any MUSTER_LLM_KEY, and run 'muster up --agents', or add planner() to your own agent.",
    );
  catalogOf(agents, { requested });
}

async function show(output: Output, client: Client, outcome: TaskOutcome): Promise<number> {
  const { id, status, error, reason } = outcome;
  const { total: cost } = await client.costs({ root: id });
  const spent = Object.keys(cost).length === 0 ? [] : [`Cost: ${amountsText(cost)}`];
  if (status !== 'completed') {
    const summary = error?.message ?? reason;
    output.result({ workflow_id: id, status, summary, error, cost }, () => [
      `${painted(status)}: ${summary}`,
      ...spent,
    ]);
    return EXITS.failed.code;
  }
  const result = planResult.parse(outcome.output);
  output.result({ workflow_id: id, ...result, cost }, () =>
    result.status === 'planned'
      ? planText(result.plans[0]!)
      : [`${painted(result.status.replace('_', ' '))}: ${result.summary}`, ...spent],
  );
  return result.status === 'completed' || result.status === 'planned' ? EXITS.ok.code : EXITS.failed.code;
}
