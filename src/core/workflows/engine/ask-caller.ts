// The step that asks the A2A caller of a task for input. It is a wait for an event that also records a question. The
// caller can send only such events, so it can never decide an approval or send any other event.
import { z } from 'zod';
import { NotSupported } from '../../../base/errors/errors.js';
import { answerSchema } from '../../../base/json/published-schema.js';
import { plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { requireZod } from '../../../base/validation/require-zod.js';
import { validate } from '../../../base/validation/validate.js';
import { NO_CALLER, PROTOCOL_LABEL } from '../../ports/exposure/contract.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { stepReader } from '../../worker/readings/read.js';
import type { StepEntry } from '../histories/history.js';
import type { EventStep } from './step.js';
import type { AskCallerOptions } from './step-options.js';
import { decodeValue } from './values.js';
import { checkExpiry } from './waits.js';

export const questionText = z.string().min(1).max(16_000);

/** The error for a task whose question nobody would see, or undefined. */
export function withoutCaller({ parent, labels }: Pick<TaskMessage, 'parent' | 'labels'>): Error | undefined {
  if (parent === undefined && labels?.[PROTOCOL_LABEL] === 'a2a') return undefined;
  return NotSupported(NO_CALLER, 'Ask a person with decision()');
}

export function askCallerStep<Answer>(
  name: string,
  text: string,
  options: AskCallerOptions<Answer> = {},
): EventStep<Answer | undefined> {
  checkOptions('context.askCaller', options, { schema: true, expiresMs: true });
  const { schema, expiresMs } = plainTimes(options);
  validate(questionText, text, 'The question for the caller');
  checkExpiry('The time to wait for an answer', expiresMs);
  requireZod(schema, 'The schema of an answer');
  const answerIn = (entry: StepEntry) => (entry.output === undefined ? undefined : { value: decodeValue(entry) });
  const reader = schema && stepReader(schema, `The answer to '${name}'`, answerIn);
  return {
    kind: 'event',
    name,
    limit: expiresMs,
    question: { text, schema: schema && answerSchema(schema) },
    readingOf: reader?.readingOf,
    read: (entry) => (entry.output === undefined || !reader ? (decodeValue(entry) as Answer) : reader.read(entry)),
  };
}
