// Sums up a check. Invariant: every item is counted once, as fitting, as having a finding, or as not checked.
import type { CheckedWorkflow, CheckReport, Finding, FindingGroup, FindingKind } from './contract.js';

const MAX_GROUPS = 200;
const MAX_EXAMPLES = 5;

const NEXT: Readonly<Record<FindingKind, string>> = {
  behind: 'If the step was renamed, keep its old name. If it was added, put it under flow.patched().',
  unreached: 'Keep the step under its name, or remove it only where flow.patched() is true.',
  approval: 'Use the new question only where flow.patched() is true, unless approvers should decide again.',
  kind: 'Give the new step another name, under flow.patched().',
  prompt:
    'Make the change only where flow.patched() is true, or give the code a new version. A conversation that has had a key from its start may change its prompt.',
  version: "List the earlier code in the option 'previous', or keep an agent with it until these workflows have ended.",
  error: "Correct the code, or give it a new version and list the earlier code in the option 'previous'.",
  unreadable: 'Fix the cause, and check again.',
  stranded:
    'Keep an agent that offers it until this work has ended. To check only certain workflows, select their types.',
  input:
    "Accept the earlier input too, list the earlier code in the option 'previous', or keep its release running until this work has started.",
  price: "State the price in the option 'prices'.",
  reused:
    'Make sure that the recorded answer is still right, and for the same subject. Otherwise make the change only where flow.patched() is true.',
  result: 'Make sure that the code still handles the recorded result, or give it a new version.',
  nested: 'Keep the names of the inner steps until this step has ended. A renamed one would run again.',
  unrecorded: 'Make sure that the code still accepts this input, and keeps the keys of its steps and conversations.',
};

/** Items of one type with the same verdict. */
export interface Items extends Pick<FindingGroup, 'type' | 'of' | 'examples'> {
  readonly count: number;
}

type Groups = Map<string, { -readonly [Name in keyof FindingGroup]: FindingGroup[Name] }>;

export class Summary {
  readonly #counts = { fits: 0, unsafe: 0, unchecked: 0, omitted: 0 };
  readonly #findings: Groups = new Map();
  readonly #gaps: Groups = new Map();

  add(items: Items, { findings, gaps }: Pick<CheckedWorkflow, 'findings' | 'gaps'>): void {
    this.#counts[findings.length > 0 ? 'unsafe' : gaps.length > 0 ? 'unchecked' : 'fits'] += items.count;
    this.#group(this.#findings, items, findings);
    this.#group(this.#gaps, items, gaps);
  }

  report(): Pick<CheckReport, 'fits' | 'unsafe' | 'unchecked' | 'omitted' | 'findings' | 'gaps'> {
    const sorted = (groups: Groups) => [...groups.values()].sort((a, b) => b.workflows - a.workflows);
    return { ...this.#counts, findings: sorted(this.#findings), gaps: sorted(this.#gaps) };
  }

  #group(groups: Groups, { count, examples, ...about }: Items, findings: readonly Finding[]): void {
    const counted = new Set<string>();
    for (const finding of findings) {
      const key = JSON.stringify([about.type, about.of, finding.kind, subjectOf(finding)]);
      if (!groups.has(key) && groups.size < MAX_GROUPS) {
        const empty = { workflows: 0, examples: [], steps: [], occurrences: 0 };
        groups.set(key, { ...finding, ...about, next: NEXT[finding.kind], ...empty });
      }
      const group = groups.get(key);
      if (group === undefined) {
        this.#counts.omitted += 1;
        continue;
      }
      group.occurrences += count;
      group.steps = withExample(group.steps, finding.step);
      if (counted.has(key)) continue;
      counted.add(key);
      group.workflows += count;
      group.examples = examples.reduce(withExample, group.examples);
    }
  }
}

/** The name of a step often has the number of a round, or an id. */
function subjectOf({ kind, step, message }: Finding): string {
  if (kind === 'version' || kind === 'price') return message;
  return (kind === 'result' ? message : (step ?? message)).replace(/[\w-]*\d[\w-]*/g, '#');
}

export const withExample = (examples: readonly string[], example: string | undefined): readonly string[] =>
  example === undefined || examples.length === MAX_EXAMPLES || examples.includes(example)
    ? examples
    : [...examples, example];
