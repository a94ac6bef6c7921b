// The links between the lists of sessions and threads.
import { at } from '../router.js';

export const SessionTabs = ({ current }: { readonly current: 'sessions' | 'threads' }) => (
  <p class="tabs">
    {Object.entries({ sessions: 'Sessions', threads: 'Threads' }).map(([name, title]) => (
      <a key={name} href={at([name])} aria-current={name === current ? 'page' : undefined}>
        {title}
      </a>
    ))}
  </p>
);
