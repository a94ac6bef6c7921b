// Shared components: state icons, times, buttons, dialogs, code boxes and tables.

import { signal } from '@preact/signals';
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Role } from '../../core/access/contract.js';
import { API_UNREACHABLE, call, hasRole, isUncertain, Problem } from './api.js';
import { ago, duration, type Mark as Kind } from './format.js';
import type { Loaded } from './load.js';
import { type Result, report } from './result.js';
import { saved } from './saved.js';
import type { Page } from './types.js';

const SHAPES: Readonly<Record<Kind, JSX.Element>> = {
  done: <path d="M3 8.5 6.5 12 13 4.5" />,
  dead: <path d="M3.5 3.5l9 9M12.5 3.5l-9 9" />,
  run: <circle cx="8" cy="8" r="4.5" class="full" />,
  wait: <circle cx="8" cy="8" r="4.5" />,
  hold: <path d="M5.5 3v10M10.5 3v10" />,
  ask: <path d="M8 2l6 6-6 6-6-6z" />,
  off: <path d="M3 8h10" />,
  alert: <path d="M8 2v7.5M8 12.5v1" />,
  no: <path d="M8 2.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11zM4.5 11.5l7-7" />,
  late: <path d="M8 2.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11zM8 5.5V8h2" />,
};

/** A state icon. It always has an adjacent label, so it is hidden from screen readers. */
export function Mark({ kind }: { readonly kind: Kind }) {
  return (
    <svg class={`mark ${kind}`} viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
      {SHAPES[kind]}
    </svg>
  );
}

/** Ticks once a second for all relative times. Frozen in an exported file. */
const now = signal(saved === undefined ? Date.now() : Date.parse(saved.savedAt));
if (saved === undefined)
  setInterval(() => {
    if (!document.hidden) now.value = Date.now();
  }, 1000);

const CLOCK = {
  year: 'numeric',
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  hourCycle: 'h23',
} as const;
export const formatTime = (at: string | number): string => new Date(at).toLocaleString('en', CLOCK);

/** '15 s ago'; the exact time is shown on hover. */
export function Ago({ at }: { readonly at: string }) {
  return (
    <time dateTime={at} title={formatTime(at)}>
      {ago(now.value - Date.parse(at))}
    </time>
  );
}

/** The duration of something that may still be in progress. */
export function Elapsed({ from, to }: { readonly from: string; readonly to?: string | undefined }) {
  return <>{duration((to === undefined ? now.value : Date.parse(to)) - Date.parse(from))}</>;
}

export function Code({ label, children }: { readonly label: string; readonly children: string }) {
  return (
    <div class="code">
      <h3>{label}</h3>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a box that scrolls must be reachable with the keyboard. */}
      <section tabIndex={0} aria-label={label}>
        <pre>{children}</pre>
      </section>
      <Copy text={children} />
    </div>
  );
}

function Copy({ text }: { readonly text: string }) {
  const [done, setDone] = useState('');
  const copy = (): void => {
    navigator.clipboard.writeText(text).then(
      () => setDone('Copied'),
      () => setDone('Copy failed'),
    );
  };
  return (
    <button type="button" class="small" onClick={copy}>
      {done || 'Copy'}
    </button>
  );
}

/** The CLI equivalent of a screen. */
export const Command = ({ children }: { readonly children: string }) => <Code label="In a terminal">{children}</Code>;

interface ActionProps {
  readonly label: string;
  /** The action. If it fails, the error is shown beside the button. */
  readonly run: () => Promise<unknown>;
  readonly main?: boolean;
  /** The question that the user must confirm first. */
  readonly confirm?: string;
  /** The key that focuses this button. Enter then presses it. */
  readonly shortcut?: string;
  /** The button is offered only to users with this role. Default: operator. */
  readonly needs?: Role;
}

/** After the first click of a double click, another button or a dialog may have moved under the pointer. */
const isRepeatedClick = ({ detail }: MouseEvent): boolean => detail > 1;

/** By prompt: what the user has typed for the running action. It is offered again if that action fails. */
let answers: Map<string, string> | undefined;

export function Action({ label, run, main = false, confirm, shortcut, needs = 'operator' }: ActionProps) {
  const [state, setState] = useState<{ readonly isBusy?: boolean; readonly problem?: string }>({});
  const typed = useRef(new Map<string, string>()).current;
  // An error describes the input as it was.
  useEffect(() => {
    if (state.problem === undefined) return;
    const clear = (): void => setState({});
    addEventListener('input', clear);
    return () => removeEventListener('input', clear);
  }, [state.problem]);
  if (!hasRole(needs)) return null;
  const press = async (event: MouseEvent): Promise<void> => {
    if (state.isBusy || isRepeatedClick(event)) return;
    if (confirm !== undefined && !(await confirmed(confirm, label.replace(/…$/, '')))) return;
    setState({ isBusy: true });
    answers = typed;
    const problem = await run().then(
      () => void typed.clear(),
      (thrown) => {
        // Its effect may remove this button.
        if (thrown instanceof Problem && isUncertain(thrown.status))
          report({ text: `No confirmation of "${label.replace(/…$/, '')}". Check its result before you repeat it.` });
        return thrown instanceof Error ? thrown.message : String(thrown);
      },
    );
    if (answers === typed) answers = undefined;
    setState(problem === undefined ? {} : { problem });
  };
  return (
    <span class="action">
      <button
        // Enter in a field of a form presses its main button.
        type={main ? 'submit' : 'button'}
        class={main ? 'main' : ''}
        // Not `disabled`, which would drop the focus.
        aria-disabled={state.isBusy}
        data-key={shortcut}
        onClick={press}
      >
        {label}
      </button>
      {state.problem !== undefined && <ErrorMessage>{state.problem}</ErrorMessage>}
    </span>
  );
}

interface PromptOptions {
  /** line: a required string, such as a reason. json: optional JSON. sure: a confirmation only. */
  readonly kind?: 'line' | 'json' | 'sure';
  /** The label of the confirm button. */
  readonly ok?: string;
  /** Returns what is wrong with the typed text. */
  readonly check?: (text: string) => string | undefined;
}

const question = signal<
  (PromptOptions & { readonly text: string; readonly answer: (given?: string) => void }) | undefined
>(undefined);

/** Prompts the user. Resolves to undefined if they cancel. */
export const ask = (text: string, asking: PromptOptions = {}): Promise<string | undefined> =>
  new Promise((resolve) => {
    question.value = {
      ...asking,
      text,
      answer(given) {
        question.value = undefined;
        resolve(given);
      },
    };
  });

export const confirmed = async (text: string, ok: string): Promise<boolean> =>
  (await ask(text, { kind: 'sure', ok })) !== undefined;

// A question is about the screen that asked it.
addEventListener('popstate', () => question.value?.answer());

export function Question() {
  const [problem, setProblem] = useState<string | undefined>(undefined);
  const dialog = useRef<HTMLDialogElement>(null);
  const asked = question.value;
  useEffect(() => {
    setProblem(undefined);
    if (asked !== undefined && dialog.current?.open === false) dialog.current.showModal();
  }, [asked]);
  if (asked === undefined) return null;
  const { text, kind = 'line', ok = 'OK', check } = asked;
  const finish = (given?: string): void => {
    // Returns the focus to the button that opened the dialog.
    dialog.current?.close();
    asked.answer(given);
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const given = String(new FormData(event.target as HTMLFormElement).get('text') ?? '').trim();
    const ifBlank = kind === 'line' ? 'Enter more than spaces.' : undefined;
    const found = given === '' ? ifBlank : check?.(given);
    setProblem(found);
    if (found !== undefined) return;
    answers?.set(text, given);
    finish(given);
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby={kind === 'sure' ? 'question' : undefined}
      onClose={() => question.value === asked && asked.answer()}
    >
      <form key={text} onSubmit={submit}>
        {kind === 'sure' ? <p id="question">{text}</p> : <label for="answer">{text}</label>}
        {kind === 'line' && (
          <input
            id="answer"
            name="text"
            required
            maxLength={500}
            autocomplete="off"
            defaultValue={answers?.get(text)}
          />
        )}
        {kind === 'json' && (
          <textarea id="answer" name="text" class="mono" rows={4} defaultValue={answers?.get(text)} />
        )}
        {problem !== undefined && <ErrorMessage>{problem}</ErrorMessage>}
        <p class="actions">
          <button type="button" onClick={(event) => isRepeatedClick(event) || finish()}>
            Back
          </button>
          <button type="submit" class="main" onClick={(event) => isRepeatedClick(event) && event.preventDefault()}>
            {ok}
          </button>
        </p>
      </form>
    </dialog>
  );
}

export const ErrorMessage = ({ children }: { readonly children: ComponentChildren }) => (
  <p class="complaint" role="alert">
    {children}
  </p>
);

/** Makes a change, and reports it. */
export async function post(path: string, result: Result, body: unknown = {}): Promise<void> {
  await call('POST', path, body);
  report(result);
}

/** Closes a breaker ahead of its next probe. The journal records the reason. */
export const CloseBreaker = ({ breaker, reload }: { readonly breaker: string; readonly reload: () => void }) => (
  <Action
    label="Close the breaker…"
    run={async () => {
      const reason = await ask(`Reason for closing ${breaker}`);
      if (reason !== undefined)
        await post(
          `/api/v1/breakers/${encodeURIComponent(breaker)}/close`,
          { text: `Closed the breaker ${breaker}.` },
          { reason },
        ).then(reload);
    }}
  />
);

/** Shows the loaded data and any reload error. An unreachable API is reported by the banner at the top instead. */
export function WithData<T>({
  of,
  title,
  children,
}: {
  readonly of: Loaded<T>;
  /** The fallback heading when there is no data. */
  readonly title?: string;
  readonly children: (data: T) => ComponentChildren;
}) {
  const { data, problem } = of;
  return (
    <>
      {problem !== undefined && data === undefined && title !== undefined && <h1>{title}</h1>}
      {problem !== undefined && (data === undefined || problem.code !== API_UNREACHABLE) && (
        <ErrorMessage>{problem.message}</ErrorMessage>
      )}
      {data !== undefined && children(data)}
    </>
  );
}

/** The size of a list, beside its tab or heading. `isMore`: it is a lower bound. */
export const Count = ({ of, isMore }: { readonly of: number | undefined; readonly isMore?: boolean }) =>
  of === undefined ? null : (
    <>
      {' '}
      <span class="count">
        {of.toLocaleString('en')}
        {isMore && '+'}
      </span>
    </>
  );

export const PageCount = ({ of }: { readonly of: Page<unknown> | undefined }) => (
  <Count of={of?.items.length} isMore={of?.next !== undefined} />
);

export const Status = ({ state: [mark, word] }: { readonly state: readonly [Kind, string] }) => (
  <span class={`pill ${mark}`}>
    <Mark kind={mark} /> {word}
  </span>
);

/** A table with an accessible label and header. */
export function Table({
  label,
  head,
  wide = [],
  children,
}: {
  readonly label: string;
  readonly head: readonly (string | readonly [string, 'right'])[];
  /** Columns hidden on narrow screens, counted from 1. */
  readonly wide?: readonly number[];
  readonly children: ComponentChildren;
}) {
  return (
    <table aria-label={label} class={wide.map((column) => `wide-${column}`).join(' ')}>
      <thead>
        <tr>
          {head.map((each) => {
            const [title, side] = typeof each === 'string' ? [each, ''] : each;
            return (
              <th key={title} class={side} scope="col">
                {title}
              </th>
            );
          })}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}
