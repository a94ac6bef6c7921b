// `muster test-server`: serves in-memory worlds until its input ends, so it does not outlive a killed test runner.
import { createInterface } from 'node:readline';
import { missingPackage } from '../../../../base/process/packages.js';
import { controlWorlds } from '../../../testing/server/control.js';
import { write } from '../../output/output.js';
import type { Action } from '../../program/command.js';

export const testServer: Action = async (output) => {
  const missing = missingPackage('The HTTP API');
  if (missing !== undefined) throw missing;
  await controlWorlds({
    lines: createInterface({ input: process.stdin }),
    respond: (response) => write(1, `${JSON.stringify(response)}\n`),
    onFailure: (message) => output.note(message),
  });
};
