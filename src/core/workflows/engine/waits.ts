// Builds the waiting steps from the arguments of `flow` and `context`, and checks these arguments.

import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { agentOf } from '../../../base/instances.js';
import { dateRestorer } from '../../../base/json/dates.js';
import { digestOf } from '../../../base/json/digest.js';
import { publishedSchema } from '../../../base/json/published-schema.js';
import { compileSchema } from '../../../base/json/schema.js';
import { tryParse } from '../../../base/json/text.js';
import { show } from '../../../base/names.js';
import { redactPayload, redactText } from '../../../base/telemetry/redact.js';
import { type Duration, type PointInTime, plainTime, plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { requireZod } from '../../../base/validation/require-zod.js';
import { validate } from '../../../base/validation/validate.js';
import type { CapabilityContract } from '../../tasks/capability-contract.js';
import { risk as riskSchema, type TaskOutcome } from '../../tasks/contract.js';
import { MAX_QUESTION } from '../../tasks/rules/approvals.js';
import { stepReader } from '../../worker/readings/read.js';
import type { StepEntry } from '../histories/history.js';
import { failedWith } from './failures.js';
import type { ApprovalStep, SleepStep, StepEnd } from './step.js';
import type { ApprovalStepOptions, Decision, DecisionOptions } from './step-options.js';
import { decodeValue } from './values.js';

/** The maximum number of concurrent tasks in one fan-out. */
export const MAX_SUBTASKS = 1000;
const MAX_WAIT_MS = 366 * 86_400_000;
/** The length of Asked.question. */
const SHORT_QUESTION = 1000;

export type Named = { readonly name: string; readonly options?: CapabilityContract<unknown, unknown>['options'] };

export function namedBy(capability: string | Named): Named {
  if (typeof capability === 'string') return { name: capability };
  if (typeof capability?.name === 'string') return capability;
  throw InvalidInput('The capability of a step', 'it must be a name or the return value of capability()');
}

export function checkExpiry(what: string, ms: number | undefined): void {
  if (ms !== undefined && !(typeof ms === 'number' && ms > 0 && ms <= MAX_WAIT_MS))
    throw InvalidInput(what, `${show(ms)} is not a number of ms above 0, at most 366 days`);
}

/** Returns the number of ms until `time`. `now`: Unix time in ms. */
export function checkSleep(given: Duration | PointInTime, now: number): number {
  const time = plainTime(given, 'sleep');
  const ms = time instanceof Date ? time.getTime() - now : time;
  if (typeof ms === 'number' && ms <= MAX_WAIT_MS) return Math.max(0, ms);
  throw InvalidInput('The time to sleep', `${show(time)} is not a Date or a number of ms, at most 366 days`);
}

/** `key`: the name that the caller gave the step. */
export function sleepStep(name: string, key: string, given: Duration | PointInTime, now: number): SleepStep<void> {
  const time = plainTime(given, 'sleep');
  const ms = checkSleep(time, now);
  const limit = time instanceof Date ? new Date(time) : ms;
  return { kind: 'sleep', name, limit, format1Key: `#sleep:${key}`, read: () => undefined };
}

export function decisionStep<Data>(
  name: string,
  key: string,
  options: DecisionOptions<Data> = {},
): ApprovalStep<Decision<Data>> {
  checkOptions('the approval', options, { expiresMs: true, risk: true, question: true, schema: true });
  const { expiresMs, risk, question, schema } = plainTimes(options);
  checkExpiry('The time to wait for an approval', expiresMs);
  if (risk !== undefined) validate(riskSchema, risk, 'The risk of an approval');
  if (question !== undefined && typeof question !== 'string')
    throw InvalidInput('The question of an approval', `${show(question)} is not a string`);
  requireZod(schema, 'The schema of an approval');
  const shown = question === undefined ? undefined : shownQuestion(question);
  const whole = question === undefined ? undefined : redactQuestion(question);
  const dataIn = ({ output, decision }: StepEntry) =>
    output === true ? { value: decodeValue({ output: decision?.data }) } : undefined;
  const reader = schema && stepReader(schema, `The data of approval '${key}'`, dataIn);
  return {
    kind: 'approval',
    name,
    key,
    limit: expiresMs,
    format1Key: `#expires:${key}`,
    schema,
    asked: {
      ...(shown !== undefined && { question: shown }),
      ...(whole !== shown && { whole }),
      ...(shown !== question && { digest: digestOf(question) }),
      ...(risk !== undefined && { risk }),
    },
    // Only a new request is refused. One that the history holds remains valid.
    refusal: () =>
      whole !== undefined && whole.length > MAX_QUESTION
        ? InvalidInput(
            `The question of approval '${key}'`,
            `it has ${whole.length} characters, and an approver can be shown at most ${MAX_QUESTION}. Store the content as an artifact, and refer to it`,
          )
        : undefined,
    readingOf: reader?.readingOf,
    read(entry) {
      const { output, decision } = entry;
      // Format 1 stores only whether it was approved.
      const { data: _, ...rest } = decision ?? { outcome: output === true ? 'approved' : 'refused', at: '' };
      if (output !== true) return { ...rest, approved: false } as Decision<Data>;
      const checked = reader === undefined ? dataIn(entry)!.value : reader.read(entry);
      return { ...rest, approved: true, ...(checked !== undefined && { data: checked }) } as Decision<Data>;
    },
  };
}

export const approvalStep = (name: string, key: string, options?: ApprovalStepOptions): ApprovalStep<boolean> => ({
  ...decisionStep(name, key, options),
  read: ({ output }) => output === true,
});

/**
 * JSON in a question, such as the input of a tool, is redacted value by value. In plain text, a secret that one value
 * begins and does not end would hide all later values from the approver.
 */
function redactQuestion(question: string): string {
  const redacted = redactText(question);
  if (redacted === question) return question;
  const [from, to] = [question.search(/[{[]/), Math.max(question.lastIndexOf('}'), question.lastIndexOf(']')) + 1];
  const json = question.slice(from, to);
  const value = from < 0 ? undefined : tryParse(json);
  if (value === undefined || JSON.stringify(value) !== json) return redacted;
  return redactText(question.slice(0, from) + JSON.stringify(redactPayload(value)) + question.slice(to));
}

/** Redacts and truncates a question without splitting a surrogate pair. */
export const shownQuestion = (text: string): string =>
  redactText(text)
    .slice(0, SHORT_QUESTION)
    .replace(/[\ud800-\udbff]$/, '');

/** The end of a step that waited for a task. `failure`: describes a task that did not complete. */
export function taskEnd(outcome: TaskOutcome, named: Named | undefined, failure = stepFailure): StepEnd {
  const { id, status, agent, attempt, suspensions = 0, output = null } = outcome;
  // A handler that resumes after a wait has not been retried.
  const attempts = Math.max(Math.min(1, attempt), attempt - suspensions);
  const about = { task: id, attempts, ...(agent !== undefined && { agent: agentOf(agent) }) };
  if (status !== 'completed') return { ...about, ...failure(outcome) };
  try {
    if (named !== undefined) checkResult(id, output, named);
    return { ...about, output };
  } catch (error) {
    return { ...about, output, ...failedWith(error) };
  }
}

function stepFailure({ id, status, error, reason = status }: TaskOutcome): StepEnd {
  const message = `task '${id}' is ${status} (${reason})${error === undefined ? '' : `: ${error.message}`}`;
  return { error: { code: 'STEP_FAILED', message, ...(error && { cause: errorRecord(error) }) } };
}

/** The result of a task as the caller's definition of its capability types it. */
export function taskResult(entry: StepEntry, named: Named | undefined): unknown {
  const output = decodeValue(entry);
  return dateRestorer(named?.options?.output, 'output')?.(output) ?? output;
}

/** The agent that ran the task may have no schema, or another one than the caller. */
function checkResult(id: string, output: unknown, named: Named): void {
  const schema = named.options?.output;
  if (schema === undefined) return;
  try {
    validate(schema, taskResult({ output } as StepEntry, named), `The result of task '${id}' (${named.name})`);
  } catch (error) {
    // The agent has applied the schema's transformations already, and JSON has no undefined.
    const ofResults = publishedSchema(schema, 'output');
    const fits = compileSchema(JSON.stringify(ofResults))(output).length === 0;
    if (!fits && !(output === null && schema.safeParse(undefined).success)) throw error;
  }
}
