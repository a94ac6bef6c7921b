// Prepares the workflows among an agent's offers for a sandbox.

import type { Client } from '../../app/client/client.js';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { flowOf, type Offer } from '../../core/adapter/index.js';
import type { RecordQuery } from '../../core/adapter/trials.js';
import { WORKFLOW_TAG } from '../../core/queue/task/rules/of-workflow.js';
import type { Code, Sandbox } from './sandbox.js';

/** Starts an agent in a sandbox. The caller supplies it, because agents themselves check code. */
export type StartAgent = (client: Client, offers: readonly Offer[], concurrency: number) => ReturnType<Code['start']>;

export function codeOf(startAgent: StartAgent, offers: readonly Offer[], { needsWorkflow = true } = {}): Code {
  const workflows = new Map<string, Offer>();
  for (const offer of offers.filter(({ record }) => record.tags.includes(WORKFLOW_TAG))) {
    // A plain handler with that tag would run its steps.
    if (offer.record.workflow_versions === undefined)
      throw NotSupported(
        `'${offer.name}' was not defined by workflow() of this release of Muster, so its steps cannot be withheld`,
        'Upgrade the package that the code imports',
      );
    if ((workflows.get(offer.name) ?? offer).invoke !== offer.invoke)
      throw InvalidInput('The code', `it has two workflows named '${offer.name}'. List the older one in 'previous'`);
    workflows.set(offer.name, offer);
  }
  if (workflows.size === 0 && needsWorkflow)
    throw InvalidInput('The code', 'it has no workflow. Plain handlers cannot be replayed safely');
  return {
    versions: new Map([...workflows].map(([name, { record }]) => [name, record.workflow_versions!])),
    handlers: offers.flatMap(({ name }) => (workflows.has(name) ? [] : name)),
    accepts: new Map(offers.map(({ name, accepts }) => [name, accepts])),
    start: (sandbox, concurrency) =>
      startAgent(
        sandbox.client,
        [...workflows.values().map((offer) => inSandbox(offer, sandbox)), ...sandbox.offers],
        concurrency,
      ),
  };
}

/** The types to read records of. A type that the code lacks would make a report pass without evidence. */
export function typesOf({ versions }: Code, { types = [] }: RecordQuery, subject = 'The code'): readonly string[] {
  const missing = types.find((type) => !versions.has(type));
  if (missing !== undefined)
    throw InvalidInput(subject, `it has no workflow '${missing}', only ${[...versions.keys()].join(', ')}`);
  return types.length > 0 ? types : [...versions.keys()];
}

/** Without the limits, guards and breakers, which would keep a task from starting. */
function inSandbox(offer: Offer, sandbox: Sandbox): Offer {
  const { name, tags, retry, workflow_versions } = offer.record;
  return {
    name,
    record: { name, description: '', parameters: {}, tags, retry, workflow_versions, breaker: false },
    timeoutMs: undefined,
    breaker: false,
    chunk: offer.chunk,
    mayDecide: offer.mayDecide === true,
    async invoke(input, context) {
      const trial = sandbox.cases.get(context.id);
      await sandbox.restoreCalls(context.id, context.token);
      const output = await offer.invoke(input, context).catch((error) => {
        // The engine has not started, so it cannot tell the trial, and the task may only be deferred.
        if (flowOf(context) === undefined && !context.signal.aborted) trial?.onEnded({ error });
        throw error;
      });
      if (trial !== undefined) trial.output = output;
      return output;
    },
  };
}
