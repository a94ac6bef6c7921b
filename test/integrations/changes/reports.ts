// Builds reports of rehearsals for the tests of their text, page and thresholds.

import type { Amounts } from '../../../src/core/policies/budgets/contract.js';
import {
  type Action,
  GROUPS,
  type Group,
  type RehearsalReport,
  type RehearsalSummary,
  type RehearsedCase,
  type RehearsedTake,
  type Take,
} from '../../../src/integrations/changes/contract.js';

const lookup: Action = { kind: 'tool', name: 'lookup', input: { order: 'A-17' } };
const refund: Action = { kind: 'tool', name: 'refund', input: { order: 'A-17', amount: 90 } };
const refused: Action = { ...refund, decision: { outcome: 'refused', by: 'maria', comment: 'The item was used.' } };

const OLD = { usd: 0.01, tokens: 1000 };
const NEW = { usd: 0.0069, tokens: 800 };

const take = (actions: readonly Action[], cost: Amounts, instructions: string, text: string): Take => ({
  actions,
  calls: [{ model: 'small', text, tools: actions.map(({ name }) => name), cost, live: true }],
  instructions: `You answer questions about orders. ${instructions} Be polite.`,
  cost,
  output: text,
});

const ACTIONS: Record<Group, { recorded: Action[]; rehearsed: Action[]; reason: string }> = {
  same: { recorded: [lookup], rehearsed: [lookup], reason: '' },
  refused: {
    recorded: [lookup, refused],
    rehearsed: [lookup, refused],
    reason: 'Proposes refund(), which maria refused: "The item was used."',
  },
  different: {
    recorded: [lookup, refund],
    rehearsed: [lookup, { ...refund, input: { order: 'A-17', amount: 120 }, difference: 'unrecorded' }],
    reason: 'Diverges at refund().',
  },
  failed: { recorded: [lookup], rehearsed: [], reason: 'The model is unavailable.' },
  skipped: { recorded: [lookup], rehearsed: [], reason: 'The budget was spent.' },
};

export function aCase(id: string, group: Group, cost: Amounts = NEW): RehearsedCase {
  const { recorded, rehearsed, reason } = ACTIONS[group];
  return {
    id,
    type: 'support',
    input: { question: 'Where is my order A-17?' },
    recorded: take(recorded, OLD, 'Check the policy before each refund.', 'Hello. It arrives on Monday.'),
    rehearsed: {
      ...take(rehearsed, cost, 'Be brief.', 'It arrives on Monday.'),
      group,
      diverged: group === 'different',
      reason,
    },
  };
}

export const casesOf = (counts: Partial<Record<Group, number>>): RehearsedCase[] =>
  GROUPS.flatMap((group) => Array.from({ length: counts[group] ?? 0 }, (_, i) => aCase(`${group}-${i + 1}`, group)));

function sum(all: readonly Amounts[]): Amounts {
  const total: Record<string, number> = {};
  for (const [unit, amount] of all.flatMap(Object.entries)) total[unit] = (total[unit] ?? 0) + amount;
  return total;
}

function summaryOf(pairs: readonly (readonly [Take, RehearsedTake])[]): RehearsalSummary {
  const compared = pairs.filter(([, { group }]) => group === 'same' || group === 'refused');
  const sizeOf = (group: Group): number => pairs.filter(([, one]) => one.group === group).length;
  return {
    groups: Object.fromEntries(GROUPS.map((group) => [group, sizeOf(group)])) as Record<Group, number>,
    diverged: sizeOf('different'),
    compared: compared.length,
    cost: { recorded: sum(compared.map(([one]) => one.cost)), rehearsed: sum(compared.map(([, one]) => one.cost)) },
  };
}

export function aReport(cases: readonly RehearsedCase[], more: Partial<RehearsalReport> = {}): RehearsalReport {
  const summary = summaryOf(cases.map(({ recorded, rehearsed }) => [recorded, rehearsed]));
  return {
    ...summary,
    types: ['support'],
    refusals: summary.groups.refused,
    baseline: cases[0]?.baseline && summaryOf(cases.map(({ recorded, baseline }) => [recorded, baseline!])),
    budget: { usd: 5 },
    spent: sum(cases.map(({ rehearsed }) => rehearsed.cost)),
    cases,
    duration_ms: 42_000,
    ...more,
  };
}

/** Adds a baseline that repeats the record. */
export const withBaseline = (one: RehearsedCase): RehearsedCase => ({
  ...one,
  baseline: {
    ...one.recorded,
    group: one.id === 'refused-1' ? 'refused' : 'same',
    diverged: false,
    reason: '',
  },
});

/** The same text in every place that a user, a model or a reviewer controls. */
export function aCaseWith(text: string, group: Group): RehearsedCase {
  const action: Action = {
    kind: 'tool',
    name: text,
    input: { [text]: text, markup: text },
    decision: { outcome: 'refused', by: text, comment: text },
  };
  const recorded: Take = {
    actions: [action],
    calls: [{ model: text, text, tools: [text], cost: OLD, live: false }],
    instructions: text,
    cost: OLD,
    output: { markup: text },
    error: text,
  };
  return {
    id: text,
    type: text,
    input: text,
    recorded,
    rehearsed: { ...recorded, instructions: `New ${text}`, group, diverged: false, reason: text },
  };
}
