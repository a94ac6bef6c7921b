// `muster task skip|complete`.

import type { Client } from '../../../../app/client/client.js';
import { checked, perform } from '../../../operations/operation.js';
import { skipTask, supplyResult } from '../../../operations/tasks.js';
import { readInput, readTaskId } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Action, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';

export const taskSkip: Action = (output, [id], options) => {
  const given = checked(skipTask, { task_id: readTaskId(id ?? ''), reason: text(options, 'reason') }, 'The request');
  return report(output, 'skipped', (client) => perform(skipTask, cliCaller(client), given));
};

export const taskComplete: Action = (output, [id], options) => {
  const fields = { result: optional(options, 'result', readInput), reason: text(options, 'reason') };
  const given = checked(supplyResult, { task_id: readTaskId(id ?? ''), ...fields }, 'The request');
  return report(output, 'completed', (client) => perform(supplyResult, cliCaller(client), given));
};

function report(output: Output, done: string, resolve: (client: Client) => ReturnType<typeof skipTask.run>) {
  return withClient(async (client) => {
    const answer = await resolve(client);
    const { id, changed, status } = answer;
    const what = status === 'blocked' ? `will be ${done} once its dependencies have completed` : `is ${done}`;
    output.result(answer, () => `${id} ${what}${changed ? '' : '; nothing was changed'}`);
    return EXITS.ok.code;
  });
}
