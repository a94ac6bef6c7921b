// Submits a multi-task run from JSON, and shows the equivalent command and code.
import { call, thisApi } from './api.js';
import { Action, Code } from './components.js';
import { FormControls, useForm } from './form/form.js';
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

/** `capability`: used in the initial example. */
export function SubmitRun({ capability }: { readonly capability: string }) {
  const form = useForm(undefined, { json: EXAMPLE(capability) });
  const submit = async (): Promise<void> => {
    const { id } = await call<{ id: string }>('POST', '/api/v1/runs', form.take());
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
          <Action label="Submit the run" main forAll run={submit} />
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
