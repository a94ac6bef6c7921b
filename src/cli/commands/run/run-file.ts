// Reads the run file of `muster run`.

import { checkPattern } from '../../../features/patterns/check.js';
import type { Pattern } from '../../../features/patterns/contract.js';
import type { RunSpec } from '../../../features/tasks/contract.js';
import { validateRunSpec } from '../../../features/tasks/prepare.js';
import { isSwarmFile, patternOfSwarm } from '../../../wire/swarm.js';
import { type ReadDocument, readDocument } from '../../input/read-document.js';

/** The file may be a bare list of tasks, without the `tasks:` key, or a swarm file. */
export function readRunFile(file: string): ReadDocument<RunSpec | Pattern> {
  return readDocument(
    file,
    (value) =>
      isSwarmFile(value)
        ? checkPattern(patternOfSwarm(value))
        : validateRunSpec(Array.isArray(value) ? { tasks: value } : value),
    (value, path) => (Array.isArray(value) && path[0] === 'tasks' ? path.slice(1) : path),
  );
}
