// `muster submit`: submits a task. With --wait it waits for the result and prints it, and with --stream its output.

import type { Client } from '../../../../app/client/client.js';
import { storeReader } from '../../../../app/stores.js';
import { type RetryPolicy, retryPolicy } from '../../../../base/async/retry.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { limitKeyWithWeight } from '../../../../base/names.js';
import { validate } from '../../../../base/validation/validate.js';
import { lockName } from '../../../../core/policies/locks/contract.js';
import { rootOptions, type SubmitOptions } from '../../../../core/tasks/client.js';
import { isFinal, orderKey, risk as riskSchema, type TaskOutcome } from '../../../../core/tasks/contract.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { explain } from '../../../../modules/views/why/read.js';
import {
  readCount,
  readDuration,
  readFutureTime,
  readInputOnce,
  readName,
  readPriority,
  readTaskId,
  readTenant,
} from '../../input/option-values.js';
import { readRequires, readRootOptions, readUnique } from '../../input/task-options.js';
import { warnIfNoAgent } from '../../output/no-agent-warning.js';
import { type Output, painted } from '../../output/output.js';
import { StreamPrinter } from '../../output/stream-printer.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withStartingClient } from '../../runtime/starting.js';
import { repeatEvery, withTimeout } from '../../runtime/wait-for-result.js';

const PROGRESS_MS = 1000;

export async function submit(output: Output, [word, given]: Args, options: Options): Promise<number> {
  // Validate before connecting, so that invalid options fail immediately.
  const capability = readName(word ?? '', 'The capability');
  const how = readOptions(options);
  const timeoutMs = readDuration(text(options, 'waitTimeout') ?? '5m', '--wait-timeout');
  const input = readInputOnce(given, text(options, 'input'));
  const run = async (client: Client): Promise<number> => {
    const { id, deduplicated } = await client.submit(capability, input, how);
    const replaced = options.debounce === undefined ? '' : ' Its input was replaced.';
    if (deduplicated) output.note(`No new task was stored, since task ${id} has this unique key.${replaced}`);
    if (!deduplicated) await warnIfNoAgent(output, client, [capability]);
    if (options.wait !== true && options.stream !== true) {
      output.result(deduplicated ? { id, deduplicated } : { id }, () => id);
      return EXITS.ok.code;
    }
    if (!deduplicated) output.note(`submitted ${id}`);
    const stores = storeReader(client.instance);
    const printer = options.stream === true ? new StreamPrinter(output, client.instance.ports.clock, id) : undefined;
    const stop = repeatEvery(client, PROGRESS_MS, async () => {
      // A progress line would overwrite a line of streamed text.
      if (printer?.hasPrinted) return;
      const { sentence } = await explain(stores, id);
      if (!printer?.hasPrinted) output.progress(sentence);
    });
    const timedOut = new AbortController();
    const ended = async (): Promise<TaskOutcome> => {
      if (printer) for await (const entry of client.stream(id, { signal: timedOut.signal })) printer.print(entry);
      return client.outcome(id);
    };
    const outcome = await withTimeout(client, timeoutMs, ended()).finally(() => {
      stop();
      timedOut.abort();
      printer?.finish();
    });
    if (outcome === 'timeout') {
      const status = (await stores.tasks.find(id))?.status ?? 'unknown';
      if (status === 'unknown' || !isFinal(status)) {
        print(output, printer, { id, status, timed_out: true }, `${id} is ${painted(stateName(status))}`);
        const { sentence } = await explain(stores, id);
        output.note(
          `The task did not finish within --wait-timeout, and continues. ${sentence} Check again with 'muster task why ${id}'.`,
        );
        return EXITS.timeout.code;
      }
      return show(output, printer, await client.outcome(id));
    }
    return show(output, printer, outcome);
  };
  return withStartingClient(options, run, { onlySubmits: true });
}

function show(output: Output, printer: StreamPrinter | undefined, outcome: TaskOutcome): number {
  const { status, reason, error } = outcome;
  if (status !== 'completed') {
    const why = error === undefined ? (reason ?? '') : `${reason}: ${error.message}`;
    print(output, printer, outcome, `${painted(stateName(status))} ${why}`);
    return EXITS.failed.code;
  }
  if (!printer?.hasPrinted) print(output, printer, outcome, JSON.stringify(outcome.output ?? null, undefined, 2));
  return EXITS.ok.code;
}

/** After the entries of a stream, a JSON document takes one line like them. */
function print(output: Output, printer: StreamPrinter | undefined, document: unknown, text: string): void {
  if (printer === undefined) output.result(document, () => text);
  else output.item(document, () => text);
}

function readOptions(options: Options): SubmitOptions {
  const after = ((options.after as string[] | undefined) ?? []).map(readTaskId);
  const [priority, key, idempotencyKey] = ['priority', 'key', 'idempotencyKey'].map((name) => text(options, name));
  const [timeout, deadline, delay, agent] = ['timeout', 'deadline', 'delay', 'agent'].map((name) =>
    text(options, name),
  );
  if (key !== undefined && after.length === 0) {
    throw InvalidInput('--key', 'it is the name of a task within a run; use it with --after, or submit a run file');
  }
  if (idempotencyKey !== undefined && after.length > 0) {
    throw InvalidInput(
      '--idempotency-key',
      'it cannot be used with --after; use --key instead, which a run accepts only once',
    );
  }
  const unique = readUnique(options);
  const limits = [options.limit ?? []].flat().map((limit) => validate(limitKeyWithWeight, limit, '--limit'));
  const tenant = readTenant(text(options, 'tenant'));
  const risk = text(options, 'risk');
  const locks = [options.lock ?? []].flat().map((lock) => validate(lockName, lock, '--lock'));
  if (unique !== undefined && after.length > 0)
    throw InvalidInput('--unique', 'it cannot be used with --after; use --key instead, which a run accepts only once');
  return {
    unique,
    ...(limits.length === 0 ? {} : { limits }),
    ...(locks.length === 0 ? {} : { locks }),
    tenant,
    ...rootOptions(readRootOptions(options)),
    parent: text(options, 'parent'),
    step: text(options, 'step'),
    ...(options.detached === true ? { detached: true } : {}),
    orderKey: optional(options, 'orderKey', (value, flag) => validate(orderKey, value, flag)),
    ...(priority === undefined ? {} : { priority: readPriority(priority) }),
    ...(after.length === 0 ? {} : { after }),
    ...(key === undefined ? {} : { key: readName(key, '--key') }),
    idempotencyKey,
    ...(timeout === undefined ? {} : { timeoutMs: readDuration(timeout, '--timeout') }),
    ...(deadline === undefined ? {} : deadlineOf(deadline)),
    expirationMs: optional(options, 'expiration', readDuration),
    ...(delay === undefined ? {} : { delayMs: readDuration(delay, '--delay') }),
    ...(agent === undefined ? {} : { assignedTo: readName(agent, '--agent') }),
    ...readRequires(options),
    ...retryOf(options),
    ...(options.leastConnections === true ? { route: 'least-connections' as const } : {}),
    ...(options.approval === true ? { requiresApproval: true } : {}),
    ...(risk === undefined ? {} : { risk: validate(riskSchema, Number(risk), '--risk') }),
  };
}

function deadlineOf(given: string): Pick<SubmitOptions, 'deadlineAt' | 'deadlineMs'> {
  const deadline = readFutureTime(given, '--deadline');
  return deadline instanceof Date ? { deadlineAt: deadline } : { deadlineMs: deadline };
}

/** Only the options that were given. The capability's policy supplies the rest. */
function retryOf(options: Options): Pick<SubmitOptions, 'retry'> {
  const given: [keyof RetryPolicy, unknown][] = [
    ['max_attempts', optional(options, 'maxAttempts', (value) => readCount(value, '--max-attempts', 100))],
    ['base_ms', optional(options, 'retryBase', (value) => Math.round(readDuration(value, '--retry-base')))],
    ['factor', optional(options, 'retryFactor', Number)],
    ['cap_ms', optional(options, 'retryCap', (value) => Math.round(readDuration(value, '--retry-cap')))],
    ['retry_on', options.retryOn],
    ['never_retry', options.neverRetry],
    ['max_rate_limited', optional(options, 'maxRateLimited', Number)],
    ['pause_limit', options.pauseLimit],
  ];
  const set = given.filter(([, value]) => value !== undefined);
  if (set.length === 0) return {};
  return { retry: validate(retryPolicy, Object.fromEntries(set), 'The retry policy') };
}
