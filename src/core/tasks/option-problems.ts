// The options of submit() in a run, schedule or trigger are validated as wire fields (option-fields.ts). This file
// rewords the problems that the schema finds, so that they name what the caller wrote.

import type { z } from 'zod';
import { isRecord } from '../../base/is-record.js';
import { type Alternatives, unknownName } from '../../base/validation/closest.js';
import type { Reword } from '../../base/validation/validate.js';
import { RUN_TASK_ALTERNATIVES } from '../../base/wire/task-alternatives.js';
import { runSpec, taskSpec } from './contract.js';
import { SUBMIT_OPTIONS } from './option-fields.js';

/** An object that takes options: its fields, and what to use instead of others. */
interface OptionPlace {
  readonly shape: object;
  readonly alternatives?: Alternatives;
}

const CONSTRAINTS: Readonly<Record<string, string>> = {
  timeout: 'timeoutMs',
  requires_approval: 'requiresApproval',
  risk: 'risk',
};
const MAX_NAMED = 10;

/** The options that set a field. */
function optionsOf(field: string): string[] {
  if (field === 'constraints') return Object.values(CONSTRAINTS);
  const option = field.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return [Object.hasOwn(SUBMIT_OPTIONS, option) ? option : field];
}

/** `given`: the caller's argument, before conversion. `placeAt` describes the object at a path, if that takes options. */
function inOptionNames(given: unknown, placeAt: (path: readonly PropertyKey[]) => OptionPlace | undefined): Reword {
  return (issue) => {
    let written = given;
    for (let depth = 0; depth <= issue.path.length; depth++) {
      const place = placeAt(issue.path.slice(0, depth));
      if (place !== undefined && isRecord(written)) {
        if (depth === issue.path.length)
          return issue.code === 'unrecognized_keys' ? ofUnknown(issue, written, place) : issue;
        const renamed = ofValue(issue, depth, written);
        if (renamed !== undefined) return renamed;
      }
      written = Object(written)[issue.path[depth]!];
    }
    return issue;
  };
}

/** Returns undefined unless an option has set the field at this depth of the issue's path. */
function ofValue(
  issue: z.core.$ZodIssue,
  depth: number,
  written: Record<string, unknown>,
): z.core.$ZodIssue | undefined {
  const [field, ...below] = issue.path.slice(depth);
  const option = field === 'constraints' ? CONSTRAINTS[String(below.shift())] : optionsOf(String(field))[0];
  if (option === undefined || option === field || written[option] === undefined) return undefined;
  const path = [...issue.path.slice(0, depth), option, ...below];
  // The field is in seconds.
  const isTooLong = option === 'timeoutMs' && issue.code === 'too_big';
  return { ...issue, path, message: isTooLong ? `must be at most ${Number(issue.maximum) * 1000}` : issue.message };
}

function ofUnknown(
  issue: z.core.$ZodIssueUnrecognizedKeys,
  written: Record<string, unknown>,
  { shape, alternatives = {} }: OptionPlace,
): z.core.$ZodIssue {
  const keys = issue.keys.flatMap((key) => [...new Set([key, ...optionsOf(key)])].filter((name) => name in written));
  // A caller that writes wire fields gets their advice.
  const ofOptions = Object.entries(alternatives).flatMap(([field, advice]) =>
    optionsOf(field).map((option) => [option, advice.replace("'constraints.timeout'", "'timeoutMs'")]),
  );
  const advice = { ...Object.fromEntries(ofOptions), ...alternatives };
  const known = Object.keys(shape).flatMap(optionsOf);
  const named = keys.slice(0, MAX_NAMED).map((key) => unknownName(key, known, advice));
  const rest = keys.length - named.length;
  return { ...issue, keys, message: named.join('; ') + (rest > 0 ? `; and ${rest} more` : '') };
}

const RUN: OptionPlace = { shape: runSpec.shape, alternatives: { constraints: 'set it on each task' } };
const RUN_TASK: OptionPlace = { shape: taskSpec.shape, alternatives: RUN_TASK_ALTERNATIVES };

export const inRunOptions = (given: unknown): Reword =>
  inOptionNames(given, (path) => {
    if (path.length === 0) return RUN;
    return path.length === 2 && path[0] === 'tasks' ? RUN_TASK : undefined;
  });

/** For a schedule or trigger. */
export const inTaskOptions = (given: unknown, task: OptionPlace): Reword =>
  inOptionNames(given, (path) => (path.length === 1 && path[0] === 'task' ? task : undefined));
