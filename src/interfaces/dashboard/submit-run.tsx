// Submits a multi-task run from JSON, and shows the equivalent command and code.
import { useState } from 'preact/hooks';
import { call, thisApi } from './api.js';
import { Action, Code } from './components.js';
import { at, go } from './router.js';
import { jsonOf, runPrograms } from './schema-form.js';

const EXAMPLE = (capability: string): string =>
  JSON.stringify(
    {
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
  const [text, setText] = useState(() => EXAMPLE(capability));
  const submit = async (): Promise<void> => {
    const { id } = await call<{ id: string }>('POST', '/api/v1/runs', jsonOf('The run', text));
    go(at(['runs', id]));
  };
  return (
    <div class="split">
      <form class="schema" onSubmit={(event) => event.preventDefault()}>
        <label>
          The run, as JSON. A task starts when the tasks in its `after` list have completed.
          <textarea
            class="mono"
            rows={Math.min(30, text.split('\n').length + 2)}
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </label>
        <p class="actions left">
          <Action label="Submit the run" main forAll run={submit} />
        </p>
      </form>
      <aside class="panel" aria-label="Equivalent request">
        {Object.entries(runPrograms(thisApi(), text)).map(([label, program]) => (
          <Code key={label} label={label}>
            {program}
          </Code>
        ))}
      </aside>
    </div>
  );
}
