// The sign-in screen: a button for the configured provider, and a field for an API key or token.
import { useEffect, useRef } from 'preact/hooks';
import { ErrorMessage } from '../components.js';
import { failure, redirectToProvider, settings, signInWithKey } from './session.js';

export function SignIn({ reason }: { readonly reason: string }) {
  const section = useRef<HTMLElement>(null);
  // Browsers honour `autofocus` only once.
  useEffect(() => section.current?.querySelector<HTMLElement>('button, input')?.focus(), []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const given = String(new FormData(event.target as HTMLFormElement).get('key')).trim();
    if (given !== '') signInWithKey(given);
  };
  return (
    <section class="sign-in" ref={section}>
      <h1>Sign in to Muster</h1>
      <p>{reason}</p>
      {failure.value !== undefined && <ErrorMessage>{failure.value}</ErrorMessage>}
      {settings !== undefined && (
        <div class="provider">
          <button type="button" class="main" onClick={redirectToProvider}>
            Continue with {new URL(settings.issuer).host}
          </button>
        </div>
      )}
      <form onSubmit={submit}>
        <label for="key">API key or token</label>
        <input id="key" name="key" type="password" autocomplete="current-password" />
        <button type="submit" class={settings === undefined ? 'main' : ''}>
          Sign in
        </button>
      </form>
      <p class="soft">Credentials are stored only until this tab is closed.</p>
    </section>
  );
}
