// The one form for submissions, approvals and corrections: a control for each field of a JSON Schema, or the whole as JSON.

import { useId, useMemo, useState } from 'preact/hooks';
import { useDraft } from '../drafts.js';
import './form.css';
import { type Draft, type Field, fieldsOf, type Reading, read, readField, textOf, withBlank } from './model.js';

export interface Form extends Reading {
  readonly schema: unknown;
  readonly draft: Draft;
  readonly setDraft: (draft: Draft) => void;
  /** Until the user tries to send the form, only edited fields show their problems. */
  readonly showsAll: boolean;
  /** The value to send. Throws an Error if it has a problem. `isForced`: it may violate the schema. */
  take(isForced?: boolean): unknown;
}

interface FormOptions {
  /** A form that is left empty has the value undefined. */
  readonly isOptional?: boolean;
  /** The name under which useDraft() keeps the input. */
  readonly name?: string;
}

export function useForm(schema: unknown, first: Draft = {}, { isOptional = false, name }: FormOptions = {}): Form {
  const [draft, setDraft] = useDraft(name, first);
  const [showsAll, setShowsAll] = useState(false);
  const reading = useMemo(() => read(schema, draft, isOptional), [JSON.stringify(schema), draft, isOptional]);
  const take = (isForced = false): unknown => {
    if (isForced ? reading.isComplete : reading.problems.size === 0) return reading.value;
    setShowsAll(true);
    const names = [...reading.problems.keys()].filter((name) => name !== undefined);
    throw new Error(`Nothing was sent. Correct ${names.join(', ') || 'the input'}.`);
  };
  return { ...reading, schema, draft, setDraft, showsAll, take };
}

interface FormProps {
  readonly form: Form;
  /** Of the control for the whole value. */
  readonly label: string;
  /** Above the fields. */
  readonly heading?: string;
}

export function FormControls({ form, label, heading }: FormProps) {
  const { schema, fields, json, value, draft, setDraft, problems, defaults, showsAll } = form;
  const problemOf = (name: string | undefined, isEdited: boolean) =>
    isEdited || showsAll || draft.start !== undefined ? problems.get(name) : undefined;
  // The switch must lose no text.
  const isLossless = fields?.every(
    (field) => textOf(field, draft) === '' || 'value' in readField(field, textOf(field, draft)),
  );
  const canSwitch = (isLossless ?? form.isComplete) && fieldsOf(schema, value) !== undefined;
  const other: Draft = fields === undefined ? { start: value } : { json: JSON.stringify(value, null, 2) ?? '' };
  return (
    <>
      {fields === undefined ? (
        <TextControl
          label={label}
          text={json}
          set={(text) => setDraft({ json: text })}
          problem={problemOf(undefined, draft.json !== undefined)}
        />
      ) : (
        <>
          {heading && <h3>{heading}</h3>}
          {fields.map((field) => (
            <FieldControl
              key={field.name}
              field={field}
              text={textOf(field, draft)}
              set={(text) => setDraft({ ...draft, typed: new Map(draft.typed).set(field.name, text) })}
              setBlank={() => setDraft(withBlank(schema, draft, field))}
              problem={problemOf(field.name, draft.typed?.has(field.name) === true)}
            />
          ))}
          <Problem>{problemOf(undefined, false)}</Problem>
        </>
      )}
      {fields === undefined && Object.keys(Object(schema)).some((keyword) => keyword !== '$schema') && (
        <details class="hint">
          <summary>Schema</summary>
          <pre>{JSON.stringify(schema, null, 2)}</pre>
        </details>
      )}
      {defaults.length > 0 && <p class="hint">These defaults will be added: {defaults.join(', ')}.</p>}
      {!form.isChecked && <p class="hint">The dashboard cannot apply this schema. The receiver checks the value.</p>}
      {canSwitch && (
        <button type="button" class="link hint" onClick={() => setDraft(other)}>
          Edit as {fields === undefined ? 'fields' : 'JSON'}
        </button>
      )}
    </>
  );
}

interface ControlProps {
  readonly text: string;
  readonly set: (text: string) => void;
  readonly problem: string | undefined;
}

/** The attributes that connect a control to its text and its problem. */
function useControl({ text, set, problem }: ControlProps) {
  const id = useId();
  return {
    id,
    value: text,
    onInput: (event: { readonly currentTarget: { readonly value: string } }) => set(event.currentTarget.value),
    'aria-invalid': problem !== undefined,
    'aria-describedby': problem === undefined ? undefined : `${id}-problem`,
  };
}

const Problem = ({ of, children }: { readonly of?: string; readonly children: string | undefined }) =>
  children === undefined ? null : (
    <p id={of && `${of}-problem`} class="field-problem">
      {children}
    </p>
  );

const MAX_ROWS = 30;
const rowsOf = (text: string, spare: number): number => Math.min(MAX_ROWS, text.split('\n').length + spare);

export function TextControl({ label, ...props }: ControlProps & { readonly label: string }) {
  const control = useControl(props);
  return (
    <div class="field">
      <label for={control.id}>{label}</label>
      <textarea class="mono" rows={rowsOf(props.text, 3)} spellcheck={false} {...control} />
      <Problem of={control.id}>{props.problem}</Problem>
    </div>
  );
}

/** What is sent for an empty field. */
function emptyLabel({ empty }: Field): string {
  if ('problem' in empty) return '';
  return empty.value === undefined ? 'not set' : empty.value === '' ? 'empty string' : JSON.stringify(empty.value);
}

function FieldControl({
  field,
  setBlank,
  ...props
}: ControlProps & { readonly field: Field; readonly setBlank: () => void }) {
  const { name, kind, isRequired, about, choices } = field;
  const control = useControl(props);
  const placeholder = emptyLabel(field);
  const found = kind === 'any' && props.text !== '' ? readField(field, props.text) : undefined;
  const type = found && 'value' in found && (typeof found.value === 'object' ? 'JSON' : `a ${typeof found.value}`);
  return (
    <div class="field">
      <label for={control.id}>
        {name} <span class="soft">{isRequired ? '' : 'optional'}</span>
      </label>
      {kind === 'choice' ? (
        <select {...control}>
          <option value="">{placeholder}</option>
          {[...choices.keys()].map((label) => (
            <option key={label} value={label}>
              {label}
            </option>
          ))}
        </select>
      ) : kind === 'number' ? (
        // An input of the type 'number' reports text that it cannot parse as empty.
        <input autocomplete="off" placeholder={placeholder} {...control} />
      ) : (
        // An input would hide the line breaks of a string.
        <textarea
          class={kind === 'json' ? 'mono' : ''}
          rows={rowsOf(props.text, 0)}
          placeholder={placeholder}
          {...control}
        />
      )}
      <Problem of={control.id}>{props.problem}</Problem>
      {props.problem !== undefined && props.text === '' && 'problem' in field.empty && field.blank !== undefined && (
        <button type="button" class="link hint" onClick={setBlank}>
          Use {field.blank === null ? 'null' : 'an empty string'}
        </button>
      )}
      {(about !== '' || type) && (
        <p class="hint">
          {[about, type && `Sent as ${type}.${type === 'a number' ? ' For a string, add quotes.' : ''}`]
            .filter(Boolean)
            .join(' ')}
        </p>
      )}
    </div>
  );
}
