// The result of the user's latest action. It is laid over the screen, so it moves no button and is always in view.
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { address } from './router.js';

/** What an action has done. */
export interface Result {
  /** A sentence that names the object. */
  readonly text: ComponentChildren;
  /** The URL of that object. */
  readonly link?: string | undefined;
}

const latest = signal<(Result & { readonly screen: string | undefined }) | undefined>(undefined);

/** Shows the result until the next one, or until the user hides it or opens another screen. */
export function report(result: Result): void {
  latest.value = { ...result, screen: address.value.path[0] };
}

/** Shows what report() was given. */
export function ResultBar() {
  const [screen] = address.value.path;
  const result = latest.value;
  const hide = (): void => {
    latest.value = undefined;
  };
  useEffect(() => {
    if (latest.value?.screen !== screen) hide();
  }, [screen]);
  useEffect(() => hide, []);
  return (
    <section class="result" aria-label="Result of the last action" aria-live="polite">
      {result !== undefined && (
        <div key={result}>
          <span>{result.text}</span> {result.link !== undefined && <a href={result.link}>Open</a>}{' '}
          <button type="button" class="small" onClick={hide}>
            Hide
          </button>
        </div>
      )}
    </section>
  );
}
