// The controls of a form that was built from a JSON Schema.
import type { Field } from './schema-form.js';

type Typed = Readonly<Record<string, string>>;

interface FieldsProps {
  /** Distinguishes the ids of several forms on one screen. */
  readonly form: string;
  readonly fields: readonly Field[];
  readonly typed: Typed;
  readonly set: (typed: Typed) => void;
}

export function Fields({ form, fields, typed, set }: FieldsProps) {
  return (
    <>
      {fields.map((field) => (
        <div key={field.name}>
          <label for={`${form} ${field.name}`}>
            {field.name} <span class="soft">{field.isRequired ? '' : 'optional'}</span>
          </label>
          <Control
            id={`${form} ${field.name}`}
            field={field}
            value={typed[field.name] ?? ''}
            set={(value) => set({ ...typed, [field.name]: value })}
          />
          {field.about !== '' && <span class="soft">{field.about}</span>}
        </div>
      ))}
    </>
  );
}

interface ControlProps {
  readonly id: string;
  readonly field: Field;
  readonly value: string;
  readonly set: (value: string) => void;
}

function Control({ id, field: { kind, values }, value, set }: ControlProps) {
  const onInput = (event: { readonly currentTarget: { readonly value: string } }): void =>
    set(event.currentTarget.value);
  if (kind === 'choice' || kind === 'flag')
    return (
      <select id={id} value={value} onInput={onInput}>
        <option value="">not set</option>
        {(kind === 'flag' ? ['true', 'false'] : values).map((each) => (
          <option key={each}>{each}</option>
        ))}
      </select>
    );
  if (kind === 'number') return <input id={id} type="number" step="any" value={value} onInput={onInput} />;
  if (kind === 'text') return <input id={id} value={value} onInput={onInput} />;
  return (
    <textarea
      id={id}
      class={kind === 'json' ? 'mono' : ''}
      rows={kind === 'json' ? 4 : 2}
      value={value}
      onInput={onInput}
    />
  );
}
