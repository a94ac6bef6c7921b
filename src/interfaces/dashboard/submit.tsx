// Submits a task through a form generated from the capability's schema, and shows the equivalent command and code.

import { useRef, useState } from 'preact/hooks';
import { RUN_PATTERN } from '../../core/queue/task/rules/of-pattern.js';
import { WORKFLOW_TAG } from '../../core/queue/task/rules/of-workflow.js';
import type { AgentRecord } from '../../core/registry/contract.js';
import type { RootFields } from '../../core/tasks/contract.js';
import type { Pattern } from '../../modules/automation/patterns/contract.js';
import type { CapabilityOffer } from '../../modules/views/offers/contract.js';
import type { Overview } from '../../modules/views/overview/contract.js';
import { call, caller, hasRole, thisApi } from './api.js';
import { Action, Code, ErrorMessage, WithData } from './components.js';
import { dropDrafts, useDraft } from './drafts.js';
import { FormControls, useForm } from './form/form.js';
import { mayReadOffers, offerUrl } from './known-capability.js';
import { useLoad } from './load.js';
import { patternPrograms, programs } from './programs.js';
import { rootFieldsOf, type TaskFields, type TypedRoot } from './root-fields.js';
import { address, at, go, setQuery } from './router.js';
import { currentTenant, isScoped } from './scope/scope.js';
import { SubmitRun } from './submit-run.js';
import type { Page } from './types.js';

export const Submit = () => (
  <>
    {isScoped() ? <SubmitInScope /> : <SubmitToFleet />}
    {!hasRole('agent') && <p class="soft">Submitting requires the agent or operator role.</p>}
  </>
);

/** Scoped credentials cannot list the capabilities of the fleet. */
function SubmitInScope() {
  const { tenants, capabilities } = caller.value?.scope ?? {};
  const [capability, setCapability] = useState(capabilities?.[0] ?? '');
  const choose = ({ currentTarget }: { readonly currentTarget: { readonly value: string } }): void =>
    setCapability(currentTarget.value.trim());
  const offer = useLoad<CapabilityOffer>(capability !== '' && mayReadOffers() ? offerUrl(capability) : undefined);
  const isSettled = !mayReadOffers() || (offer.data ?? offer.problem) !== undefined;
  const owner = tenants && { tenant: currentTenant() };
  return (
    <>
      <h1>New task</h1>
      <form class="filters" onSubmit={(event) => event.preventDefault()}>
        <label for="capability">
          Capability
          {capabilities === undefined ? (
            <input id="capability" autocomplete="off" onInput={choose} />
          ) : (
            <select id="capability" value={capability} onChange={choose}>
              <Options label="In your scope" names={capabilities} />
            </select>
          )}
        </label>
      </form>
      {isSettled && offer.data?.parameters === undefined && (
        <p class="soft">No schema is available, so the agent checks the input when the task starts.</p>
      )}
      {capability !== '' && isSettled && (
        <Input
          key={mayReadOffers() ? capability : undefined}
          name={mayReadOffers() ? `task ${capability}` : 'task'}
          schema={offer.data?.parameters}
          send={(parameters, root) => submitTask(capability, parameters, { ...root, ...owner })}
          programs={(input, root) => programs(thisApi(), capability, input, { ...root, ...owner })}
        />
      )}
    </>
  );
}

const submitTask = async (capability: string, parameters: unknown, fields: TaskFields): Promise<string> =>
  (await call<{ id: string }>('POST', '/api/v1/tasks', { capability, parameters, ...fields })).id;

function SubmitToFleet() {
  const capability = address.value.query.get('capability') ?? '';
  const overview = useLoad<Overview>('/api/v1/overview');
  const known =
    overview.data === undefined
      ? []
      : [...overview.data.capabilities.map((each) => each.capability), ...overview.data.idle];
  const isRun = address.value.query.has('run');
  const isPattern = address.value.query.has('pattern');
  return (
    <>
      <h1>{isRun ? 'New run' : isPattern ? 'Run a pattern' : 'New task'}</h1>
      <p class="tabs">
        <a href={at(['submit'], { capability })} aria-current={isRun || isPattern ? undefined : 'page'}>
          One task or workflow
        </a>
        <a href={at(['submit'], { capability, run: '' })} aria-current={isRun ? 'page' : undefined}>
          Several tasks that depend on each other
        </a>
        <a href={at(['submit'], { pattern: '' })} aria-current={isPattern ? 'page' : undefined}>
          A pattern
        </a>
      </p>
      <WithData of={overview}>
        {() =>
          known.length === 0 && (
            <p class="soft">
              No agent has offered a capability yet. Start one, and it appears here; <code>npx muster demo</code> starts
              five.
            </p>
          )
        }
      </WithData>
      {isRun && overview.data !== undefined && <SubmitRun capability={capability || (known[0] ?? 'greet')} />}
      {isPattern && <ChoosePattern />}
      {!isRun && !isPattern && <Choose known={known} capability={capability} />}
    </>
  );
}

interface ChooseProps {
  readonly known: readonly string[];
  readonly capability: string;
}

function Choose({ known, capability }: ChooseProps) {
  const offers = useLoad<Page<AgentRecord>>('/agents?limit=200&schemas=false');
  const all = offers.data?.items.flatMap(({ capabilities }) => capabilities) ?? [];
  const workflows = new Set(all.filter(({ tags }) => tags.includes(WORKFLOW_TAG)).map(({ name }) => name));
  const names = [...new Set([...known, ...(capability === '' ? [] : [capability])])].sort();
  const offer = useLoad<CapabilityOffer>(capability === '' ? undefined : offerUrl(capability));
  // Keep the fields while the agent restarts, because the user may be typing.
  const schemas = useRef(new Map<string, unknown>()).current;
  if (offer.data?.parameters !== undefined) schemas.set(capability, offer.data.parameters);
  return (
    <>
      <form class="filters" onSubmit={(event) => event.preventDefault()}>
        <label>
          Capability
          <select
            value={capability}
            onChange={(event) => setQuery({ capability: event.currentTarget.value || undefined })}
          >
            <option value="">Choose one</option>
            <Options label="Workflows" names={names.filter((name) => workflows.has(name) && name !== RUN_PATTERN)} />
            <Options label="Tasks" names={names.filter((name) => !workflows.has(name))} />
          </select>
        </label>
      </form>
      {capability !== '' && (
        <WithData of={offer}>
          {({ agents, release, description }) => (
            <>
              {agents === 0 && (
                <ErrorMessage>No agent offers {capability} now. The task will wait until one does.</ErrorMessage>
              )}
              {description !== undefined && <p>{description}</p>}
              {release !== undefined && <p class="soft">The form is that of the release {release}.</p>}
              <Input
                key={capability}
                name={`task ${capability}`}
                schema={schemas.get(capability)}
                send={(parameters, root) => submitTask(capability, parameters, root)}
                programs={(input, root) => programs(thisApi(), capability, input, root)}
              />
            </>
          )}
        </WithData>
      )}
    </>
  );
}

const Options = ({ label, names }: { readonly label: string; readonly names: readonly string[] }) =>
  names.length === 0 ? null : (
    <optgroup label={label}>
      {names.map((name) => (
        <option key={name}>{name}</option>
      ))}
    </optgroup>
  );

function ChoosePattern() {
  const name = address.value.query.get('pattern') ?? '';
  const patterns = useLoad<{ readonly items: readonly Pattern[] }>('/api/v1/patterns');
  return (
    <WithData of={patterns}>
      {({ items }) => {
        const chosen = items.find(({ pattern }) => pattern === name);
        return (
          <>
            <form class="filters" onSubmit={(event) => event.preventDefault()}>
              <label>
                Pattern
                <select value={name} onChange={(event) => setQuery({ pattern: event.currentTarget.value })}>
                  <option value="">Choose one</option>
                  {items.map(({ pattern }) => (
                    <option key={pattern}>{pattern}</option>
                  ))}
                </select>
              </label>
            </form>
            {chosen !== undefined && (
              <>
                <p>{chosen.description}</p>
                <Input
                  key={name}
                  name={`pattern ${name}`}
                  isPattern
                  schema={chosen.input}
                  send={async (input, root) =>
                    (
                      await call<{ workflow_id: string }>('POST', '/api/v1/patterns/runs', {
                        pattern: name,
                        input,
                        ...root,
                      })
                    ).workflow_id
                  }
                  programs={(input, root) => patternPrograms(thisApi(), name, input, root)}
                />
              </>
            )}
          </>
        );
      }}
    </WithData>
  );
}

type Submission = Parameters<InputProps['send']>;

interface InputProps {
  /** Of its draft. */
  readonly name: string;
  readonly schema: unknown;
  readonly isPattern?: boolean;
  /** Resolves to the id of the new task. */
  readonly send: (input: unknown, root: RootFields) => Promise<string>;
  /** The equivalent commands and code. */
  readonly programs: (input: unknown, root: RootFields) => Readonly<Record<string, string>>;
}

function Input({ name, schema, isPattern, send, programs: programsOf }: InputProps) {
  const form = useForm(schema, { blank: '{}' }, { name });
  const [root, setRoot] = useDraft<TypedRoot>(`${name} options`, {
    budget: '',
    asks: false,
    labels: '',
    ...(!isPattern && { expiration: '' }),
  });
  const submit = async (): Promise<void> => {
    const id = await send(form.take(), rootFieldsOf(root));
    dropDrafts(name, `${name} options`);
    go(at(['runs', id]));
  };
  return (
    <div class="split">
      <form class="schema" onSubmit={(event) => event.preventDefault()}>
        <FormControls form={form} label="Input, as JSON" />
        <RootControls typed={root} set={setRoot} />
        <p class="actions left">
          <Action label="Submit" main needs="agent" run={submit} />
        </p>
      </form>
      {form.isComplete && <EquivalentRequest read={() => [form.value, rootFieldsOf(root)]} programs={programsOf} />}
    </div>
  );
}

function RootControls({ typed, set }: { readonly typed: TypedRoot; readonly set: (typed: TypedRoot) => void }) {
  return (
    <details>
      <summary>{typed.expiration === undefined ? 'Budget and labels' : 'Budget, labels and expiration'}</summary>
      <label>
        Budget
        <input
          placeholder="usd=5, tokens=200000"
          value={typed.budget}
          onInput={(event) => set({ ...typed, budget: event.currentTarget.value })}
        />
      </label>
      <label>
        When it is spent
        <select
          value={typed.asks ? 'ask' : 'fail'}
          onInput={(event) => set({ ...typed, asks: event.currentTarget.value === 'ask' })}
        >
          <option value="fail">Fail the remaining tasks</option>
          <option value="ask">Ask for more</option>
        </select>
      </label>
      <label>
        Labels
        <input
          placeholder="customer=acme, plan=pro"
          value={typed.labels}
          onInput={(event) => set({ ...typed, labels: event.currentTarget.value })}
        />
      </label>
      {typed.expiration !== undefined && (
        <label>
          Expiration, in seconds
          <input
            inputMode="decimal"
            placeholder="How long it may wait to start"
            value={typed.expiration}
            onInput={(event) => set({ ...typed, expiration: event.currentTarget.value })}
          />
        </label>
      )}
    </details>
  );
}

function EquivalentRequest({
  read,
  programs: programsOf,
}: Pick<InputProps, 'programs'> & { readonly read: () => Submission }) {
  let input: Submission;
  try {
    input = read();
  } catch (error) {
    return <p class="soft">{(error as Error).message}</p>;
  }
  return (
    <aside class="panel" aria-label="Equivalent request">
      {Object.entries(programsOf(...input)).map(([label, text]) => (
        <Code key={label} label={label}>
          {text}
        </Code>
      ))}
    </aside>
  );
}
