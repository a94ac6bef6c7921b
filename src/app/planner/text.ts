// Describes plans and their outcome for people.

import { digestOf } from '../../base/json/digest.js';
import { unicodeEscape } from '../../base/json/text.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { shownQuestion } from '../../core/workflows/engine/waits.js';
import type { Estimate, Proposal, StepReport } from './contract.js';

/** The model's text must not be able to forge a line of the plan, or to hide one with a colour. */
const oneLine = (text: string): string => text.replace(/[\s\p{Cc}]+/gu, ' ');

/** Characters that are invisible, look like a space, or reorder the text. */
const UNSEEN = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/gu;
const visible = (text: string): string => text.replace(UNSEEN, (found) => found.split('').map(unicodeEscape).join(''));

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
export function planLines({ steps, done, repeated, estimate }: Proposal): string[] {
  const lines = Object.entries(steps).flatMap(([name, { task, input = {}, after, when, each }], i) => [
    `${i + 1}. ${name}: ${task} ${visible(JSON.stringify(input))}`,
    ...[
      after !== undefined && (after.length > 0 ? `after ${after.join(', ')}` : i > 0 && 'starts immediately'),
      when !== undefined && `only if ${visible(when)}`,
      each !== undefined && `for each item of ${visible(each)}`,
      done.includes(name) && 'already done; the result is reused',
      repeated?.includes(name) === true && 'runs again, even if an earlier plan has done it',
    ].flatMap((note) => (note === false ? [] : [`   ${note}`])),
  ]);
  return [...lines, `Estimated cost: ${estimateText(estimate)}`];
}

export const planText = (plan: Proposal): string =>
  [`Plan ${plan.number}: ${oneLine(plan.explanation)}`, ...planLines(plan)].join('\n');

/**
 * An approval redacts and shortens its question. Such a plan is not shown in part, since it might pass for the whole.
 * Different steps always yield different questions, so that an answer applies to one plan only.
 */
export function questionOf(plan: Proposal, workflow: string): string {
  const whole = [`Run plan ${plan.number}?`, ...planLines(plan)].join('\n');
  if (shownQuestion(whole) === whole) return whole;
  // The order of the steps matters.
  const digest = digestOf(Object.entries(plan.steps));
  return shownQuestion(
    `Run plan ${plan.number} (${digest})? It is too long to show here, or may contain a secret. Read it with: muster ask --resume ${workflow}`,
  );
}

/** The outcome of each step, without a model. */
export const stepsText = (steps: readonly StepReport[]): string =>
  steps
    .map(({ plan, step, status, error }) => {
      const name = plan === 1 ? step : `${step} (plan ${plan})`;
      return `${name}: ${status.replace('_', ' ')}${error === undefined ? '' : `: ${oneLine(error)}`}`;
    })
    .join('\n');
