/**
 * `muster demo`: starts a fleet whose agents deploy a change in a git repository, and prints a summary. Results are
 * kept in `.muster/demo`. Servers, logs and workspaces are temporary.
 */

import { randomBytes } from 'node:crypto';
import { cpSync, existsSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from '../../../../app/client/client.js';
import { connect } from '../../../../app/client/connect.js';
import { loadConfig } from '../../../../base/process/config.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { isFinal, type Task } from '../../../../core/tasks/contract.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { ReferenceFailure } from '../../../../integrations/repositories/errors.js';
import { renderWaterfall, waterfall } from '../../../../modules/views/tasks/rules/waterfall.js';
import { type Fleet, startFleet } from '../../fleet/fleet.js';
import { claimFolder, type FolderClaim, newDemoFolder } from '../../fleet/muster-folder.js';
import { oneLine } from '../../output/error-lines.js';
import { columns, type Output, paint, paintErr } from '../../output/output.js';
import { type Action, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { exitOnInterrupt, type Interruption, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { sampleAgentIds, samples } from '../../samples/load.js';
import { addressesFromEnvironment, addressLines } from '../up/up.js';
import { type ChosenRepository, createDemoRepository, openUserRepository } from './repository.js';

const MAX_FILES = 14;
const POLL_MS = 120;
const ONCE_NOTE = [
  '',
  'Everything has stopped, including the site. The files are kept. Omit --once to keep the demo running and try other commands.',
];

export const demo: Action = async (output, _words, options) => {
  const interruption = listenForInterrupt();
  const user = await readChoice(options, output, interruption.signal);
  if (user === 'wrong') return EXITS.usage.code;
  const claim = claimFolder(process.cwd(), 'muster demo');
  try {
    const folder = newDemoFolder(claim.path, new Date());
    const choice = user ?? (await createDemoRepository(join(folder, 'repository'), interruption.signal));
    return await runDemo({ choice, folder, claim, output, options, interruption });
  } finally {
    claim.release();
  }
};

/** The user's repository, undefined if none was given, or 'wrong' after printing an error about invalid options. */
async function readChoice(
  options: Options,
  output: Output,
  signal: AbortSignal,
): Promise<ChosenRepository | 'wrong' | undefined> {
  const wrong = (message: string): 'wrong' => {
    output.error(message, { code: 'USAGE', message });
    return 'wrong';
  };
  const [repo, base, head, tests] = ['repo', 'base', 'head', 'tests'].map((name) => text(options, name));
  if (tests !== undefined && !/^(node|npm)(\s|$)/.test(tests))
    return wrong('--tests must be a command that begins with node or npm. Nothing was started. Next: correct it.');
  if (repo === undefined) {
    if (base === undefined && head === undefined) return undefined;
    return wrong('--base and --head require a repository. Nothing was started. Next: add --repo PATH.');
  }
  try {
    return await openUserRepository({ repo, base, head }, signal);
  } catch (error) {
    if (!(error instanceof ReferenceFailure)) throw error;
    output.error(error.message, error.toJSON());
    return 'wrong';
  }
}

interface DemoContext {
  readonly choice: ChosenRepository;
  readonly folder: string;
  readonly claim: FolderClaim;
  readonly output: Output;
  readonly options: Options;
  readonly interruption: Interruption;
}

async function runDemo(context: DemoContext): Promise<number> {
  const { claim, output, interruption, options, folder } = context;
  output.note(paint.bold('Muster demo: six agents review, test and deploy a change.'));
  const config = loadConfig();
  const prefix = config.MUSTER_PREFIX;
  const temporary = join(tmpdir(), `muster-demo-${randomBytes(6).toString('hex')}`);
  const starting = startFleet({
    addresses: addressesFromEnvironment(),
    prefix,
    servicesDirectory: `${temporary}-services`,
    processesDirectory: `${temporary}-fleet`,
    keepData: false,
    agents: sampleAgentIds(),
    // The queues are deleted at the end, so there is no point in draining running tasks.
    drainMs: 0,
    log: (line) => output.note(line),
  });
  const fleet = await exitOnInterrupt(interruption, starting, claim.release);
  let client: Client | undefined;
  try {
    output.note(`Agents: ${sampleAgentIds().join(', ')}, each in its own process`);
    const settings = { ...fleet.addresses, MUSTER_PREFIX: prefix };
    claim.writeSettings({ ...settings, pid: process.pid, metrics: fleet.metricsUrl, api: fleet.apiUrl });
    client = await connect({ settings, name: 'demo' });
    const isDone = await deploy(context, client, fleet);
    if (!isDone) cpSync(fleet.logDirectory, join(folder, 'logs'), { recursive: true });
    await client.close();
    client = undefined;
    if (options.once !== true) await untilInterrupted(interruption);
    return isDone ? EXITS.ok.code : EXITS.failed.code;
  } catch (error) {
    if (interruption.isRequested) return interruption.exitCode;
    throw error;
  } finally {
    if (interruption.isRequested) output.note('Stopping.');
    claim.release();
    await client?.close();
    await fleet.stop();
    if (interruption.isRequested) output.note(`Stopped. The results are in ${folder}`);
  }
}

/** Starts the workflow, shows its steps, and prints the results. Resolves to whether it deployed the change. */
async function deploy(context: DemoContext, client: Client, fleet: Fleet): Promise<boolean> {
  const { choice, folder, output, options, interruption } = context;
  const outputs = join(folder, 'outputs');
  const tests = text(options, 'tests');
  const { repo, base, head } = choice;
  const input = { repo, base, head, outputDirectory: outputs, ...(tests && { tests: tests.split(/\s+/) }) };
  const { id } = await client.submit(samples().prDeploymentContract, { ...input, requireSite: false });
  output.note(`\nWorkflow ${id} on ${choice.title}`);
  if (choice.note !== undefined) output.note(choice.note);
  const { workflow, steps } = await followWorkflow(client, id, output, interruption.signal);
  const result = workflow.status === 'completed' ? samples().prDeploymentOutput.parse(workflow.result) : undefined;
  const isDone = result?.status === 'deployed';
  const files = filesBelow(outputs);
  const document = {
    run: id,
    status: isDone ? 'completed' : 'failed',
    result,
    repository: choice.repo,
    outputs,
    files,
    metrics: fleet.metricsUrl,
    api: fleet.apiUrl,
    tasks: Object.fromEntries(steps.map((task) => [task.key, resultOf(task)])),
  };
  const timed = await client.instance.ports.tasks.findTreeTasks(
    steps.map((step) => step.id),
    true,
  );
  const chart = { ...waterfall(steps, timed, Date.now(), workflow.submitted_at), run: id };
  output.result(document, () => [
    '',
    oneLine((isDone ? paint.green : paint.red)(result?.reason ?? workflow.error?.message ?? workflow.status)),
    '',
    ...summaryLines(steps),
    '',
    paint.bold(`Files, in ${outputs}`),
    ...files.slice(0, MAX_FILES).map((file) => `  ${file}`),
    ...(files.length > MAX_FILES ? [`  and ${files.length - MAX_FILES} more`] : []),
    '',
    ...renderWaterfall(chart, { width: Math.min(columns(), 110) }),
    ...(isDone ? [] : ['', `The agents' logs: ${join(folder, 'logs')}`, ...logLinesOf(steps, fleet)]),
    ...(options.once === true ? ONCE_NOTE : nextSteps(id, fleet)),
  ]);
  return isDone;
}

/** Prints each step as it finishes, and grants the approval. Resolves to the workflow's task and its steps' tasks. */
async function followWorkflow(
  client: Client,
  id: string,
  output: Output,
  signal: AbortSignal,
): Promise<{ readonly workflow: Task; readonly steps: readonly Task[] }> {
  const tasks: Task[] = [];
  for (let read = 0; ;) {
    // Read the workflow before its steps, so that no final step is missed.
    const workflow = (await client.task(id))!;
    for (const { number, kind, name = '', agent, task, error } of await client.workflows.steps(id, { after: read })) {
      read = number;
      if (kind !== 'task') continue;
      const found = task === undefined ? undefined : await client.task(task);
      if (found !== undefined) tasks.push({ ...found, key: name });
      const mark = error === undefined ? paintErr.green('✓') : paintErr.red('✗');
      output.note(`${mark} ${name.padEnd(15)} ${(agent ?? '').padEnd(15)} ${formatDuration(ranMs(found))}`);
    }
    if (isFinal(workflow.status)) return { workflow, steps: tasks };
    if ((await client.workflows.getState(id))?.status === 'paused') {
      const isApproved = await client.approve(id, { by: 'demo', note: 'approved automatically by the demo' });
      if (isApproved) output.note('  Approval required. The demo approved automatically.');
    }
    await delay(POLL_MS, undefined, { signal });
  }
}

const ranMs = ({ started_at: from, finished_at: to }: Partial<Task> = {}): number =>
  from === undefined || to === undefined ? 0 : Date.parse(to) - Date.parse(from);

function resultOf({ id, status, reason, result, error }: Task): object {
  return { id, status, reason, result, error: error && { code: error.code, message: error.message } };
}

/** The absolute paths of all files. A git repository counts as one file. */
function filesBelow(directory: string): string[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory, { withFileTypes: true })
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.name.endsWith('.git')) return [path];
      return entry.isDirectory() ? filesBelow(path) : [path];
    });
}

/** The last log lines of agents whose tasks died. Skips non-retryable errors, whose messages suffice. */
function logLinesOf(tasks: readonly Task[], fleet: Fleet): string[] {
  const dead = tasks.filter(
    (task) => task.status === 'dead' && task.agent !== undefined && task.reason !== 'not_retryable',
  );
  return dead.flatMap((task) => {
    const agent = sampleAgentIds().find((id) => task.agent!.startsWith(id));
    const lines = agent === undefined ? '' : fleet.lastLogLines(agent);
    return lines === '' ? [] : [`The last lines in the log of ${agent}:`, `  ${lines}`];
  });
}

function nextSteps(id: string, fleet: Fleet): string[] {
  return [
    '',
    'The fleet keeps running. Try this in another terminal, in this folder:',
    `  ${paint.bold(`npx muster workflow steps ${id}`)}   each step with its agent and result`,
    `  ${paint.bold(`npx muster workflow start pr-deployment --input '{"head":"change"}'`)}   a change that the review rejects`,
    `  ${paint.bold('npx muster workflow start self-healing')}   breaks a site, and repairs it`,
    ...(loadConfig().MUSTER_LLM_MODEL === undefined
      ? []
      : [`  ${paint.bold('npx muster ask "write the documentation of the demo repository"')}   the model plans it`]),
    `  ${paint.bold('npx muster open')}   the dashboard`,
    `  ${paint.bold('npx muster task list')}   ${paint.bold('npx muster agent list')}   ${paint.bold('npx muster events')}`,
    '',
    ...addressLines(fleet),
    '',
    'Ctrl-C stops everything.',
  ];
}

/** One or more lines per task; the first begins with the task's name. */
function summaryLines(tasks: readonly Task[]): string[] {
  return tasks.flatMap((task) => {
    const lines = task.status === 'completed' ? samples().describeResult(task, formatDuration) : [failureLine(task)];
    return lines.map((line, i) => `${paint.bold((i === 0 ? titleOf(task) : '').padEnd(9))} ${oneLine(line)}`);
  });
}

function titleOf({ key }: Task): string {
  return `${key.charAt(0).toUpperCase()}${key.slice(1)}`;
}

function failureLine(task: Task): string {
  return `${stateName(task.status)} (${task.reason ?? 'no reason given'})${task.error === undefined ? '' : `: ${task.error.message}`}`;
}
