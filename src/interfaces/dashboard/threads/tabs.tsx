// The links between the lists of sessions and threads.
import { PageCount } from '../components.js';
import { at } from '../router.js';
import type { Page } from '../types.js';
import { firstPage } from '../work/results.js';

interface Props {
  readonly current: 'sessions' | 'threads';
  /** Of the current list. */
  readonly page?: Page<unknown> | undefined;
}

export const SessionTabs = ({ current, page }: Props) => (
  <p class="tabs">
    {Object.entries({ sessions: 'Sessions', threads: 'Threads' }).map(([name, title]) => (
      <a key={name} href={at([name])} aria-current={name === current ? 'page' : undefined}>
        {title}
        {name === current && <PageCount of={page ?? firstPage.value} />}
      </a>
    ))}
  </p>
);
