// `muster pattern ...`: lists, prints, checks and runs patterns.

import { statSync } from 'node:fs';
import { findPath } from '../../../../base/json/yaml.js';
import { agentName, NAME_PATTERN } from '../../../../base/names.js';
import { isSwarmFile, patternOfSwarm } from '../../../../base/wire/swarm.js';
import { RUN_PATTERN } from '../../../../core/queue/task/rules/of-pattern.js';
import { rootOptions } from '../../../../core/tasks/client.js';
import { checkPattern } from '../../../../modules/automation/patterns/check.js';
import type { Pattern, PatternStep } from '../../../../modules/automation/patterns/contract.js';
import { patternNames, patternOf, patternText } from '../../../../modules/automation/patterns/files.js';
import { checkedInput } from '../../../../modules/automation/patterns/run-patterns.js';
import { readDuration, readInputOnce } from '../../input/option-values.js';
import { readDocument } from '../../input/read-document.js';
import { readRootOptions } from '../../input/task-options.js';
import { warnIfAbsent, warnIfNoAgent } from '../../output/no-agent-warning.js';
import { type Output, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withStartingClient } from '../../runtime/starting.js';
import { follow } from '../workflow/workflow.js';

/** A directory does not shadow a built-in pattern of the same name. */
const isFile = (given: string): boolean =>
  given === '-' || statSync(given, { throwIfNoEntry: false })?.isFile() || !NAME_PATTERN.test(given);

/** `input`: the run's input, if any. */
function readWithText(
  output: Output,
  given: string,
  input?: unknown,
): { readonly pattern: Pattern; readonly written: string } {
  if (!isFile(given)) return { pattern: patternOf(given), written: patternText(given) };
  const check = (value: unknown, source: string): Pattern =>
    isSwarmFile(value)
      ? checkPattern(patternOfSwarm(value))
      : checkPattern(value, { input, offsetOf: (path) => findPath(source, path) });
  const { content, notes, text: written } = readDocument(given, check);
  for (const note of notes) output.note(note);
  return { pattern: content, written };
}

export async function patternList(output: Output): Promise<void> {
  const all = patternNames().map(patternOf);
  output.result(all, () => [
    ...table(
      ['pattern', 'description'],
      all.map(({ pattern, description = '' }) => [pattern, description]),
    ),
    '',
    "'muster pattern show NAME' prints a pattern with its input, for use as a template.",
  ]);
}

export async function patternShow(output: Output, [given = '']: Args): Promise<void> {
  const { pattern, written } = readWithText(output, given);
  output.result(pattern, () => written.trimEnd());
}

const stepsOf = ({ steps }: Pattern): PatternStep[] =>
  Object.values(steps).flatMap((step) => [step, ...Object.values(step.repeat?.steps ?? {})]);

/** The capabilities that the pattern names literally. Others may come from its input. */
const capabilitiesOf = (pattern: Pattern): string[] =>
  stepsOf(pattern).flatMap(({ task }) => (task !== undefined && NAME_PATTERN.test(task) ? [task] : []));

/** Like capabilitiesOf(), for agents. */
const agentsOf = (pattern: Pattern): string[] =>
  stepsOf(pattern).flatMap(({ agent }) => agentName.safeParse(agent).data ?? []);

export async function patternCheck(output: Output, [given = '']: Args): Promise<void> {
  const { pattern } = readWithText(output, given);
  const steps = Object.keys(pattern.steps);
  const summary = `${pattern.pattern} is valid: ${steps.length} steps, no cycles, and every result is available before it is read.`;
  output.result({ ok: true, pattern: pattern.pattern, steps, capabilities: capabilitiesOf(pattern) }, () => summary);
}

export async function patternRun(output: Output, [given = '', word]: Args, options: Options): Promise<number> {
  const passed = readInputOnce(word, text(options, 'input'));
  const { pattern } = readWithText(output, given, passed);
  return startPattern(output, pattern, passed, options);
}

/** Submits a pattern, and with --wait prints its result. */
export async function startPattern(
  output: Output,
  pattern: Pattern,
  passed: unknown,
  options: Options,
): Promise<number> {
  const input = checkedInput(pattern, passed);
  const root = rootOptions(readRootOptions(options));
  const timeoutMs = readDuration(text(options, 'waitTimeout') ?? '1h', '--wait-timeout');
  return withStartingClient(options, async (client) => {
    const { id } = await client.submit(RUN_PATTERN, { pattern, input }, root);
    await warnIfNoAgent(output, client, [RUN_PATTERN, ...capabilitiesOf(pattern)], {
      [RUN_PATTERN]: "'muster up --agents' starts such an agent, or add patterns() to your own agent's capabilities",
    });
    await warnIfAbsent(output, client, agentsOf(pattern));
    if (options.wait !== true) {
      output.result({ workflow_id: id }, () => id);
      return EXITS.ok.code;
    }
    return follow(output, client, id, timeoutMs);
  });
}
