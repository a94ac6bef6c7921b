// Entry point of the child process of run-job.ts. It loads the user's files, runs one job, and exits.

import { inspect } from 'node:util';
import { startTrialAgent } from '../../../../app/agent/agent.js';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { redactText } from '../../../../base/telemetry/redact.js';
import { WORKFLOW_TAG } from '../../../../core/queue/task/rules/of-workflow.js';
import type { Offer } from '../../../../core/worker/capability.js';
import type { RecordSource } from '../../../../core/workflows/histories/record.js';
import { checkRecords } from '../../../../integrations/changes/check.js';
import type { CheckReport, RehearsalReport, Score } from '../../../../integrations/changes/contract.js';
import { rehearseRecords } from '../../../../integrations/changes/rehearse.js';
import type { Code } from '../../../../integrations/changes/sandbox.js';
import { type TriedTask, tryTask } from '../../../../integrations/changes/try-task.js';
import { printable, write } from '../../output/output.js';
import type { Options } from '../../program/command.js';
import { agentsOf, loadModule } from '../agent/agent-file.js';
import { fileNotRun } from '../agent/find-file.js';
import { type CheckJob, type Job, type JobMessage, MESSAGES_FD, type RehearseJob, type TryJob } from './job.js';
import { openRecords, recordQueryOf, releaseOf } from './records.js';

const send = (message: JobMessage): void => write(MESSAGES_FD, `${JSON.stringify(message)}\n`);

async function check({ file, options }: CheckJob): Promise<CheckReport> {
  const query = recordQueryOf(options);
  const offers = await loadWorkflows(file);
  return withRecords(options, (source) =>
    checkRecords(startTrialAgent, offers, source, {
      query,
      release: releaseOf(options),
      onWorkflow: (progress) => send({ kind: 'progress', progress }),
    }),
  );
}

async function rehearse(job: RehearseJob): Promise<RehearsalReport> {
  const { file, options, budget, ignore, concurrency, last } = job;
  const query = { ...recordQueryOf(options), last };
  const offers = await loadWorkflows(file);
  const baseline = job.baseline === undefined ? undefined : await loadWorkflows(job.baseline);
  const score = job.score === undefined ? undefined : await loadScore(job.score);
  const onCase = (_: unknown, progress: RehearsalReport['spent']): void => send({ kind: 'progress', progress });
  return withRecords(options, (source) =>
    rehearseRecords(startTrialAgent, offers, source, { query, budget, baseline, score, ignore, concurrency, onCase }),
  );
}

async function attempt(job: TryJob): Promise<TriedTask> {
  // Several agents of the file may offer one capability.
  const offers = new Map((await loadOffers(job.file)).map((offer) => [offer.name, offer]));
  send({ kind: 'loading' });
  const start: Code['start'] = ({ client }, concurrency) => startTrialAgent(client, [...offers.values()], concurrency);
  return tryTask({ versions: new Map(), handlers: [...offers.keys()], start }, job.copy, job);
}

async function loadOffers(file: string): Promise<Offer[]> {
  send({ kind: 'loading', file });
  return (await agentsOf(file, undefined)).flatMap((agent) => agent.offers);
}

async function loadWorkflows(file: string): Promise<Offer[]> {
  const offers = await loadOffers(file);
  if (offers.some(({ record }) => record.tags.includes(WORKFLOW_TAG))) return offers;
  throw fileNotRun(file, 'it exports no workflow', 'specify the file whose agent offers a workflow() or a chat()');
}

async function loadScore(file: string): Promise<Score> {
  send({ kind: 'loading', file });
  const loaded = await loadModule(file);
  const commonJs = loaded.default as Record<string, unknown> | undefined;
  const score = [loaded.score, loaded.default, commonJs?.score, commonJs?.default].find(
    (exported) => typeof exported === 'function',
  );
  if (score !== undefined) return score as Score;
  throw fileNotRun(file, 'it exports no scoring function', "export one as the default, or under the name 'score'");
}

/** Call it after loading, because a file may set the addresses of the servers, for example with dotenv. */
async function withRecords<T>(options: Options, work: (source: RecordSource) => Promise<T>): Promise<T> {
  send({ kind: 'loading' });
  const records = await openRecords(options);
  try {
    write(2, `Reading workflows from ${printable(records.description)}\n`);
    return await work(records.source);
  } finally {
    await records.close();
  }
}

function failed(error: unknown): JobMessage {
  if (error instanceof MusterError) {
    const { code, message, status, retryable, details } = error;
    return { kind: 'failed', error: { code, message, status, retryable, details } };
  }
  const { code, message, stack } = errorRecord(error);
  if (stack !== undefined) write(2, `${printable(stack)}\n`);
  return { kind: 'failed', error: { code, message, status: 500, retryable: false, details: {} } };
}

async function run(job: Job): Promise<void> {
  const running = job.kind === 'check' ? check(job) : job.kind === 'try' ? attempt(job) : rehearse(job);
  const last = await running.then((report): JobMessage => ({ kind: 'report', report }), failed);
  await Promise.all([process.stdout, process.stderr].map((stream) => new Promise((done) => stream.write('', done))));
  // Node reports an unhandled rejection only between macrotasks.
  await new Promise(setImmediate);
  send(last);
  process.exit(0);
}

// Registered before the user's code can add a listener that would let the process continue.
process.on('unhandledRejection', (reason) => {
  write(2, `Unhandled rejection: ${printable(redactText(inspect(reason)))}\n`);
  process.exit(1);
});
// A rehearsal must not continue to spend after the command has been killed.
process.on('disconnect', () => process.exit(1));
process.once('message', (job: Job) => void run(job));
