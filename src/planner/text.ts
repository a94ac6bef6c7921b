// Describes plans and their outcome for people.
import type { Amounts } from '../features/budgets/contract.js';
import type { Estimate, Proposal, StepReport } from './contract.js';

/** The model's text must not be able to forge a line of the plan, or to hide one with a colour. */
const oneLine = (text: string): string => text.replace(/[\s\p{Cc}]+/gu, ' ');

export const amountsText = (cost: Amounts): string =>
  Object.keys(cost)
    .sort()
    .map((unit) => `${cost[unit]!.toLocaleString('en-US', { maximumSignificantDigits: 6 })} ${unit}`)
    .join(', ');

function estimateText({ cost, unknown }: Estimate): string {
  const known = amountsText(cost);
  if (unknown.length === 0) return known === '' ? 'none (recent tasks reported no usage)' : `about ${known}`;
  return `${known === '' ? '' : `about ${known}, and `}unknown for ${unknown.join(', ')}`;
}

/** Everything that determines what the plan does. Inputs are not shortened. */
export function planLines({ steps, done, estimate }: Proposal): string[] {
  const lines = Object.entries(steps).flatMap(([name, { task, input = {}, after, when, each }], i) => [
    `${i + 1}. ${name}: ${task} ${JSON.stringify(input)}`,
    ...[
      after !== undefined && (after.length > 0 ? `after ${after.join(', ')}` : i > 0 && 'starts immediately'),
      when !== undefined && `only if ${oneLine(when)}`,
      each !== undefined && `for each item of ${oneLine(each)}`,
      done.includes(name) && 'already done; the result is reused',
    ].flatMap((note) => (note === false ? [] : [`   ${note}`])),
  ]);
  return [...lines, `Estimated cost: ${estimateText(estimate)}`];
}

export const planText = (plan: Proposal): string =>
  [`Plan ${plan.number}: ${oneLine(plan.explanation)}`, ...planLines(plan)].join('\n');

/** An approval shows only 1,000 characters. A longer plan is not shown in part, since it might pass for the whole. */
export function questionOf(plan: Proposal, workflow: string): string {
  const whole = [`Run plan ${plan.number}?`, ...planLines(plan)].join('\n');
  if (whole.length <= 900) return whole;
  const capabilities = [...new Set(Object.values(plan.steps).map(({ task }) => task))].join(', ');
  return `Run plan ${plan.number}? Read it first with 'muster workflow show ${workflow}'. It uses ${capabilities}.`;
}

/** The outcome of each step, without a model. */
export const stepsText = (steps: readonly StepReport[]): string =>
  steps
    .map(({ plan, step, status, error }) => {
      const name = plan === 1 ? step : `${step} (plan ${plan})`;
      return `${name}: ${status.replace('_', ' ')}${error === undefined ? '' : `: ${oneLine(error)}`}`;
    })
    .join('\n');
