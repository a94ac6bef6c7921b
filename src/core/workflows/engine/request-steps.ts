// The waiting steps of a request. A request runs once and its caller waits, so they wait in memory and record nothing.

import { NotSupported } from '../../../base/errors/errors.js';
import { sleep } from '../../../base/time/clock.js';
import type { Client } from '../../ports/client.js';
import type { Context } from '../../worker/attempt/context.js';
import { checkedKey, checkInputs, submission, type WaitingSteps, withStep } from './context-steps.js';
import type { SubtaskOptions } from './step-options.js';
import { checkSleep, type Named, namedBy } from './waits.js';

export function requestSteps(id: string, client: Client): WaitingSteps & Pick<Context, 'handOff'> {
  const { clock } = client.instance.ports;
  const run = async (key: string, capability: string | Named, input: unknown, options: SubtaskOptions = {}) =>
    client.result((await submission(client, namedBy(capability), input, options)(`${id}/${key}`)) as string);
  const approval = async (): Promise<never> => {
    throw NotSupported(
      'A request cannot wait for an approval',
      'Submit a task, and request the approval in its handler',
    );
  };
  return {
    subtask: async (key: string, capability: string | Named, input?: unknown, options?: SubtaskOptions) =>
      run(`#task:${checkedKey(key)}`, capability, input, withStep(options, key)),
    async subtasks(key: string, capability: string | Named, inputs: readonly unknown[], options?: SubtaskOptions) {
      checkInputs(inputs);
      return Promise.all(
        inputs.map((input, i) =>
          run(`#tasks:${checkedKey(key)}/${i}`, capability, input, withStep(options, key, i + 1)),
        ),
      );
    },
    result: (task, options) => client.result(task, options),
    vote: (vote) => client.votes.result(vote),
    sleep: async (_key, time) => sleep(clock, checkSleep(time, clock.now())),
    approval,
    decision: approval,
    askCaller: async () => {
      throw NotSupported('A request cannot ask its caller', 'Respond with the question instead');
    },
    handOff: async () => {
      throw NotSupported('A request cannot be handed over', 'Submit a task to the other agent instead');
    },
  };
}
