// `muster workflow start|list|show|steps|send|cancel|restore|fork`.

import type { Client } from '../../../../app/client/client.js';
import { redactPayload } from '../../../../base/telemetry/redact.js';
import { blobText } from '../../../../core/data/values/rules.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import type { WorkflowState, WorkflowStep } from '../../../../core/workflows/histories/contract.js';
import { FORK_LABEL } from '../../../../core/workflows/histories/fork-label.js';
import { FIRST_VERSION, startable } from '../../../../core/workflows/histories/rules.js';
import { currentStep, readableName } from '../../../../integrations/ai/history/model-steps.js';
import { readPaths } from '../../../../modules/views/tree/paths.js';
import { durationSince } from '../../../../modules/views/why/rules/snapshot.js';
import { checked, perform } from '../../../operations/operation.js';
import {
  cancelWorkflow,
  forkWorkflow,
  listWorkflowSteps,
  listWorkflows,
  restoreWorkflow,
  sendWorkflowEvent,
  showWorkflow,
  startWorkflow,
} from '../../../operations/workflows.js';
import { asInteger, readDuration, readInputOnce, readName, readPriority } from '../../input/option-values.js';
import { readRootOptions } from '../../input/task-options.js';
import { reportCancelled } from '../../output/cancelled.js';
import { warnIfNoAgent } from '../../output/no-agent-warning.js';
import { namedTable, type Output, paint, painted, pairs } from '../../output/output.js';
import { type Args, type Command, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { NO_FIELD, readGiven } from '../../program/operation-input.js';
import { performs } from '../../program/performs.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient, withStores } from '../../runtime/connections.js';
import { collectPages, noteMore } from '../../runtime/pages.js';
import { withStartingClient } from '../../runtime/starting.js';
import { repeatEvery, withTimeout } from '../../runtime/wait-for-result.js';
import { stepLines } from './step-lines.js';

const PROGRESS_MS = 500;
/** How many of the latest steps `muster workflow show` prints. */
const MAX_SHOWN = 20;

export async function workflowStart(output: Output, [word, given]: Args, options: Options): Promise<number> {
  const type = readName(word ?? '', 'The workflow');
  const input = readInputOnce(given, text(options, 'input'));
  const priority = text(options, 'priority');
  const idempotencyKey = text(options, 'idempotencyKey');
  const root = readRootOptions(options);
  const timeoutMs = readDuration(text(options, 'waitTimeout') ?? '1h', '--wait-timeout');
  return withStartingClient(options, async (client) => {
    const caller = cliCaller(client, idempotencyKey || undefined);
    const started = await perform(startWorkflow, caller, {
      type,
      tenant: client.callerContext.tenant,
      input: input as never,
      ...root,
      ...(priority === undefined ? {} : { priority: readPriority(priority) }),
    });
    await warnIfNoAgent(output, client, [type]);
    if (options.wait === true) return follow(output, client, started.workflow_id, timeoutMs);
    output.result(started, () => started.workflow_id);
    return EXITS.ok.code;
  });
}

export const workflowCancel = performs(cancelWorkflow, ({ output, answer }) => reportCancelled(output, answer, true));

/** Waits for the result of a workflow, showing its progress. */
export async function follow(output: Output, client: Client, id: string, timeoutMs: number): Promise<number> {
  output.note(`workflow ${id}`);
  const stop = repeatEvery(client, PROGRESS_MS, async () => {
    const state = await client.workflows.getState(id);
    const waits = state?.status === 'paused' ? ` (${state.phase}: 'muster task why ${id}' shows why)` : '';
    output.progress(state === undefined ? 'not started yet' : `now: ${currentStep(state) ?? 'starting'}${waits}`);
  });
  const outcome = await withTimeout(client, timeoutMs, client.outcome(id));
  stop();
  if (outcome === 'timeout') {
    output.result({ workflow_id: id, timed_out: true }, () => id);
    output.note(
      `The workflow did not finish within --wait-timeout, and continues. 'muster workflow show ${id}' shows its progress.`,
    );
    return EXITS.timeout.code;
  }
  output.result(outcome, () =>
    outcome.status === 'completed'
      ? JSON.stringify(outcome.output ?? null, undefined, 2)
      : `${painted(stateName(outcome.status))} ${outcome.error?.message ?? outcome.reason}`,
  );
  return outcome.status === 'completed' ? EXITS.ok.code : EXITS.failed.code;
}

export async function workflowList(output: Output, _: Args, __: Options, command: Command): Promise<void> {
  const given = readGiven(command, listWorkflows);
  return withStores(async (stores) => {
    const page = await collectPages(given.limit, ({ limit, cursor = given.cursor }) =>
      listWorkflows.run(stores, { ...given, limit, cursor }),
    );
    const nowMs = await stores.now();
    const { type, status, tenant, version, release } = given;
    const isEmpty = page.items.length === 0;
    const isFiltered = (type ?? status ?? tenant ?? version ?? release) !== undefined;
    const agents = isEmpty && !isFiltered ? await stores.agents.all() : [];
    const which = `${status === undefined ? '' : `${status} `}workflows${type === undefined ? '' : ` of type '${type}'`}${version === undefined ? '' : ` with version '${version}'`}${release === undefined ? '' : ` on release '${release}'`}`;
    const none = isFiltered
      ? [`No ${which}${tenant === undefined ? '' : ` for tenant '${tenant}'`}. 'muster workflow list' shows all types.`]
      : startable(agents);
    const paths = await readPaths(stores.tasks, output.json ? [] : page.items.map(({ workflow_id: id }) => id));
    // Most fleets have neither.
    const hasVersions = page.items.some(({ code_version = FIRST_VERSION }) => code_version !== FIRST_VERSION);
    const hasReleases = page.items.some((item) => item.release !== undefined);
    const codeCells = (ofVersion = '', ofRelease = ''): string[] => [
      ...(hasVersions ? [ofVersion] : []),
      ...(hasReleases ? [ofRelease] : []),
    ];
    output.redactedResult(page, ({ items }) =>
      isEmpty
        ? [...none]
        : namedTable(
            ['workflow', 'type', ...codeCells('version', 'release'), 'status', 'started', 'latest step'],
            items.map(({ workflow_id: id, type, status, phase = status, started_at, ...state }) => [
              id,
              type,
              ...codeCells(state.code_version, state.release),
              painted(phase),
              `${durationSince(started_at, nowMs)} ago`,
              currentStep(state) ?? '',
            ]),
            items.map(({ workflow_id: id }) => paths.get(id)),
          ),
    );
    noteMore(output, page.next);
  });
}

export async function workflowShow(output: Output, [word]: Args): Promise<void> {
  const { workflow_id: id } = checked(showWorkflow, { workflow_id: word }, 'The workflow');
  return withStores(async (stores) => {
    // The text does not load a result from the blob store, where it may be large or lost. Lists do not load it.
    const [listed] = output.json ? [] : (await listWorkflows.run(stores, { id, limit: 1 })).items;
    const state = listed ?? (await showWorkflow.run(stores, { workflow_id: id }));
    // A step takes up to three history entries.
    const query = { workflow_id: id, after: Math.max(0, state.steps - 3 * MAX_SHOWN), limit: 3 * MAX_SHOWN };
    const { items } = await listWorkflowSteps.run(stores, { ...query, interrupted: 'all' });
    const nowMs = await stores.now();
    const steps = redactPayload(items.slice(-MAX_SHOWN)) as WorkflowStep[];
    const path = (await readPaths(stores.tasks, [id])).get(id);
    const forks = await stores.tasks.runs({ labels: { [FORK_LABEL]: id }, roots: true, limit: 1 });
    const task = state.status === 'completed' && !output.json ? await stores.tasks.find(id) : undefined;
    const result = task?.result_blob
      ? `${blobText(task.result_blob)}; --json prints it`
      : JSON.stringify(redactPayload(task?.result));
    output.redactedResult(state, (shown) => [
      ...factsOf(shown, { path, result, hasForks: forks.runs.length > 0 }, nowMs),
      '',
      ...stepLines({ workflow: shown, steps, isLastPage: true }),
    ]);
  });
}

export async function workflowSteps(output: Output, _: Args, options: Options, command: Command): Promise<void> {
  const given = readGiven(command, listWorkflowSteps, { all: NO_FIELD });
  return withStores(async (stores) => {
    const page = await listWorkflowSteps.run(stores, { ...given, interrupted: output.json ? 'last' : 'all' });
    const { workflow_id: id } = given;
    const [listed] = output.json ? [] : (await listWorkflows.run(stores, { id, limit: 1 })).items;
    output.redactedResult(page, ({ items, next }) =>
      stepLines({
        workflow: listed ?? { workflow_id: id, doing: [] },
        steps: items,
        isLastPage: next === undefined,
        showsBookkeeping: options.all === true,
      }),
    );
    noteMore(output, page.next);
  });
}

export async function workflowSend(output: Output, [id, event, argument]: Args, options: Options): Promise<number> {
  const option = text(options, 'data');
  const hasData = argument !== undefined || option !== undefined;
  const body = { event, ...(hasData ? { data: readInputOnce(argument, option, '--data') } : {}) };
  const given = checked(sendWorkflowEvent, { workflow_id: id, ...body }, 'The event');
  return withClient(async (client) => {
    const answer = await perform(sendWorkflowEvent, cliCaller(client), given);
    output.result(answer, () =>
      answer.sent
        ? `Sent the event '${event}' to the workflow.`
        : `The workflow has already received the event '${event}'. Nothing was changed.`,
    );
    return answer.sent ? EXITS.ok.code : EXITS.conflict.code;
  });
}

export const workflowRestore = performs(restoreWorkflow, ({ output, answer, given: { workflow_id: id, step } }) =>
  output.redactedResult(answer, () =>
    step === 0
      ? `Workflow ${id} restarts from the beginning.`
      : `Workflow ${id} was restored to its state after '${step}'. Later steps run again; their effects were not undone.`,
  ),
);

export async function workflowFork(output: Output, [id, step = '']: Args, options: Options): Promise<number> {
  const body = { step: asInteger(step), version: text(options, 'version'), ...readRootOptions(options) };
  const given = checked(forkWorkflow, { workflow_id: id, ...body }, 'The fork');
  const idempotencyKey = text(options, 'idempotencyKey');
  const timeoutMs = readDuration(text(options, 'waitTimeout') ?? '1h', '--wait-timeout');
  return withClient(async (client) => {
    const caller = cliCaller(client, idempotencyKey || undefined);
    const started = await perform(forkWorkflow, caller, given);
    const task = await client.task(started.workflow_id);
    await warnIfNoAgent(output, client, task === undefined ? [] : [task.capability]);
    if (options.wait === true) return follow(output, client, started.workflow_id, timeoutMs);
    output.result(started, () => started.workflow_id);
    return EXITS.ok.code;
  });
}

function originText({ workflow_id: id, number, step }: NonNullable<WorkflowState['forked_from']>): string {
  const point = step === undefined ? `entry ${number}` : `'${readableName(step)}'`;
  return `${id}, ${number === 0 ? 'at the beginning' : `after ${point}`} (muster workflow show ${id})`;
}

interface Extras {
  readonly path: string | undefined;
  readonly result: string | undefined;
  readonly hasForks: boolean;
}

function factsOf(found: WorkflowState, { path, result, hasForks }: Extras, nowMs: number): string[] {
  const { workflow_id: id, type, status, state, agents, started_at, completed_at, error } = found;
  const isOver = status === 'completed' || status === 'failed';
  return pairs([
    ['workflow', `${paint.bold(id)} (${type})`],
    ['name', path],
    ['status', painted(found.phase ?? status)],
    ['version', found.code_version],
    ['forked from', found.forked_from && originText(found.forked_from)],
    [isOver ? 'last step' : 'now', currentStep(found)],
    ['started', `${durationSince(started_at, nowMs)} ago`],
    ['ended', completed_at && `${durationSince(completed_at, nowMs)} ago`],
    ['agents', agents.length === 0 ? undefined : agents.join(', ')],
    ['state', Object.keys(state).length === 0 ? undefined : JSON.stringify(state)],
    ['output', result],
    ['error', error?.message],
    ['tasks', `muster task tree ${id}`],
    ['forks', hasForks ? `muster search label:${FORK_LABEL}=${id}` : undefined],
    ['more', isOver ? undefined : `muster task why ${id}`],
  ]);
}
