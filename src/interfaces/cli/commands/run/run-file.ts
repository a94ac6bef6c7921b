// Reads the run file of `muster run`.

import { isSwarmFile, patternOfSwarm } from '../../../../base/wire/swarm.js';
import { validateRunSpec } from '../../../../core/queue/submit/prepare.js';
import type { RunOptions } from '../../../../core/tasks/client.js';
import type { RunSpec } from '../../../../core/tasks/contract.js';
import { runFields } from '../../../../core/tasks/option-fields.js';
import { inRunOptions } from '../../../../core/tasks/option-problems.js';
import { checkPattern } from '../../../../modules/automation/patterns/check.js';
import type { Pattern } from '../../../../modules/automation/patterns/contract.js';
import { type ReadDocument, readDocument } from '../../input/read-document.js';

const checkRun = (given: RunOptions): RunSpec => validateRunSpec(runFields(given), inRunOptions(given));

/** The file may be a bare list of tasks, without the `tasks:` key, or a swarm file. */
export function readRunFile(file: string): ReadDocument<RunSpec | Pattern> {
  return readDocument(
    file,
    (value) =>
      isSwarmFile(value)
        ? checkPattern(patternOfSwarm(value))
        : checkRun((Array.isArray(value) ? { tasks: value } : value) as RunOptions),
    (value, path) => (Array.isArray(value) && path[0] === 'tasks' ? path.slice(1) : path),
  );
}
