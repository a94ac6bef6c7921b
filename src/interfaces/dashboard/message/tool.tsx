// One call of a tool: its name and input, and then its error or result.
import type { ComponentChildren } from 'preact';
import { Mark } from '../components.js';
import { count, type Mark as MarkKind } from '../format.js';
import { valueText } from '../panel/value.js';
import './message.css';

/** Longer values are folded. */
const MAX_OPEN = 400;

interface Props {
  readonly mark: MarkKind;
  readonly name: ComponentChildren;
  readonly input: unknown;
  readonly output: unknown;
  readonly error: string | undefined;
  /** What happened between the call and its result. */
  readonly children: ComponentChildren;
}

export function Tool({ mark, name, input, output, error, children }: Props) {
  const isLong = JSON.stringify(input ?? '').length > MAX_OPEN;
  return (
    <div class="tool">
      <pre>
        <Mark kind={mark} /> <b>{name}</b> {!isLong && JSON.stringify(input)}
      </pre>
      {isLong && <Folded label="Input" value={input} />}
      {children}
      {error !== undefined && <pre class="level-error">{error}</pre>}
      {output !== undefined && <Folded label="Result" value={output} />}
    </div>
  );
}

/** A value, behind its label if it is long. */
export function Folded({ label, value }: { readonly label: string; readonly value: unknown }) {
  const line = JSON.stringify(value);
  const text = line.length < 80 && typeof value === 'object' ? line : valueText(value);
  if (text.length <= MAX_OPEN) return <pre class="soft">{text}</pre>;
  return (
    <details>
      <summary>
        {label}, {count(text.length, 'character')}
      </summary>
      <pre>{text}</pre>
    </details>
  );
}
