// Submits a multi-task run from JSON, and shows the equivalent command and code.
import type { CapabilityOffer } from '../../modules/views/offers/contract.js';
import { call, get, thisApi } from './api.js';
import { Action, Code } from './components.js';
import { dropDrafts } from './drafts.js';
import { FormControls, useForm } from './form/form.js';
import { violationsOf } from './form/schema.js';
import { maySendTo, offerUrl } from './known-capability.js';
import { runPrograms } from './programs.js';
import { at, go } from './router.js';

const EXAMPLE = (capability: string): string =>
  JSON.stringify(
    {
      name: 'Two steps',
      labels: { team: 'web' },
      tasks: [
        { key: 'first', capability, parameters: {} },
        { key: 'second', capability, parameters: {}, after: ['first'] },
      ],
    },
    null,
    2,
  );

const DRAFT = 'run';
const MAX_PROBLEMS = 10;

/** Throws if an input violates its schema. Resolves to the capabilities without an agent. The server checks the rest. */
async function checkTasks(run: unknown): Promise<Set<string>> {
  const offers = new Map<string, CapabilityOffer>();
  const problems: string[] = [];
  const unoffered = new Set<string>();
  for (const [i, task] of [Object(run).tasks].flat().entries()) {
    const { key = i + 1, capability, parameters = {}, parameters_blob: blob, requires } = Object(task);
    if (typeof capability !== 'string') continue;
    const url = offerUrl(capability, { requires: Array.isArray(requires) ? requires : [] });
    const offer = offers.get(url) ?? (await get<CapabilityOffer>(url));
    offers.set(url, offer);
    if (offer.agents === 0) unoffered.add(capability);
    if (blob !== undefined) continue;
    for (const { path, message } of violationsOf(offer.parameters ?? {}, parameters) ?? [])
      problems.push(`Task ${key}, ${['parameters', ...path].join('.')}: ${message}`);
  }
  if (problems.length > 0) throw new Error(`Nothing was sent. ${problems.slice(0, MAX_PROBLEMS).join(' ')}`);
  return unoffered;
}

/** `capability`: used in the initial example. */
export function SubmitRun({ capability }: { readonly capability: string }) {
  const form = useForm(undefined, { json: EXAMPLE(capability) }, { name: DRAFT });
  const submit = async (): Promise<void> => {
    const run = form.take();
    for (const name of await checkTasks(run)) if (!(await maySendTo(name))) return;
    const { id } = await call<{ id: string }>('POST', '/api/v1/runs', run);
    dropDrafts(DRAFT);
    go(at(['runs', id]));
  };
  return (
    <div class="split">
      <form class="schema" onSubmit={(event) => event.preventDefault()}>
        <FormControls
          form={form}
          label="The run, as JSON. A task starts when the tasks in its 'after' list have completed."
        />
        <p class="actions left">
          <Action label="Submit the run" main needs="agent" run={submit} />
        </p>
      </form>
      <aside class="panel" aria-label="Equivalent request">
        {Object.entries(runPrograms(thisApi(), form.json)).map(([label, program]) => (
          <Code key={label} label={label}>
            {program}
          </Code>
        ))}
      </aside>
    </div>
  );
}
